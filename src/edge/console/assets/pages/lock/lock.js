// The Tailnet lock page: setup steps while the lock is disabled, and its keys and locked-out machines afterward.

import { get } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { href } from "../../core/url.js";
import { badge } from "../../ui/badges.js";
import { linkButton } from "../../ui/buttons.js";
import { copyValue } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { count, dateTime, number } from "../../ui/format.js";
import { callout, card, definitions, manualLink, pageHeader } from "../../ui/layout.js";
import { region } from "../machines/live.js";
import { trustedKeys } from "./keys.js";
import { machineLink, machineLinks } from "./links.js";
import { lockedOutSection } from "./lockedout.js";
import { setupSteps } from "./setup.js";

/** @typedef {import("./types").LockStatus} LockStatus */

/** Each reload scans all machines on the server. */
const RELOAD_INTERVAL = 2000;

/** @type {import("../../types").Page} */
export default async function lock(app) {
  // Separate regions keep the user's input and position when another part changes.
  const top = region((/** @type {LockStatus} */ status) => [header(status), rotationWarning(status)]);
  const setup = setupSteps(app.canWrite, () => reload());
  const lockedOut = lockedOutSection(() => reload());
  const keys = region(trustedKeys);
  const summary = region(details);
  const whileEnabled = h("div", { class: "lock-sections" }, lockedOut.element, keys.element, summary.element);
  const load = async () => {
    const status = await get("/lock");
    return { status, page: await lockedOut.load(status.lockedOut) };
  };
  /** @param {Awaited<ReturnType<typeof load>>} data */
  const render = ({ status, page }) => {
    setup.element.hidden = status.enabled;
    whileEnabled.hidden = !status.enabled;
    top.update(status);
    setup.update(status.consent);
    lockedOut.update(page);
    keys.update(status.keys);
    summary.update(status);
  };
  /** @type {import("./types").Reload} */
  const reload = follow(app, load, render, RELOAD_INTERVAL);
  await reload();
  return h("div", {}, top.element, setup.element, whileEnabled);
}

/** @param {LockStatus} status */
function header({ enabled, disabledAt }) {
  const disabled = disabledAt ? h("span", {}, "Disabled on ", dateTime(disabledAt)) : "Disabled";
  return pageHeader({
    title: "Tailnet lock",
    badges: enabled ? badge("Enabled", "good", { icon: "lock" }) : badge(disabled),
    description:
      "With the lock, machines accept only peers that you have signed, so a compromised server cannot add any.",
    manual: "guides/tailnet-lock",
    actions: linkButton("History", href("audit", { action: "lock" }), { icon: "log" }),
  });
}

/** @param {LockStatus} status */
function rotationWarning({ enabled, withoutRotationKey: machines }) {
  if (!machines.total) return null;
  const title = enabled
    ? `${count(machines.total, "machine")} will be locked out at the next login`
    : `${count(machines.total, "machine has", "machines have")} not reported a lock key`;
  const ending = enabled ? ", and then run the command on each machine's page. " : " before you enable the lock. ";
  const manual = manualLink("guides/tailnet-lock#nodes-without-a-lock-key");
  return callout("warn", title, h("p", {}, "Restart Tailscale on ", machineLinks(machines), ending, manual));
}

/** @param {LockStatus} status */
function details({ activation, signed, lockedOut, disablementSecrets, logEntries, head }) {
  if (!activation) return null;
  return card(
    {
      title: "Details",
      description: "The server cannot disable the lock. That takes one of your disablement secrets.",
      manual: "guides/tailnet-lock#disable-the-lock",
    },
    definitions([
      ["Enabled", dateTime(activation.time), " by ", machineLink(activation.node)],
      ["Allowed by", activation.allowedBy],
      ["Signed machines", `${number(signed)} of ${number(signed + lockedOut)}`],
      ["Disablement secrets", number(disablementSecrets)],
      ["Log entries", number(logEntries)],
      ["Log head", h("span", { class: "lock-value" }, copyValue(head, "Copy the log head"))],
    ]),
  );
}
