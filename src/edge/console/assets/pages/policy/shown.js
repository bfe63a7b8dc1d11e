// Chooses the policy that the Diagram and Tests tabs show: the active one, or the unsaved draft.

import { href, query, setQuery } from "../../core/url.js";
import { h, show } from "../../ui/dom.js";
import { errorText } from "../../ui/format.js";
import { segmented } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { activePolicy, followPolicy } from "./active.js";
import { Draft } from "./draft.js";

const VERSIONS = [
  { value: "", label: "Active policy" },
  { value: "draft", label: "Your draft" },
];

/**
 * Renders a tab, and renders it again when the policy or the user's choice changes.
 * @param {import("../../types").App} app
 * @param {(policy: import("./types").ShownPolicy) => Promise<import("../../types").Children>} render
 * @param {{ usesTailnet?: boolean }} [options] Whether the tab can be out of date even if the policy is unchanged.
 */
export async function showPolicy(app, render, { usesTailnet } = {}) {
  const content = h("div");
  const draft = new Draft(await activePolicy());
  let isDraft = draft.hasChanges && query().get("version") === "draft";
  let updates = 0;
  const update = async () => {
    updates += 1;
    const sequence = updates;
    const children = await render({
      text: isDraft ? draft.text : draft.active,
      isDraft,
      isInEditor: isDraft || !draft.hasChanges,
    });
    if (sequence === updates) show(content, children);
  };
  const choose = (/** @type {string} */ version) => {
    isDraft = version === "draft";
    setQuery({ version });
    show(content);
    update().catch((error) => notify(errorText(error), true));
  };
  await update();
  followPolicy(app, async () => {
    const active = await activePolicy();
    if (active === draft.active && !usesTailnet) return;
    draft.follow(active);
    await update();
  });
  return { content, actions: draft.hasChanges && segmented("Version", VERSIONS, isDraft ? "draft" : "", choose) };
}

/** @param {number} line */
export const lineHref = (line) => href("policy/edit", { line: String(line) });
