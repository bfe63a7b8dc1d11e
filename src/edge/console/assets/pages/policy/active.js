import { ApiError, exchange, get, onChange } from "../../core/api.js";
import { tailnetHeader } from "../../core/tailnet.js";
import { update } from "../../core/update.js";
import { normalize } from "./hujson.js";

/**
 * Returns the text of the active policy, which is empty if none was saved.
 * @returns {Promise<string>}
 */
export async function activePolicy() {
  return normalize((await get("/policy").catch(unlessMissing))?.policy ?? "");
}

/** @param {unknown} error */
function unlessMissing(error) {
  if (error instanceof ApiError && error.status === 404) return null;
  throw error;
}

/**
 * Continues without a result that a rate limit has refused, so that an admin can always take access away.
 * @param {unknown} error
 * @returns {null}
 */
export function skipIfLimited(error) {
  if (error instanceof ApiError && error.status === 429) return null;
  throw error;
}

/**
 * @param {"GET" | "HEAD"} method
 * @param {string} path
 */
async function read(method, path) {
  const response = await exchange(method, path, undefined, tailnetHeader()).catch(unlessMissing);
  return { body: response?.data, version: response?.headers.get("X-Quorumscale-Revision") ?? "" };
}

/** A page's copy of the active policy. It is downloaded again only if its version has changed. */
export class PolicyCopy {
  /** Empty if no policy was saved, or if the replica doesn't report revisions. */
  version = "";
  text = "";
  /** The size of the whole policy, even if the copy has only some sections. */
  size = 0;

  /** @param {string[]} [sections] Limits the copy to these sections. Such a copy must not be saved. */
  constructor(sections) {
    this.path = sections ? `/policy?sections=${sections.join(",")}` : "/policy";
  }

  /** Updates the copy, and returns a short value that changes whenever the policy does. */
  async refresh() {
    if (this.version && (await read("HEAD", "/policy")).version === this.version) return this.version;
    // Selecting sections counts toward a hosted tailnet's policy time, and reading the whole text doesn't.
    const { body, version } = (await read("GET", this.path).catch(skipIfLimited)) ?? (await read("GET", "/policy"));
    [this.version, this.text] = [version, normalize(body?.policy ?? "")];
    this.size = body?.bytes ?? this.text.length;
    return version || String(body?.updatedAt ?? "");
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
