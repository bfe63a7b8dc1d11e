// A client for the REST API and its stream of changes.

import { tailnetHeader } from "./tailnet.js";

/** @import { KnownPath, RequestBody, ResponseBody, V1 } from "../../api" */

/** A failed request, with the server's error message. */
export class ApiError extends Error {
  /**
   * @param {number} status The HTTP status, or 0 if the server did not respond.
   * @param {string} message
   * @param {V1["ProblemReason"]} [reason]
   */
  constructor(status, message, reason) {
    super(message);
    this.status = status;
    /** Whether the same request can succeed later. */
    this.isTemporary = status === 0 || status === 503;
    /** Whether the tailnet is suspended or does not exist. */
    this.isTailnetClosed = reason?.type === "tailnetClosed";
    this.reason = reason;
  }
}

/** Returns a random idempotency key, which makes a write safe to retry on another replica. */
function idempotencyKey() {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

let signIns = 0;

/** Records that the browser may have a new session. */
export function recordSignIn() {
  signIns += 1;
}

/**
 * Returns a predicate that is true until the next sign-in. Call this before sending a request, so that a late 401 for
 * an old session does not end the new one.
 * @returns {() => boolean}
 */
export function trackSession() {
  const before = signIns;
  return () => signIns === before;
}

const ATTEMPTS = 4;

const TIMEOUT = 20000;
/** A replica can take up to six seconds to detect that it has no quorum. */
const PROBE_TIMEOUT = 8000;

const NO_RESPONSE = "The server is not responding. The console reconnects automatically and keeps your input.";

/** Matches a line that starts with a private key in the format of WireGuard, PEM or Tailscale. */
const PRIVATE_KEY = /^[\ufeff#; \t]*((private|preshared)key[ \t]*=[ \t]*\S|privkey:|-----begin.*private key)/im;

/**
 * Returns true if a key file was pasted into a policy, a setting or any other field.
 * @param {unknown} value
 * @returns {boolean}
 */
function hasPrivateKey(value) {
  if (typeof value === "string") return PRIVATE_KEY.test(value);
  if (typeof value !== "object" || value === null) return false;
  // The output of "wg genkey" has no label.
  const isBareKey = "policy" in value && /^\s*[\da-z+/]{43}=\s*$/i.test(String(value.policy));
  return isBareKey || Object.values(value).some(hasPrivateKey);
}

/**
 * Sends a request and retries temporary failures, because the browser may reach another replica behind the same name.
 * Every attempt of a write uses the same idempotency key.
 * @template {string} Method
 * @template {string} Path
 * @param {Method} method
 * @param {KnownPath<Method, Path>} path Relative to `/api/v1`, unless it starts with `/api/`.
 * @param {NoInfer<RequestBody<Method, Path>>} [body]
 * @param {Record<string, string>} [headers]
 * @returns {Promise<ResponseBody<Method, Path>>}
 */
export async function request(method, path, body, headers = tailnetHeader()) {
  return (await exchange(method, path, body, headers)).data;
}

/**
 * Works like `request`, and also returns the response's headers.
 * @param {string} method
 * @param {string} path
 * @param {unknown} body
 * @param {Record<string, string>} headers
 */
export async function exchange(method, path, body, headers) {
  if (hasPrivateKey(body)) throw new ApiError(400, "The input contains a private key, so it was not sent.");
  if (body !== undefined) headers["Content-Type"] = "application/json";
  if (method !== "GET" && method !== "HEAD") headers["Idempotency-Key"] = idempotencyKey();
  for (let attempt = 1; ; attempt += 1) {
    const isSameSession = trackSession();
    try {
      return await send(
        path,
        { method, headers, body: body === undefined ? undefined : JSON.stringify(body) },
        TIMEOUT,
      );
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.status === 401 && isSameSession()) document.dispatchEvent(new CustomEvent("signed-out"));
      if (error.isTemporary) document.dispatchEvent(new CustomEvent("request-failed"));
      if (!error.isTemporary || attempt === ATTEMPTS) throw error;
    }
    await new Promise((resolve) => {
      setTimeout(resolve, 400 * attempt);
    });
  }
}

/**
 * Returns the session, and the age of the replica's data if it has no quorum.
 * @returns {Promise<{ session: import("../types").Session, staleSeconds: number | null }>}
 */
export async function probeSession() {
  const { data, headers } = await send("/console/session", { headers: tailnetHeader() }, PROBE_TIMEOUT);
  const age = headers.get("X-Quorumscale-Stale-Age");
  return { session: data, staleSeconds: age === null ? null : Number(age) };
}

/**
 * @param {string} path
 * @param {RequestInit} init
 * @param {number} timeout
 */
async function send(path, init, timeout) {
  const noResponse = () => {
    throw new ApiError(0, NO_RESPONSE);
  };
  const url = path.startsWith("/api/") ? path : `/api/v1${path}`;
  const response = await fetch(url, { ...init, cache: "no-store", signal: AbortSignal.timeout(timeout) }).catch(
    noResponse,
  );
  const text = await response.text().catch(noResponse);
  const data = parseJson(text);
  if (response.ok && (data !== null || init.method === "HEAD")) return { data, headers: response.headers };
  throw toApiError(response, text);
}

/**
 * @param {string} text
 * @returns {any} `null` if the text is not valid JSON.
 */
function parseJson(text) {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/**
 * @param {Response} response
 * @param {string} text
 */
function toApiError(response, text) {
  /** @type {Partial<V1["Problem"]> | null} */
  const data = parseJson(text);
  // A load balancer returns its own error page when no replica is healthy.
  if (data === null && [502, 503, 504].includes(response.status)) return new ApiError(0, NO_RESPONSE);
  return new ApiError(
    response.status,
    data?.message || data?.detail || text.trim() || `The server responded with status ${response.status}.`,
    data?.reason,
  );
}

/**
 * Downloads a file that the server generates.
 * @param {string} path
 * @param {unknown} [body] Makes this a POST request.
 */
export async function download(path, body) {
  const response = await fetch(`/api/v1${path}`, {
    method: body === undefined ? "GET" : "POST",
    headers: { ...tailnetHeader(), "Content-Type": "application/json" },
    cache: "no-store",
    body: JSON.stringify(body),
  });
  if (!response.ok) throw toApiError(response, await response.text());
  return response.blob();
}

/**
 * Reads a text file up to a size. It is never retried, because the server may audit each request.
 * @param {string} path
 * @param {number} limit The number of characters after which to stop.
 */
export async function readText(path, limit) {
  const response = await fetch(`/api/v1${path}`, { headers: tailnetHeader(), cache: "no-store" }).catch(() => {
    throw new ApiError(0, NO_RESPONSE);
  });
  if (!response.ok || !response.body) throw toApiError(response, await response.text());
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  while (text.length <= limit) {
    const { done, value } = await reader.read();
    if (done) return { text, isTruncated: false };
    text += value;
  }
  await reader.cancel();
  return { text, isTruncated: true };
}

/** @type {<Path extends string>(path: KnownPath<"GET", Path>) => Promise<ResponseBody<"GET", Path>>} */
export const get = (path) => request("GET", path);

/**
 * Reads from the session's own tailnet, even while a cluster operator manages another one.
 * @type {typeof get}
 */
export const getFromHome = (path) => request("GET", path, undefined, {});

/** @typedef {{ index: string, kinds: string[], nodes: string[] | null }} ChangeEvent */

/** @type {Set<(event: ChangeEvent) => void>} */
const listeners = new Set();

/**
 * Calls `listener` for each change, until the returned function is called.
 * @param {(event: ChangeEvent) => void} listener
 * @returns {() => void}
 */
export function onChange(listener) {
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
  };
}

/** The index of the synthetic event that represents missed changes. */
const MISSED = "0";

/** Reloads the page's data, because it may have missed changes. */
export function resync() {
  emit({ index: MISSED, kinds: ["cluster", "login", "node", "policy", "service", "settings", "user"], nodes: null });
}

/**
 * Calls `reload` after an interruption. Pages that follow changes with `onChange` do not need this.
 * @param {() => Promise<unknown>} reload
 */
export function onResync(reload) {
  return onChange((change) => {
    if (change.index === MISSED) reload().catch(() => {});
  });
}

/** If no event arrives within this time, the replica is considered down even if the connection is still open. */
const IDLE_TIMEOUT = 25000;

let isWatching = false;

/** Subscribes to changes, and reconnects whenever the stream is interrupted. */
export async function watch() {
  if (isWatching) return;
  isWatching = true;
  for (let delay = 500; ; delay = Math.min(delay * 2, 4000)) {
    const isSameSession = trackSession();
    const abort = new AbortController();
    let timer = setTimeout(() => abort.abort(), IDLE_TIMEOUT);
    try {
      const response = await fetch("/api/v1/events", {
        headers: tailnetHeader(),
        signal: abort.signal,
        cache: "no-store",
      });
      if (response.status === 401 && isSameSession()) {
        isWatching = false;
        document.dispatchEvent(new CustomEvent("signed-out"));
        return;
      }
      if (!response.ok || !response.body) throw new ApiError(response.status, "Could not open the event stream.");
      resync();
      delay = 250;
      let text = "";
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (;;) {
        const { done, value } = await reader.read();
        if (done) break;
        clearTimeout(timer);
        timer = setTimeout(() => abort.abort(), IDLE_TIMEOUT);
        text += value;
        const events = text.split("\n\n");
        text = events.pop() ?? "";
        for (const event of events) {
          const change = JSON.parse(event.slice("data: ".length));
          if (change.kinds.length) emit(change);
        }
      }
    } catch {
      document.dispatchEvent(new CustomEvent("request-failed"));
    }
    clearTimeout(timer);
    await new Promise((resolve) => {
      setTimeout(resolve, delay);
    });
  }
}

/** @param {ChangeEvent} change */
function emit(change) {
  for (const listener of listeners) listener(change);
}

/**
 * Returns the display name for an API key's or session's role. The API reports an auditor as `read-only`.
 * @param {string} role
 */
export const roleName = (role) => (role === "read-only" ? "auditor" : role);
