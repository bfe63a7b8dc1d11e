// Checks whether the server responds and has a quorum, and how old the data on the page is.

import { ApiError, probeSession, resync, trackSession } from "./api.js";

/** @typedef {import("../types").Reachability} Reachability */

const INTERVAL = 2000;

/** @type {Reachability} */
let current = { state: "connected", asOf: null, session: null };

/** @type {Set<(now: Reachability, before: Reachability) => void>} */
const listeners = new Set();

export const reachability = () => current;

/** Returns true if pages can load data, which may be stale. */
export const isReadable = () => current.state === "connected" || current.state === "stale";

/**
 * Calls `listener` after each check, until the returned function is called.
 * @param {(now: Reachability, before: Reachability) => void} listener
 */
export function onCheck(listener) {
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
  };
}

/**
 * Checks the connection and the session now.
 * @throws {ApiError} If the browser is not signed in.
 */
export async function check() {
  // Probe twice, because the browser fails over to another replica behind the same name only on the next request.
  const result = await probe().then((first) => (first.session || !isReadable() ? first : probe()));
  const before = current;
  current = result;
  for (const listener of listeners) listener(current, before);
  if (current.state !== before.state && isReadable()) resync();
  return current;
}

/** @returns {Promise<Reachability>} */
async function probe() {
  try {
    const { session, staleSeconds } = await probeSession();
    return {
      state: staleSeconds === null ? "connected" : "stale",
      asOf: Date.now() - (staleSeconds ?? 0) * 1000,
      session,
    };
  } catch (error) {
    if (!(error instanceof ApiError) || !error.isTemporary) throw error;
    return { state: error.status === 503 ? "no-quorum" : "offline", asOf: current.asOf, session: null };
  }
}

/**
 * Repeats the check while `shouldCheck` returns true.
 * @param {() => boolean} shouldCheck
 */
export function monitor(shouldCheck) {
  let isChecking = false;
  const run = async () => {
    if (isChecking || !shouldCheck()) return;
    isChecking = true;
    const isSameSession = trackSession();
    await check().catch((error) => {
      if (!isSameSession()) return;
      if (error.status === 401) document.dispatchEvent(new CustomEvent("signed-out"));
      if (error.isTailnetClosed) document.dispatchEvent(new CustomEvent("signed-out", { detail: error }));
    });
    isChecking = false;
  };
  setInterval(run, INTERVAL);
  // Timers are throttled in a background tab.
  document.addEventListener("visibilitychange", run);
  document.addEventListener("request-failed", run);
}
