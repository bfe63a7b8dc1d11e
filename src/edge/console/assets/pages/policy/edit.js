// The Edit tab.

import { request, resync } from "../../core/api.js";
import { loadEditor } from "../../core/bundle.js";
import { query } from "../../core/url.js";
import { badge, statusDot } from "../../ui/badges.js";
import { button, writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { callout } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { activePolicy, followPolicy, skipIfLimited } from "./active.js";
import { completer } from "./completion.js";
import { lineDiff } from "./diff.js";
import { Draft } from "./draft.js";
import { PolicyEditor } from "./editor.js";
import { pickExample } from "./example-picker.js";
import { loadSuggestions } from "./names.js";
import { reviewAndReplace, showChanges } from "./review.js";
import { createTextArea } from "./textarea.js";
import { liveValidation } from "./validation.js";

/** @typedef {import("../../types").App} App */
/** @typedef {{ draft: Draft, editor: PolicyEditor, validation: ReturnType<typeof liveValidation> }} Workspace */

/** @type {import("./types").Tab} */
export async function editTab(app) {
  const [active, bundle, suggest] = await Promise.all([activePolicy(), loadEditor(), loadSuggestions(app)]);
  const draft = new Draft(active);
  const editor = new PolicyEditor(bundle?.createTextView ?? createTextArea, {
    text: draft.text,
    isReadOnly: !app.canChangeNetwork,
    complete: completer(suggest),
  });
  editor.id = "policy-editor";
  app.onLeave(() => editor.destroy());
  const validation = liveValidation(app, editor);
  const workspace = { draft, editor, validation };
  const { state, conflict, discard } = draftControls(workspace);
  followPolicy(app, () => refresh(workspace));
  const tools = app.canChangeNetwork
    ? button("Insert example", () => pickExample(editor), { icon: "book", class: "small" })
    : badge("Read-only", "", { icon: "lock" });
  const frame = h(
    "div",
    { class: "policy-frame" },
    h("div", { class: "policy-bar" }, tools, state),
    editor,
    validation.problems,
    h("div", { class: "policy-bar" }, validation.summary, app.canChangeNetwork && keyHints(bundle !== null)),
  );
  return {
    content: [conflict, frame],
    actions: [discard, app.canChangeNetwork && saveButton(workspace)],
    onShown: () => followLink(editor),
  };
}

/**
 * Stores each edit in the draft, and returns the elements that show the draft's state.
 * @param {Workspace} workspace
 */
function draftControls({ draft, editor }) {
  const state = h("span", { class: "soft" });
  const conflict = h("div", { role: "alert" }, conflictNotice(draft));
  const discard = button("Discard changes", async () => {
    const text = "The editor will revert to the active policy.";
    if (await confirm({ title: "Discard your changes?", text, action: "Discard" })) editor.value = draft.original;
  });
  const render = () => {
    show(state, draftState(draft));
    conflict.hidden = !draft.hasConflict;
    discard.hidden = !draft.hasChanges;
  };
  editor.addEventListener("input", () => {
    if (editor.value !== draft.text) draft.edit(editor.value);
    render();
  });
  render();
  return { state, conflict, discard };
}

/** @param {Draft} draft */
function draftState({ active, hasChanges, isStored }) {
  if (!hasChanges) return active ? "No unsaved changes" : "No policy is saved, so all traffic is allowed.";
  return isStored
    ? statusDot("warn", "Not saved. Your draft is kept in this browser.")
    : statusDot("bad", "Not saved. This draft is too large to keep in the browser.");
}

/** @param {Draft} draft */
function conflictNotice(draft) {
  const showTheirs = () => showChanges("Changes since you started editing", lineDiff(draft.base, draft.active));
  return callout(
    "warn",
    "Someone else changed the policy while you were editing",
    h("p", {}, "Saving replaces their changes, unless you copy them into your draft."),
    h("div", { class: "actions" }, button("Show their changes", showTheirs, { class: "small" })),
  );
}

/** @param {boolean} hasCompletion */
function keyHints(hasCompletion) {
  return h(
    "span",
    { class: "policy-keys soft hide-on-phone" },
    hasCompletion && h("span", {}, h("kbd", {}, "Ctrl+Space"), " to suggest"),
    h("span", {}, h("kbd", {}, "Esc"), " then ", h("kbd", {}, "Tab"), " to leave the editor"),
  );
}

/**
 * Loads the active policy, and shows it unless the draft has changes.
 * @param {Workspace} workspace
 */
async function refresh({ draft, editor }) {
  const active = await activePolicy();
  if (active === draft.active) return;
  draft.follow(active);
  editor.value = draft.text;
}

/** @param {Workspace} workspace */
function saveButton(workspace) {
  const element = writeButton("Review and save", () => save(workspace), { class: "main" });
  workspace.editor.addEventListener("keydown", (event) => {
    if (event.key !== "s" || event.altKey || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    element.click();
  });
  return element;
}

/** @param {Workspace} workspace */
async function save(workspace) {
  const { draft, editor, validation } = workspace;
  await refresh(workspace);
  const { active: before, text: after, hasConflict } = draft;
  const error = (await validation.run().catch(skipIfLimited))?.find(({ severity }) => severity === "error");
  if (error) {
    if (error.line) editor.goTo(error.line, error.column);
    notify("Fix the errors in the policy before you save it.", true);
    return;
  }
  const change = { title: "Save this policy?", action: "Save", before, after, hasConflict };
  if (!(await reviewAndReplace(change, (headers) => request("PUT", "/policy", { policy: after }, headers)))) return;
  draft.markSaved(after);
  editor.value = draft.text;
  notify("The policy was saved.");
  // If the response was delayed, someone else may have saved since.
  resync();
}

/**
 * Selects the line that the URL points to.
 * @param {PolicyEditor} editor
 */
function followLink(editor) {
  const line = Number(query().get("line"));
  if (line >= 1) editor.goTo(line);
}
