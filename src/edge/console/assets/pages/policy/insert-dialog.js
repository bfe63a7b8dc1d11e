// The dialog behind "Add rule" and "Insert example". It previews an addition, validates it and applies it to the editor.

import { ApiError } from "../../core/api.js";
import { dialog } from "../../ui/dialog.js";
import { debounce, h, show } from "../../ui/dom.js";
import { errorText } from "../../ui/format.js";
import { callout } from "../../ui/layout.js";
import { lineDiff } from "./diff.js";
import { InsertError, insert } from "./insert.js";
import { diffView } from "./review.js";
import { ALL_PORTS, isUnrestricted, rules } from "./rules.js";
import { diagnose } from "./validation.js";

/** @typedef {import("./types").Addition} Addition */

/** The preview parses the whole policy, so it waits this many milliseconds for typing to pause. */
const PREVIEW_DELAY = 150;

/**
 * @param {import("./editor.js").PolicyEditor} editor
 * @param {{ title: string, action: string, controls: HTMLElement, additions(): Addition[] }} options
 */
export async function insertDialog(editor, { title, action, controls, additions }) {
  const output = h("div");
  const problem = h("div", { class: "problem", role: "alert" });
  const render = () => {
    show(
      output,
      h("div", { class: "policy-heading" }, h("h3", {}, "Changes to your draft")),
      preview(editor.value, additions()),
    );
  };
  render();
  controls.addEventListener("input", debounce(render, PREVIEW_DELAY));
  const accepted = await dialog(
    title,
    (close) => {
      const onsubmit = async (/** @type {Event} */ event) => {
        event.preventDefault();
        try {
          const submitted = additions();
          const errors = await newErrors(editor.value, insert(editor.value, submitted).text);
          if (!errors.length) close(submitted);
          show(
            problem,
            errors.map((message) => h("p", {}, message)),
          );
        } catch (error) {
          show(problem, errorText(error));
        }
        problem.scrollIntoView({ block: "center" });
      };
      const cancel = h("button", { type: "button", onclick: () => close() }, "Cancel");
      return [
        h(
          "form",
          { class: "policy-insert", oninput: () => show(problem), onsubmit },
          h("div", { class: "policy-insert-panes" }, controls, h("div", {}, output, problem)),
          h("div", { class: "actions" }, cancel, h("button", { class: "main" }, action)),
        ),
      ];
    },
    { wide: true },
  );
  if (!Array.isArray(accepted)) return;
  // Insert again, because the editor may have followed a change to the active policy during the validation.
  const { text, span } = insert(editor.value, accepted);
  editor.value = text;
  editor.select(span);
}

/**
 * @param {string} policy
 * @param {Addition[]} additions
 */
function preview(policy, additions) {
  try {
    const note = additions.some(({ path }) => path[0] === "grants") && grantNote(policy);
    return [diffView(lineDiff(policy, insert(policy, additions).text)), note && callout("info", "", note)];
  } catch (error) {
    if (error instanceof InsertError) return callout("warn", "", error.message);
    throw error;
  }
}

/**
 * Explains the cases in which a new grant has a surprising effect.
 * @param {string} policy
 */
function grantNote(policy) {
  if (isUnrestricted(policy))
    return "This is the policy's first network rule. After you save it, all other traffic is denied.";
  const allowsAll = rules(policy).some(
    ({ sources, destinations, access, conditions }) =>
      sources.includes("*") && destinations.includes("*") && access === ALL_PORTS && !conditions.length,
  );
  return allowsAll && "Another rule already allows all traffic. Remove that rule to restrict access.";
}

/**
 * Returns the errors that a change introduces. During an outage it returns none, so that drafting can continue.
 * @param {string} before
 * @param {string} after
 */
async function newErrors(before, after) {
  const errorsOf = async (/** @type {string} */ policy) =>
    (await diagnose(policy)).filter(({ severity }) => severity === "error").map(({ message }) => message);
  try {
    const errors = await errorsOf(after);
    for (const old of errors.length ? await errorsOf(before) : []) {
      if (errors.includes(old)) errors.splice(errors.indexOf(old), 1);
    }
    return errors;
  } catch (error) {
    if (error instanceof ApiError && error.isTemporary) return [];
    throw error;
  }
}
