// The tailnet that the console shows. A hosted tailnet's console is at `/console/?tailnet=ID`.

/** @typedef {import("../types").Tailnet} Tailnet */

export const DEFAULT_ID = "1";

/** @type {Tailnet | null} */
let current = null;

/** Returns null if the cluster has only one tailnet, or the user is a member and cannot view the cluster. */
export const currentTailnet = () => current;

let appsExist = false;

/** Returns true if an application is published. Until then, the console doesn't mention applications or guests. */
export const hasApps = () => appsExist;

/** @param {boolean} exist */
export function setHasApps(exist) {
  appsExist = exist;
}

/** Returns the ID, name or domain in the URL. Any link can set it, and it appears in headers and commands. */
export function requestedTailnet() {
  return (new URLSearchParams(location.search).get("tailnet") ?? "").toLowerCase().replace(/[^\w.-]/g, "_");
}

/** Returns the ID, name or domain of the hosted tailnet, or an empty string in the default tailnet. */
export const hostedTailnet = () => ([DEFAULT_ID, "default"].includes(requestedTailnet()) ? "" : requestedTailnet());

export const isHosted = () => hostedTailnet() !== "";

/** Returns true if a cluster operator is managing a hosted tailnet. */
export const isVisiting = () => isHosted() && Boolean(current?.isOperator);

/**
 * Puts a tailnet's ID in the URL, which then survives a rename or the end of the session.
 * @param {string} id
 */
export function pinTailnet(id) {
  const path = consolePath(id);
  if (path !== location.pathname + location.search) history.replaceState(null, "", path + location.hash);
}

/** @param {Tailnet | null} tailnet */
export function setTailnet(tailnet) {
  current = tailnet;
  if (tailnet) pinTailnet(tailnet.id);
}

/** @param {string} tailnet */
export function consolePath(tailnet) {
  return tailnet && tailnet !== DEFAULT_ID ? `/console/?tailnet=${encodeURIComponent(tailnet)}` : "/console/";
}

/**
 * Returns the header that selects the tailnet. The default one is named too, because a browser has only one session: a
 * sign-in from another tab must not redirect this tab's changes to another tailnet.
 * @returns {Record<string, string>}
 */
export function tailnetHeader() {
  const tailnet = requestedTailnet() || current?.id;
  return tailnet ? { "Quorumscale-Tailnet": tailnet } : {};
}

/** @param {string} url A URL of the server without a query. */
export const withTailnet = (url) => (isHosted() ? `${url}?tailnet=${hostedTailnet()}` : url);

/**
 * Returns this tailnet's own key for a value in the browser's storage.
 * @param {string} name
 */
export const storageKey = (name) => (isHosted() ? `${name}@${hostedTailnet()}` : name);

/** Returns the command that prints a sign-in link for this tailnet. */
export const consoleCommand = () =>
  isHosted() ? `quorumscale --tailnet ${current?.name ?? hostedTailnet()} console` : "quorumscale console";
