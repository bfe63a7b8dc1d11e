// The switch that enables Funnel, and a summary of its state.

import { request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { markAsWrite, whileBusy, writeButton } from "../../ui/buttons.js";
import { switchControl } from "../../ui/controls.js";
import { confirm } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { count, errorText, relativeTime } from "../../ui/format.js";
import { card, help } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { setUp } from "./setup.js";

/** @typedef {import("./types").Status} Status */

/**
 * Creates the card. It is updated in place, so that the switch keeps the focus.
 * @param {boolean} canWrite
 * @param {() => Promise<void>} reload
 */
export function funnelSwitch(canWrite, reload) {
  const summary = h("div");
  const control = markAsWrite(switchControl({ id: "funnel-switch", "aria-label": "Enable Funnel" }));
  /**
   * @param {Status} status
   * @param {number} configured The number of machines that run a Funnel, whether or not they are public.
   */
  const update = (status, configured) => {
    const isIncomplete = status.checks.some(({ kind, state }) => state === "missing" || kind === "addresses");
    const finish = writeButton("Finish setup", () => setUp(status, 0).then(reload), { class: "small funnel-finish" });
    show(summary, describe(status, canWrite), canWrite && status.enabled && isIncomplete && finish);
    control.checked = status.enabled;
    control.onclick = (event) => {
      // The switch moves only after the server has made the change.
      event.preventDefault();
      const change = () => (status.enabled ? disable(status.published) : setUp(status, configured)).then(reload);
      whileBusy(control, change).catch((error) => notify(errorText(error), true));
    };
  };
  return { element: card({ class: "funnel-switch" }, summary, canWrite && control), update };
}

/**
 * @param {Status} status
 * @param {boolean} canWrite
 */
function describe(status, canWrite) {
  if (!status.enabled) {
    const next = canWrite
      ? "After you enable Funnel, the access policy decides which machines can use it."
      : "An admin can enable Funnel.";
    return [h("h2", {}, "Funnel is disabled"), help(`Nothing is public. ${next}`)];
  }
  return [
    h("div", { class: "row" }, h("h2", {}, "Funnel is enabled"), health(status)),
    help(["Enabled ", relativeTime(status.enabledAt), " by ", h("bdi", {}, status.enabledBy), "."]),
  ];
}

/** @param {Status} status */
function health({ ingresses, checks }) {
  const states = ingresses.map(({ state }) => state);
  if (states.includes("starting")) return badge("Starting", "info");
  if (!states.includes("ready")) return badge("Not ready", "bad");
  if (checks.some(({ state }) => state === "missing")) return badge("Setup incomplete", "warn");
  return states.every((state) => state === "ready") ? badge("Ready", "good") : badge("Degraded", "warn");
}

/** @param {number} published */
async function disable(published) {
  const text = `${count(published, "machine")} will not be public until you enable it again. Open connections will close.`;
  if (published === 0 || (await confirm({ title: "Disable Funnel?", text, action: "Disable Funnel" })))
    await request("POST", "/funnel/disable", {});
}
