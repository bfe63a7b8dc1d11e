// The banner that is shown while the cluster cannot be changed, with links to the replicas that respond.

import { button } from "../ui/buttons.js";
import { copy } from "../ui/copy.js";
import { h, show } from "../ui/dom.js";
import { relativeTime } from "../ui/format.js";
import { isHosted, storageKey, withTailnet } from "./tailnet.js";

/** @typedef {{ id: number, url: string }} Replica */
/** @typedef {import("../types").Reachability} Reachability */

/** Stored in the browser, because a replica that is down cannot list the others. */
const REPLICAS_KEY = "replicas";

/** The storage key of the unsaved policy draft. */
export const DRAFT = "policy-draft";

const PROBE_TIMEOUT = 1500;

const HEADLINES = {
  offline: "No connection to the cluster.",
  "no-quorum": "Read-only: no quorum.",
  stale: "Read-only: no quorum.",
  connected: "Read-only session.",
};

const summary = h("p");
// The age changes every few seconds, which screen readers should not announce.
const age = h("span", { "aria-live": "off" });
const alternatives = h("div");
export const banner = h("div", { id: "banner", role: "status", hidden: true }, summary, alternatives);

let shownSummary = "";
let shownAlternatives = "";
let probes = 0;

/**
 * The origins that the content security policy keeps this page from probing: replicas that joined after the page was
 * loaded, and IPv6 addresses.
 * @type {Set<string>}
 */
const unchecked = new Set();
document.addEventListener("securitypolicyviolation", ({ blockedURI }) => {
  if (URL.canParse(blockedURI)) unchecked.add(new URL(blockedURI).origin);
});

/**
 * A page with the cluster's own certificate cannot probe plain HTTP either.
 * @param {string} url
 */
const isUnchecked = (url) =>
  unchecked.has(new URL(url).origin) || (location.protocol === "https:" && url.startsWith("http:"));

/** @param {Replica[]} urls */
export function remember(urls) {
  localStorage.setItem(storageKey(REPLICAS_KEY), JSON.stringify(urls));
}

/**
 * Returns the reason that changes are disabled, or an empty string.
 * @param {Reachability} now
 */
export function readOnlyReason({ state, session }) {
  if (state === "offline") return "Changes are disabled: there is no connection to the cluster.";
  if (state !== "connected") return "Changes are disabled: the cluster has no quorum.";
  return session?.isOutage ? "Changes are disabled: this is a read-only outage session." : "";
}

/** @param {Reachability} now */
export function updateBanner(now) {
  banner.hidden = !readOnlyReason(now);
  banner.className = now.state === "connected" ? "" : "bad";
  show(age, now.asOf !== null && relativeTime(new Date(now.asOf).toISOString()));
  const key = `${now.state} ${now.asOf === null}`;
  if (key !== shownSummary) show(summary, h("strong", {}, HEADLINES[now.state]), " ", explanation(now));
  shownSummary = key;
  void offerOthers(now.state !== "connected");
}

/**
 * @param {Reachability} now
 * @returns {import("../types").Children}
 */
function explanation({ state, asOf }) {
  const command = h("code", {}, "quorumscale console");
  const staleNotice = asOf !== null && ["This page is out of date: it was last updated ", age, ". "];
  // Only the default tailnet has read-only sessions.
  if (isHosted()) return [staleNotice, "The console reconnects automatically."];
  if (state === "offline")
    return [
      staleNotice,
      "The console reconnects automatically. If most replicas are down, an admin can run ",
      command,
      " on a surviving one for a read-only session.",
    ];
  if (state === "no-quorum")
    return [staleNotice, "An admin can run ", command, " on a surviving replica for a read-only session."];
  if (state === "stale")
    return [
      "This replica's data was last updated ",
      age,
      ". Changes are disabled. ",
      h("a", { href: "#/cluster" }, "Recovery steps"),
    ];
  return ["The data is current. To make changes, run ", command, " again and open the new link."];
}

/** @param {boolean} isNeeded */
async function offerOthers(isNeeded) {
  probes += 1;
  const sequence = probes;
  const links = isNeeded ? await responding() : [];
  const draft = localStorage.getItem(storageKey(DRAFT));
  const key = JSON.stringify([links, location.hash, draft]);
  if (sequence !== probes || key === shownAlternatives) return;
  shownAlternatives = key;
  show(
    alternatives,
    links.length > 0 && [
      h(
        "p",
        {},
        "Try another replica: ",
        links.map(({ id, url }) => [
          h("a", { href: withTailnet(`${url}/console/`) + location.hash }, `replica ${id}`),
          isUnchecked(url) ? " (status unknown) " : " ",
        ]),
        "(you have to sign in again there)",
      ),
      draft !== null && button("Copy your unsaved policy", () => copy(draft), { icon: "copy", class: "small" }),
    ],
  );
}

/** Returns the other replicas that this browser can reach right now, or cannot check. */
async function responding() {
  const probed = others().map((replica) =>
    fetch(`${replica.url}/livez`, {
      mode: "no-cors",
      credentials: "omit",
      cache: "no-store",
      signal: AbortSignal.timeout(PROBE_TIMEOUT),
    }).then(
      () => [replica],
      () => (isUnchecked(replica.url) ? [replica] : []),
    ),
  );
  return (await Promise.all(probed)).flat();
}

/** @returns {Replica[]} */
function others() {
  try {
    const known = /** @type {Replica[]} */ (JSON.parse(localStorage.getItem(storageKey(REPLICAS_KEY)) ?? "[]"));
    return known.filter(({ url }) => /^https?:/.test(url) && new URL(url).host !== location.host);
  } catch {
    return [];
  }
}
