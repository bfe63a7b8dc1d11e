import { isHosted } from "../../core/tailnet.js";
import { h } from "../../ui/dom.js";
import { EXAMPLES } from "./examples.js";
import { insertDialog } from "./insert-dialog.js";

/**
 * Lets the user choose an example, and inserts it.
 * @param {import("./editor.js").PolicyEditor} editor
 */
export function pickExample(editor) {
  const examples = EXAMPLES.filter(({ title }) => title !== "Funnel" || !isHosted());
  const radios = examples.map((_, n) => h("input", { type: "radio", name: "example", value: n, checked: n === 0 }));
  const controls = h(
    "div",
    { class: "policy-examples", role: "radiogroup", "aria-label": "Example" },
    examples.map(({ title, description }, n) =>
      h("label", {}, radios[n], h("span", {}, title, h("small", {}, description))),
    ),
  );
  const additions = () => examples.find((_, n) => radios[n]?.checked)?.additions ?? [];
  return insertDialog(editor, { title: "Insert an example", action: "Insert", controls, additions });
}
