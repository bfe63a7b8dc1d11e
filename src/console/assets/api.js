// The REST API, and what changes in the cluster.

/** An answer that is none, with the server's words. */
export class ApiError extends Error {
  /**
   * @param {number} status 0: no server answered.
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** A name for a change, so that a repetition through another replica does nothing twice. */
function changeId() {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

const ATTEMPTS = 4;

/**
 * Whether the cluster can be asked: `offline` where no server answers, `read-only` where the one that does has no quorum.
 * @typedef {"connected" | "offline" | "read-only"} Connection
 */

/** @type {Connection} */
let connection = "connected";

/** @param {Connection} now */
function setConnection(now) {
  if (connection === now) return;
  connection = now;
  document.dispatchEvent(new CustomEvent("connection", { detail: now }));
}

/**
 * Asks the server. Where a replica fails, the browser finds another one behind the same name, so it is asked again;
 * a change keeps its name meanwhile.
 * @param {string} method
 * @param {string} path Below `/api/v1`, or from `/api/` on.
 * @param {unknown} [body]
 * @returns {Promise<any>}
 */
export async function ask(method, path, body) {
  /** @type {Record<string, string>} */
  const headers = {};
  if (body !== undefined) headers["Content-Type"] = "application/json";
  if (method !== "GET") headers["Idempotency-Key"] = changeId();
  for (let attempt = 1; ; attempt += 1) {
    const error = await once(method, path, headers, body).then((value) => ({ value }), (reason) => reason);
    if ("value" in error) {
      setConnection("connected");
      return error.value;
    }
    const isTemporary = error instanceof ApiError && (error.status === 0 || error.status === 503);
    if (!isTemporary || attempt === ATTEMPTS) {
      if (isTemporary) setConnection(error.status === 0 ? "offline" : "read-only");
      if (error.status === 401) document.dispatchEvent(new CustomEvent("signed-out"));
      throw error;
    }
    await new Promise((resolve) => { setTimeout(resolve, 400 * attempt); });
  }
}

/**
 * @param {string} method
 * @param {string} path
 * @param {Record<string, string>} headers
 * @param {unknown} body
 */
async function once(method, path, headers, body) {
  /** @type {Response} */
  let response;
  try {
    response = await fetch(path.startsWith("/api/") ? path : `/api/v1${path}`, {
      method, headers, cache: "no-store", signal: AbortSignal.timeout(20000),
      body: body === undefined ? undefined : JSON.stringify(body),
    });
  } catch {
    throw new ApiError(0, "No server answers. The console tries again by itself; what you typed is kept.");
  }
  const text = await response.text();
  const answer = parsed(text);
  if (response.ok && answer !== null) return answer;
  throw refused(response, text);
}

/**
 * @param {string} text
 * @returns {any} `null` where it is no JSON.
 */
function parsed(text) {
  try { return JSON.parse(text); } catch { return null; }
}

/**
 * @param {Response} response
 * @param {string} text
 */
function refused(response, text) {
  const answer = parsed(text);
  return new ApiError(response.status, answer?.message || answer?.detail || text.trim() || `The server answers ${response.status}.`);
}

/**
 * A file that the server makes.
 * @param {string} path
 * @param {unknown} body
 */
export async function download(path, body) {
  const response = await fetch(`/api/v1${path}`, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) });
  if (!response.ok) throw refused(response, await response.text());
  return response.blob();
}

/** @param {string} path */
export const get = (path) => ask("GET", path);

/** @typedef {{ index: string, kinds: string[], nodes: string[] | null }} ChangeEvent */

/** @type {Set<(event: ChangeEvent) => void>} */
const listeners = new Set();

/**
 * Calls `listener` with each change until the page is left.
 * @param {(event: ChangeEvent) => void} listener
 * @returns {() => void}
 */
export function onChange(listener) {
  listeners.add(listener);
  return () => { listeners.delete(listener); };
}

/** No event for so long: the replica is gone, though its connection may not be. */
const SILENCE = 25000;

let isWatching = false;

/** Follows the changes, on whichever replica answers. */
export async function watch() {
  if (isWatching) return;
  isWatching = true;
  for (let pause = 500; ; pause = Math.min(pause * 2, 10000)) {
    const abort = new AbortController();
    let timer = setTimeout(() => abort.abort(), SILENCE);
    try {
      const response = await fetch("/api/v1/events", { signal: abort.signal, cache: "no-store" });
      if (response.status === 401) { isWatching = false; document.dispatchEvent(new CustomEvent("signed-out")); return; }
      if (!response.ok || !response.body) throw new ApiError(response.status, "There is no stream of changes.");
      setConnection("connected");
      // What changed while nobody listened.
      tell({ index: "0", kinds: ["cluster", "login", "node", "policy", "settings", "user"], nodes: null });
      pause = 250;
      let text = "";
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (;;) {
        const { done, value } = await reader.read();
        if (done) break;
        clearTimeout(timer);
        timer = setTimeout(() => abort.abort(), SILENCE);
        text += value;
        const events = text.split("\n\n");
        text = events.pop() ?? "";
        for (const event of events) {
          const change = JSON.parse(event.slice("data: ".length));
          if (change.kinds.length) tell(change);
        }
      }
    } catch (error) {
      // Another attempt follows. A server that refuses the stream is there.
      if (!(error instanceof ApiError)) setConnection("offline");
    }
    clearTimeout(timer);
    await new Promise((resolve) => { setTimeout(resolve, pause); });
  }
}

/** @param {ChangeEvent} change */
function tell(change) {
  for (const listener of listeners) listener(change);
}

/**
 * Returns the name of the role of an API key or session, which the API spells `read-only` for an auditor.
 * @param {string} role
 */
export const roleName = (role) => (role === "read-only" ? "auditor" : role);
