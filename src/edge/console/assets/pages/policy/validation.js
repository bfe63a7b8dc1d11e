// Validates the policy on the server, and shows its errors and warnings.

import { ApiError, onResync, request } from "../../core/api.js";
import { statusDot } from "../../ui/badges.js";
import { h, show } from "../../ui/dom.js";
import { count, errorText } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";

/** @typedef {import("./types").Diagnostic} Diagnostic */
/** @typedef {import("./editor.js").PolicyEditor} PolicyEditor */

/** How long typing must pause before the policy is validated, in milliseconds. */
const DELAY = 500;

/**
 * Validates the editor's text whenever it changes.
 * @param {import("../../types").App} app
 * @param {PolicyEditor} editor
 */
export function liveValidation(app, editor) {
  const summary = h("span", { role: "status" }, statusDot("", "Validating…"));
  const problems = h("ul", { class: "policy-problems", "aria-label": "Errors and warnings" });
  const run = async () => {
    const text = editor.value;
    const diagnostics = await diagnose(text);
    if (text === editor.value) {
      editor.mark(diagnostics);
      show(summary, verdict(diagnostics, app.canChangeNetwork));
      show(
        problems,
        diagnostics.map((diagnostic) => problem(editor, diagnostic)),
      );
    }
    return diagnostics;
  };
  const runInBackground = () =>
    run().catch((error) => show(summary, statusDot("", `Not validated: ${errorText(error)}`)));
  let timer = setTimeout(runInBackground);
  editor.addEventListener("input", () => {
    if (summary.textContent !== "Validating…") show(summary, statusDot("", "Validating…"));
    clearTimeout(timer);
    timer = setTimeout(runInBackground, DELAY);
  });
  app.onLeave(() => clearTimeout(timer));
  app.onLeave(onResync(runInBackground));
  return { summary, problems, run };
}

/**
 * Returns a policy's errors, or its warnings if it has no errors. Throws if the server could not validate it.
 * @param {string} policy
 * @returns {Promise<Diagnostic[]>}
 */
export async function diagnose(policy) {
  try {
    const { warnings = [] } = await request("POST", "/policy/check", { policy });
    return warnings.map((warning) => ({ ...warning, severity: "warning" }));
  } catch (error) {
    if (error instanceof ApiError && error.status === 409) return errorsOf(error);
    throw error;
  }
}

/**
 * @param {ApiError} error
 * @returns {Diagnostic[]}
 */
function errorsOf({ reason, message }) {
  const errors = reason && "errors" in reason ? reason.errors : [{ message }];
  return errors.map((error) => ({
    ...error,
    severity: "error",
    message: (reason?.type === "failedPolicyTests" && error.line ? "Test failed: " : "") + error.message,
  }));
}

/**
 * @param {Diagnostic[]} diagnostics
 * @param {boolean} canSave
 */
function verdict(diagnostics, canSave) {
  const valid = canSave ? "This policy can be saved" : "This policy is valid";
  const last = diagnostics.at(-1);
  if (!last) return statusDot("good", `${valid}.`);
  // The server ends a long list with the number of entries that it omitted.
  const isTruncated = diagnostics.length > 1 && !last.line && diagnostics.slice(0, -1).every(({ line }) => line);
  const total = isTruncated
    ? `more than ${count(diagnostics.length - 1, last.severity)}`
    : count(diagnostics.length, last.severity);
  return last.severity === "error"
    ? statusDot("bad", `This policy has ${total}.`)
    : statusDot("warn", `${valid}, but has ${total}.`);
}

/**
 * @param {PolicyEditor} editor
 * @param {Diagnostic} diagnostic
 */
function problem(editor, { severity, message, line, column }) {
  return h(
    "li",
    {},
    h("span", { class: `policy-${severity}` }, icon(severity === "error" ? "x-circle" : "warning")),
    h("span", {}, message),
    line &&
      h(
        "button",
        { type: "button", class: "ghost small", onclick: () => editor.goTo(line, column) },
        `Go to line ${line}`,
      ),
  );
}
