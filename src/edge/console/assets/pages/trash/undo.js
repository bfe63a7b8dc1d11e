// Shows the consequences of a deletion, and offers to undo it.

import { ApiError, get, request, resync } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { Canceled } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { notify } from "../../ui/toast.js";

/**
 * Returns a list of the things that depend on the targets.
 * @param {string[]} targets
 */
export async function consequences(targets, subject = "this") {
  const impact = await request("POST", "/impact", { targets }).catch((error) => {
    // Members have no preview, and a target may already be gone.
    if (error instanceof ApiError && [403, 404].includes(error.status)) return null;
    throw error;
  });
  if (!impact) return null;
  return [
    impact.consequences.length > 0 &&
      h(
        "ul",
        {},
        impact.consequences.map((text) => h("li", {}, text)),
      ),
    impact.retention &&
      h("p", { class: "soft" }, `An admin can restore ${subject} from the trash for ${impact.retention}.`),
  ];
}

/**
 * Asks for confirmation if anything depends on the targets. Throws `Canceled` if the user declines.
 * @param {string[]} targets
 * @param {string} title
 * @param {string} action
 */
export async function confirmConsequences(targets, title, action) {
  const text = await consequences(targets);
  if (text?.some(Boolean) && !(await confirm({ title, text, action }))) throw new Canceled();
}

/** @param {string[]} targets */
export async function restore(targets) {
  const { items, warnings = [] } = await request("POST", "/trash/restore", { targets });
  notify(`Restored ${items.length === 1 ? items[0] : count(items.length, "item")}.`);
  if (warnings.length > 0) notify(warnings.join(" "), true);
  resync();
}

/**
 * Reports a deletion, with an Undo button if this session can restore any of it.
 * @param {string} text
 * @param {string[]} targets
 */
export async function notifyDeleted(text, targets) {
  const inTrash = await restorable().catch(() => new Set());
  const kept = targets.filter((target) => inTrash.has(target));
  notify(text, false, kept.length ? writeButton("Undo", () => restore(kept), { class: "small" }) : undefined);
}

async function restorable() {
  if ((await get("/console/session")).role !== "admin") return new Set();
  const { deletions } = await get("/trash");
  return new Set(deletions.flatMap(({ items }) => items.map(({ target }) => target)));
}
