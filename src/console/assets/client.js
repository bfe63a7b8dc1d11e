// The parts of a machine's page that send requests to its Tailscale client.

import { request, get } from "./api.js";
import { badge, button, form, h, notify, relativeTime, show, table, writeButton } from "./dom.js";

/** @typedef {import("./types").Machine} Machine */

/** @type {Record<string, "bad" | "warn" | "">} */
const BADGES = { high: "bad", medium: "warn", low: "" };

/**
 * Creates the section with a machine's health warnings. It loads separately, so a slow machine doesn't delay the page.
 * @param {string} id
 */
export function healthSection(id) {
  const content = h("div", { role: "status" }, h("p", { class: "soft" }, "Checking…"));
  let isLoading = false;
  const load = async () => {
    if (isLoading) return;
    isLoading = true;
    try {
      show(content, warnings(await get(`/node/${id}/health`)));
    } catch (error) {
      show(content, h("p", { class: "problem" }, error instanceof Error ? error.message : String(error)));
    }
    isLoading = false;
  };
  return { element: h("div", {}, h("h2", {}, "Health"), content, button("Check again", load)), load };
}

/** @param {import("./types").Health} health */
function warnings(health) {
  if (health.status !== "reported") return h("p", { class: "soft" }, `Unknown: ${health.message}.`);
  return [
    table(
      ["Warning", "Severity", "Details", "Since"],
      health.warnings.map(({ code, title, severity, text, since }) => [
        title || code,
        badge(severity, BADGES[severity]),
        text,
        since ? relativeTime(since) : "",
      ]),
      "The client reports no problems.",
    ),
    health.omitted > 0 && h("p", { class: "soft" }, `${health.omitted} more warnings are not shown.`),
  ];
}

/**
 * Creates the button that asks a machine to update its client.
 * @param {Machine} node
 * @param {() => Promise<void>} render
 */
export function updateButton(node, render) {
  const [keep, close] = ["don't update if any are open", "close them"];
  const hint =
    "The machine installs the latest version of Tailscale and disconnects briefly. It must have auto-updates turned on.";
  return writeButton("Update client", () =>
    form(
      `Update the client on ${node.givenName}`,
      [{ name: "ssh", label: "Tailscale SSH sessions", options: [keep, close], value: keep, hint }],
      "Start update",
      async ({ ssh }) => {
        await request("POST", `/node/${node.id}/client_update`, { force: ssh === close });
        notify(`${node.givenName} is updating its client.`);
        await render();
      },
    ),
  );
}
