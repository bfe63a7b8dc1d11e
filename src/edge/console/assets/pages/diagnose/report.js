// The result of a diagnosis: the verdict, the path and each finding.

import { h } from "../../ui/dom.js";
import { icon } from "../../ui/icons.js";
import { callout, card } from "../../ui/layout.js";
import { pathDiagram } from "./path.js";

/** @typedef {import("./types").Finding} Finding */

/** @type {Record<import("./types").Stage, string>} */
const STAGES = {
  name: "Name",
  access: "Access",
  online: "Online",
  policy: "Policy",
  route: "Route",
  clients: "Clients",
  path: "Path",
};

/** @type {Record<import("./types").Status, import("../../ui/types").IconName>} */
const ICONS = { passed: "check-circle", warning: "warning", failed: "x-circle", unknown: "info", skipped: "minus" };

/**
 * @param {import("../../types").App} app
 * @param {import("./types").Diagnosis} diagnosis
 * @param {import("../../types").Children} [fixes] Buttons that change the policy.
 */
export function report(app, diagnosis, fixes) {
  const { verdict, summary, findings, notChecked, path } = diagnosis;
  const slow = path?.kind === "relay" && findings.find(({ stage, status }) => stage === "path" && status === "warning");
  const main = diagnosis.cause ?? slow;
  const kind = verdict === "blocked" ? "bad" : main ? "warn" : "good";
  return [
    callout(kind, summary, main && [h("p", {}, main.text), main.fix && h("p", {}, advice(main))], fixes),
    card({ title: "Path" }, pathDiagram(app, diagnosis)),
    card(
      { title: "Checks" },
      h(
        "ol",
        { class: "diagnose-findings" },
        findings.map((finding) => row(finding, finding.text !== (main || null)?.text)),
      ),
    ),
    notChecked.length > 0 &&
      card(
        { title: "Not checked", description: "The server cannot observe these." },
        h(
          "ul",
          { class: "diagnose-unchecked" },
          notChecked.map((text) => h("li", {}, text)),
        ),
      ),
  ];
}

/**
 * @param {Finding} finding
 * @param {boolean} showsFix
 */
function row(finding, showsFix) {
  const { stage, status, text, fix } = finding;
  return h(
    "li",
    { "data-status": status },
    h("span", { role: "img", "aria-label": status }, icon(ICONS[status])),
    h("strong", {}, STAGES[stage]),
    h("div", {}, text, showsFix && fix && h("div", { class: "soft" }, advice(finding))),
  );
}

/**
 * Renders the quoted commands in a text as code.
 * @param {string} text
 */
export function withCommands(text) {
  return text.split(/"([^"]+)"/).map((part, n) => (n % 2 ? h("code", {}, part) : part));
}

/** @type {Record<string, [string, string]>} */
const PAGES = {
  unknownName: ["Look for it among the machines, or in the trash", "#/machines"],
  noCommonAddress: ["Give both machines an address of the same family", "#/machines"],
  dnsOff: ["Turn on MagicDNS", "#/network"],
  userDisabled: ["Enable the user", "#/users?status=disabled"],
  funnelIngress: ["Check Funnel", "#/funnel"],
  hostNotApproved: ["Approve the host", "#/services"],
  noServiceHost: ["See the service's hosts", "#/services"],
  portNotServed: ["See the service's hosts", "#/services"],
};

/**
 * Returns a finding's fix, with a link to the page that does the job in place of a command for the server.
 * @param {import("./types").Finding} finding
 */
function advice({ code, stage, fix, nodeId }) {
  if (!fix.includes('"quorumscale ')) return withCommands(fix);
  const isPolicy = stage === "policy" || code === "noRoute" || !nodeId;
  const [label, href] =
    PAGES[code ?? ""] ??
    (isPolicy ? ["Review the rules", "#/policy"] : ["Fix this on the machine's page", `#/machines/${nodeId}`]);
  return h("a", { href }, label);
}
