// Lists the rules in the editor that apply to a user or a destination.

import { request } from "../../core/api.js";
import { h, show } from "../../ui/dom.js";
import { errorText } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";

/** @typedef {import("./editor.js").PolicyEditor} PolicyEditor */

/** @param {PolicyEditor} editor */
export function rulePreview(editor) {
  const output = h("div", { role: "status" });
  const subject = h("input", {
    id: "preview-subject",
    "aria-label": "User or destination",
    placeholder: "alice, 100.64.0.4:443 or svc:web:443",
    autocapitalize: "off",
    required: true,
  });
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    show(
      output,
      await matchingRules(editor, subject.value.trim()).catch((error) =>
        h("p", { class: "problem" }, errorText(error)),
      ),
    );
  };
  editor.addEventListener("input", () => show(output));
  return section(
    {
      title: "Preview rules",
      description: "List the rules in the editor that apply to a user or a destination.",
      manual: "guides/policy#test-and-explain-a-policy",
    },
    h("form", { class: "policy-preview", onsubmit }, subject, h("button", {}, "Preview")),
    output,
  );
}

/**
 * @param {PolicyEditor} editor
 * @param {string} subject
 */
async function matchingRules(editor, subject) {
  const { matches } = await request("POST", "/policy/explain/rules", { subject, policy: editor.value });
  const rows = matches.map(({ users, ports, lineNumber: line, postures = [] }) => [
    line
      ? h("button", { type: "button", class: "small", onclick: () => editor.goTo(line) }, `Line ${line}`)
      : "Default",
    users.join(", "),
    ports.join(", "),
    postures.join(", ") || h("span", { class: "soft" }, "Any"),
  ]);
  return pagedTable(["Rule", "Sources", "Destinations", "Postures"], rows, "No rule applies.");
}
