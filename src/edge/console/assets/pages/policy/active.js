import { ApiError, get, onChange } from "../../core/api.js";
import { update } from "../../core/update.js";
import { normalize } from "./hujson.js";

/**
 * Returns the text of the active policy, which is empty if none was saved.
 * @returns {Promise<string>}
 */
export async function activePolicy() {
  try {
    return normalize((await get("/policy")).policy);
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return "";
    throw error;
  }
}

/**
 * Calls `write` if `before` is still the active policy, and returns false if someone else has replaced it.
 * @param {string} before
 * @param {(headers: Record<string, string>) => Promise<unknown>} write
 */
export function replacePolicy(before, write) {
  return update(
    "/policy",
    async ({ policy }, headers) => {
      if (normalize(policy) !== before) return false;
      await write(headers);
      return true;
    },
    { policy: "" },
  );
}

/**
 * Calls `reload` whenever the policy may have changed, until the user leaves the page. The calls never overlap, so a
 * slow response cannot replace a newer one. The connection banner reports failures.
 * @param {import("../../types").App} app
 * @param {() => Promise<unknown>} reload
 */
export function followPolicy(app, reload) {
  /** @type {Promise<unknown>} */
  let previous = Promise.resolve();
  app.onLeave(
    onChange(({ kinds }) => {
      if (kinds.includes("policy")) previous = previous.then(reload).catch(() => {});
    }),
  );
}
