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
 */
export function report(app, diagnosis) {
  const { verdict, summary, findings, notChecked, path } = diagnosis;
  const slow = path?.kind === "relay" && findings.find(({ stage, status }) => stage === "path" && status === "warning");
  const main = diagnosis.cause ?? slow;
  const kind = verdict === "blocked" ? "bad" : main ? "warn" : "good";
  return [
    callout(kind, summary, main && [h("p", {}, main.text), main.fix && h("p", {}, withCommands(main.fix))]),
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
function row({ stage, status, text, fix }, showsFix) {
  return h(
    "li",
    { "data-status": status },
    h("span", { role: "img", "aria-label": status }, icon(ICONS[status])),
    h("strong", {}, STAGES[stage]),
    h("div", {}, text, showsFix && fix && h("div", { class: "soft" }, withCommands(fix))),
  );
}

/**
 * Renders the quoted commands in a text as code.
 * @param {string} text
 */
export function withCommands(text) {
  return text.split(/"([^"]+)"/).map((part, n) => (n % 2 ? h("code", {}, part) : part));
}
