// The steps that publishing an application takes. The server decides their states.

import { request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { requirementList } from "../../ui/requirements.js";
import { section } from "../../ui/layout.js";
import { pathOf } from "./actions.js";

/** @typedef {import("./types").Status} Status */
/** @typedef {import("./types").Step} Step */
/** @typedef {import("../../ui/types").Kind} Kind */

/** @type {Record<Step["kind"], { title: string, manual: string }>} */
const STEPS = {
  ingress: { title: "Ingress", manual: "guides/applications#before-you-begin" },
  dns: { title: "DNS record", manual: "guides/applications#dns-and-certificates" },
  certificate: { title: "Certificate", manual: "guides/applications#dns-and-certificates" },
  target: { title: "Target", manual: "guides/applications#targets" },
  access: { title: "Access", manual: "guides/applications#decide-who-gets-in" },
};

/** @type {Record<Step["state"], [string, Kind, import("../../ui/types").IconName]>} */
const RESULTS = {
  done: ["Done", "good", "check"],
  warning: ["Warning", "warn", "warning"],
  waiting: ["Waiting", "info", "clock"],
  blocked: ["Blocked", "", "minus"],
  failed: ["Failed", "bad", "x-circle"],
};

/** @type {Record<Status["state"], [string, Kind]>} */
const STATES = { ready: ["Ready", "good"], waiting: ["Setting up", "info"], failed: ["Not ready", "bad"] };

/** @param {Status} status */
export const statusBadge = ({ state }) => badge(...STATES[state]);

/**
 * @param {string} name
 * @param {Status} status
 * @param {boolean} canWrite
 * @param {import("./types").Reload} reload
 */
export function statusSection(name, { steps }, canWrite, reload) {
  const canRetry = steps.some(({ kind, state }) => kind === "certificate" && ["failed", "warning"].includes(state));
  const retry = () => request("POST", `${pathOf(name)}/retry-certificate`).then(reload);
  const items = steps.map(({ kind, state, message }) => ({ ...STEPS[kind], message, result: RESULTS[state] }));
  return section(
    {
      title: "Status",
      actions: canWrite && canRetry && writeButton("Retry the certificate", retry, { icon: "refresh" }),
    },
    requirementList(items),
  );
}
