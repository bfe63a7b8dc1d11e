// Saves a change that a form makes to the policy.

import { request, resync } from "../../core/api.js";
import { Canceled } from "../../ui/form.js";
import { notify } from "../../ui/toast.js";
import { activePolicy } from "./active.js";
import { STARTER_POLICY } from "./draft.js";
import { review, skipIfLimited } from "./review.js";
import { diagnose } from "./validation.js";

/** Returns the active policy, or its equivalent if none is saved. */
export const editablePolicy = async () => (await activePolicy()) || STARTER_POLICY;

/**
 * Validates a change, shows who gains or loses access, and saves it. Throws `Canceled` if the user declines.
 * @param {string} title
 * @param {(policy: string) => string} change
 * @param {string} [shown] The policy that the user saw, for a change that depends on it.
 */
export async function savePolicy(title, change, shown) {
  const before = await activePolicy();
  const base = before || STARTER_POLICY;
  if (shown !== undefined && shown !== base) throw new Error("Someone else changed the policy. Open this entry again.");
  const after = change(base);
  if (after === base) return;
  const error = (await diagnose(after).catch(skipIfLimited))?.find(({ severity }) => severity === "error");
  if (error) throw new Error(error.message);
  if (!(await review({ title, action: "Save", before, after }))) throw new Canceled();
  await request("PUT", "/policy", { policy: after });
  notify("The policy was saved.");
  resync();
}

/** @param {unknown} error */
export function unlessCanceled(error) {
  if (!(error instanceof Canceled)) throw error;
}
