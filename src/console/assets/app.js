// The frame: who is signed in, where one is, and whether a server answers.

import { ApiError, ask, get, onChange, roleName, watch } from "./api.js";
import { badge, button, h, notify, show } from "./dom.js";
import { remember, trouble } from "./replicas.js";
import { rememberPage, resume, signIn } from "./signin.js";

/** @typedef {import("./types").App} App */
/** @typedef {import("./types").Session} Session */

/** Where each page is, its name, and its file, which is loaded when it is first needed. */
const PAGES = /** @type {const} */ ([
  ["", "Overview", () => import("./overview.js")],
  ["machines", "Machines", () => import("./machines.js")],
  ["approve", "Approve", () => import("./approve.js")],
  ["add", "Add a machine", () => import("./add.js")],
  ["policy", "Access policy", () => import("./policy.js")],
  ["users", "Users", () => import("./users.js")],
  ["keys", "Keys", () => import("./keys.js")],
  ["network", "DNS and relays", () => import("./network.js")],
  ["cluster", "Cluster", () => import("./cluster.js")],
  ["audit", "Audit log", () => import("./audit.js")],
]);

/** What a member has, who manages their own machines. */
const MEMBER_PAGES = ["machines", "add", "approve", "keys"];

/** How often the cluster is looked at while somebody reads a page. */
const LOOK = 15000;

const banner = h("div", { id: "banner", role: "status", hidden: true });
const content = h("main", { id: "content", tabindex: "-1" });

/** @type {(() => void)[]} */
let cleanUps = [];
/** @type {Session | null} */
let session = null;
/** Counts pages, so that one that loads slowly does not replace a later one. */
let turn = 0;

/** The pages of whoever is signed in. */
function pages() {
  return session?.role === "member" ? PAGES.filter(([path]) => MEMBER_PAGES.includes(path)) : PAGES;
}

async function start() {
  const link = /^#signin=(.+)$/.exec(location.hash);
  if (link) {
    // The key is used up by this, and must not stay in the history.
    history.replaceState(null, "", location.pathname);
    try {
      await ask("POST", "/console/signin", { key: link[1] });
    } catch (error) {
      return signedOut(error instanceof Error ? error.message : String(error));
    }
  }
  try {
    session = await get("/console/session");
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) return signedOut(link ? error.message : "");
    return fail(error, start);
  }
  resume();
  frame();
  void watch();
  look().catch(() => {});
  await open();
}

/** @param {string} problem */
function signedOut(problem) {
  session = null;
  turn += 1;
  leave();
  return signIn(problem, start);
}

function frame() {
  const links = pages().map(([path, name]) => h("a", { href: `#/${path}` }, session?.role === "member" && path === "machines" ? "My machines" : name));
  const menu = h("nav", { id: "menu", "aria-label": "Pages" }, links);
  const toggle = h("button", { type: "button", id: "toggle", "aria-expanded": "false", "aria-controls": "menu" }, "Menu");
  toggle.addEventListener("click", () => {
    toggle.setAttribute("aria-expanded", String(menu.classList.toggle("open")));
  });
  menu.addEventListener("click", () => { menu.classList.remove("open"); toggle.setAttribute("aria-expanded", "false"); });
  const out = button("Sign out", async () => {
    await ask("DELETE", "/console/session");
    await signedOut("");
  });
  show(document.body,
    h("a", { class: "skip", href: "#content", onclick: (/** @type {Event} */ event) => { event.preventDefault(); content.focus(); } }, "Skip to the content"),
    h("header", {}, h("strong", {}, "Quorumscale"), toggle,
      h("span", { class: "who" }, session?.owner), session?.role !== "admin" && badge(roleName(session?.role ?? "")), out),
    menu, banner, content);
}

async function open() {
  if (!session) return;
  leave();
  turn += 1;
  const mine = turn;
  const [name, ...path] = location.hash.replace(/^#\/?/, "").split("/").map(decodeURIComponent);
  const [place, title, load] = pages().find(([page]) => page === name) ?? pages()[0] ?? PAGES[0];
  document.title = `${title} - Quorumscale`;
  for (const link of document.querySelectorAll("#menu a")) {
    const isHere = link.getAttribute("href") === `#/${place}`;
    if (isHere) link.setAttribute("aria-current", "page"); else link.removeAttribute("aria-current");
  }
  show(content, h("p", { class: "loading", role: "status" }, "Loading…"));
  /** @type {(() => void)[]} */
  const own = [];
  /** @type {App} */
  const app = {
    canWrite: session.role === "admin", canChangeNetwork: ["admin", "network-admin"].includes(session.role), isMember: session.role === "member", session, path: place === name ? path : [],
    onLeave: (cleanUp) => { own.push(cleanUp); },
  };
  try {
    const page = await (await load()).default(app);
    if (mine !== turn) { own.forEach((cleanUp) => cleanUp()); return; }
    cleanUps = own;
    show(content, page);
    content.focus({ preventScroll: true });
    scrollTo(0, 0);
  } catch (error) {
    own.forEach((cleanUp) => cleanUp());
    if (mine === turn) fail(error, open);
  }
}

function leave() {
  for (const cleanUp of cleanUps.splice(0)) cleanUp();
}

/**
 * @param {unknown} error
 * @param {() => unknown} again
 */
function fail(error, again) {
  const text = error instanceof Error ? error.message : String(error);
  const isAlone = !content.isConnected;
  const words = [h("h1", {}, "This did not work"), h("p", { role: "alert" }, text), button("Try again", again, { class: "main" })];
  if (isAlone) show(document.body, h("main", { class: "alone" }, banner, words)); else show(content, words);
}

addEventListener("hashchange", () => {
  if (location.hash.startsWith("#signin=")) void start();
  else if (session) void open();
  else rememberPage();
});
document.addEventListener("signed-out", () => {
  if (session) {
    notify("You were signed out. What you typed is kept on this device.", true);
    void signedOut("Sign in again to go on.");
  }
});
document.addEventListener("connection", (event) => {
  const now = /** @type {CustomEvent<import("./api.js").Connection>} */ (event).detail;
  banner.hidden = now === "connected";
  if (now !== "connected") show(banner, trouble(now));
});

/** Finds out that there is no quorum before somebody has typed something, where the other replicas are, and what waits. */
async function look() {
  if (!session || session.role === "member") return;
  const { pending, urls } = await get("/cluster");
  remember(urls);
  const link = document.querySelector('#menu a[href="#/approve"]');
  if (link) show(link, "Approve", pending > 0 && h("span", { class: "count" }, pending));
}
setInterval(() => { if (!document.hidden) look().catch(() => {}); }, LOOK);

/** Redraws the console when the user's role has changed, so that it offers only what is allowed. */
async function followRole() {
  if (!session) return;
  const current = await get("/console/session");
  if (!session || current.role === session.role) return;
  session = current;
  notify(`Your role is now ${roleName(current.role)}.`);
  frame();
  await open();
}

onChange((change) => {
  if (change.kinds.includes("login")) look().catch(() => {});
  if (change.kinds.includes("user")) followRole().catch(() => {});
});
void start();
