// Saves a change that a form makes to the policy.

import { request, resync } from "../../core/api.js";
import { Canceled } from "../../ui/form.js";
import { notify } from "../../ui/toast.js";
import { activePolicy, replacePolicy, skipIfLimited } from "./active.js";
import { STARTER_POLICY } from "./draft.js";
import { entries } from "./entries.js";
import { review } from "./review.js";
import { diagnose } from "./validation.js";

/** Returns the active policy, or its equivalent if none is saved. */
export const editablePolicy = async () => (await activePolicy()) || STARTER_POLICY;

/**
 * Validates a change, shows who gains or loses access, and saves it. Throws `Canceled` if the user declines.
 * @param {string} title
 * @param {(policy: string) => string} change Is called again with the newer policy if someone else saves first.
 */
export async function savePolicy(title, change) {
  /** @type {Set<string>} */
  const confirmed = new Set();
  for (let isSaved = false; !isSaved;) {
    const before = await activePolicy();
    const base = before || STARTER_POLICY;
    const after = change(base);
    if (after === base) return;
    const error = (await diagnose(after).catch(skipIfLimited))?.find(({ severity }) => severity === "error");
    if (error) throw new Error(error.message);
    if (!(await review({ title, action: "Save", before, after }, confirmed))) throw new Canceled();
    isSaved = await replacePolicy(before, (headers) => request("PUT", "/policy", { policy: after }, headers));
  }
  notify("The policy was saved.");
  resync();
}

/** @typedef {import("./types").Row} Row */

/** @param {Row} row */
const contentOf = ({ key, name, isOn, value }) => JSON.stringify([key, name, isOn, value]);

/**
 * Saves a change to one entry, which may have moved since the user saw it. Throws if someone else has changed it.
 * @param {string} title
 * @param {string} shown The policy that has the row.
 * @param {Row} row
 * @param {(policy: string, row: Row) => string} change
 */
export function saveRow(title, shown, row, change) {
  return savePolicy(title, (policy) => {
    if (policy === shown) return change(policy, row);
    const [found, twin] = entries(policy, row.section).filter((other) => contentOf(other) === contentOf(row));
    if (!found || twin) throw new Error("Nothing was saved, because someone else changed this entry. Open it again.");
    return change(policy, found);
  });
}

/** @param {unknown} error */
export function unlessCanceled(error) {
  if (!(error instanceof Canceled)) throw error;
}
