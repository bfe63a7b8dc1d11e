// Changes a resource without overwriting anyone else's change.

import { ApiError, exchange } from "./api.js";
import { tailnetHeader } from "./tailnet.js";

/** @import { KnownPath, ResponseBody } from "../../api" */

const ATTEMPTS = 10;

/**
 * Reads a resource and calls `write`, which must send the given headers with its request. If someone else changes the
 * resource in between, the server refuses that request, and both steps are repeated.
 * @template {string} Path
 * @template Result
 * @param {KnownPath<"GET", Path>} path
 * @param {(current: ResponseBody<"GET", Path>, headers: Record<string, string>) => Promise<Result>} write
 * @param {Partial<ResponseBody<"GET", Path>>} [ifMissing] Stands in for a resource that `write` can create.
 * @returns {Promise<Result>}
 */
export async function update(path, write, ifMissing) {
  for (let attempt = 1; ; attempt += 1) {
    const { data, revision } = await read(path, ifMissing);
    try {
      return await write(data, { ...tailnetHeader(), ...(revision && { "X-Quorumscale-If-Revision": revision }) });
    } catch (error) {
      if (!(error instanceof ApiError) || error.status !== 412 || attempt === ATTEMPTS) throw error;
    }
  }
}

/**
 * @param {string} path
 * @param {unknown} ifMissing
 * @returns {Promise<{ data: any, revision: string | null }>} A replica of the previous release has no revisions.
 */
async function read(path, ifMissing) {
  try {
    const { data, headers } = await exchange("GET", path, undefined, tailnetHeader());
    return { data, revision: headers.get("X-Quorumscale-Revision") };
  } catch (error) {
    if (ifMissing && error instanceof ApiError && error.status === 404) return { data: ifMissing, revision: "0" };
    throw error;
  }
}

/**
 * Returns a value in a form for comparisons. Forms and responses have different ways to leave a field empty.
 * @param {unknown} value
 */
const canonical = (value) => JSON.stringify(value ?? "").replace(/^(\[\]|\{\})$/, '""');

/** @type {(a: unknown, b: unknown) => boolean} */
const isSame = (a, b) => canonical(a) === canonical(b);

/**
 * Throws if a write would replace a value that the user has not seen.
 * @param {string} name
 * @param {unknown} shown The value that the form started with.
 * @param {unknown} current
 * @param {unknown} [wanted]
 */
export function checkUnchanged(name, shown, current, wanted = shown) {
  if (isSame(current, shown) || isSame(current, wanted)) return;
  throw new Error(`Nothing was saved, because someone else changed ${name}. Reload the page to see their change.`);
}

/**
 * Returns a form's values, with the current value of each field that the user has not edited. Throws if someone else
 * has changed an edited one.
 * @template {Record<string, unknown>} Values
 * @param {Record<string, unknown>} shown
 * @param {Record<string, unknown>} current
 * @param {Values} entered
 * @returns {Values}
 */
export function merge(shown, current, entered) {
  const merged = Object.entries(entered).map(([key, value]) => {
    if (isSame(value, shown[key])) return [key, isSame(current[key], value) ? value : current[key]];
    const name = key.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
    checkUnchanged(`the ${name}`, shown[key], current[key], value);
    return [key, value];
  });
  return Object.fromEntries(merged);
}
