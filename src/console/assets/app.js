// The application shell: the session, navigation and connection status.

import { ApiError, request, get, onChange, roleName, watch } from "./api.js";
import { check, isReadable, monitor, onCheck } from "./connection.js";
import { badge, button, h, notify, setReadOnly, show } from "./dom.js";
import { banner, readOnlyReason, remember, updateBanner } from "./replicas.js";
import { rememberPage, resume, signIn } from "./signin.js";
import { unknownStatus } from "./status.js";

/** @typedef {import("./types").App} App */
/** @typedef {import("./types").Session} Session */

/** The path, title and module of each page. Modules are loaded on demand. */
const PAGES = /** @type {const} */ ([
  ["", "Overview", () => import("./overview.js")],
  ["machines", "Machines", () => import("./machines.js")],
  ["services", "Services", () => import("./services.js")],
  ["approve", "Approve", () => import("./approve.js")],
  ["add", "Add a machine", () => import("./add.js")],
  ["policy", "Access policy", () => import("./policy.js")],
  ["users", "Users", () => import("./users.js")],
  ["keys", "Keys", () => import("./keys.js")],
  ["network", "DNS and relays", () => import("./network.js")],
  ["cluster", "Cluster", () => import("./cluster.js")],
  ["settings", "Settings", () => import("./settings.js")],
  ["webhooks", "Webhooks", () => import("./webhooks.js")],
  ["audit", "Audit log", () => import("./audit.js")],
]);

/** The pages that members can open. */
const MEMBER_PAGES = ["machines", "add", "approve", "keys"];

/** How often the cluster status is polled while the page is visible. */
const POLL_INTERVAL = 15000;

const header = h("header");
const menu = h("nav", { id: "menu", "aria-label": "Pages" });
const content = h("main", { id: "content", tabindex: "-1" });

/** @type {(() => void)[]} */
let cleanUps = [];
/** @type {Session | null} */
let session = null;
/** Counts navigations, so that a slow page does not replace a later one. */
let navigationId = 0;
/** Whether the browser may have a session. It cannot be verified during an outage. */
let isSignedIn = false;
/** Whether the page failed to load during an outage and should be reloaded afterward. */
let isWaiting = false;
/** Whether a module failed to load during an outage. Browsers only retry the import after a full page reload. */
let mustReload = false;

/** Returns the pages that the current session can open. */
function pages() {
  return session?.role === "member" ? PAGES.filter(([path]) => MEMBER_PAGES.includes(path)) : PAGES;
}

async function start() {
  const link = /^#signin=(.+)$/.exec(location.hash);
  if (link) {
    // Keep the single-use key out of the browser history.
    history.replaceState(null, "", location.pathname);
    try {
      await request("POST", "/console/signin", { key: link[1] });
    } catch (error) {
      return signedOut(error instanceof Error ? error.message : String(error));
    }
  }
  session = null;
  try {
    isSignedIn = true;
    await check();
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) return signedOut(link ? error.message : "");
    return fail(error, start);
  }
}

onCheck((now, before) => {
  if (!isSignedIn) return;
  updateBanner(now);
  setReadOnly(readOnlyReason(now));
  document.body.classList.toggle("stale", now.state !== "connected");
  if (now.session && (now.session.id !== session?.id || now.session.role !== session.role))
    void applySession(now.session);
  else if (now.session && isWaiting) void open();
  else if (!now.session && (!banner.isConnected || (isWaiting && now.state !== before.state))) showOutage();
});

/**
 * Renders the console for a new session or role, so that it offers only the permitted actions.
 * @param {Session} current
 */
async function applySession(current) {
  if (current.id === session?.id) notify(`Your role is now ${roleName(current.role)}.`);
  session = current;
  resume();
  renderShell();
  void watch();
  pollCluster().catch(() => {});
  await open();
}

/** @param {string} problem */
function signedOut(problem) {
  isSignedIn = false;
  session = null;
  navigationId += 1;
  runCleanUps();
  return signIn(problem, start);
}

function renderShell() {
  const links = pages().map(([path, name]) =>
    h("a", { href: `#/${path}` }, session?.role === "member" && path === "machines" ? "My machines" : name),
  );
  show(menu, links);
  const toggle = h(
    "button",
    { type: "button", id: "toggle", "aria-expanded": "false", "aria-controls": "menu" },
    "Menu",
  );
  toggle.addEventListener("click", () => {
    toggle.setAttribute("aria-expanded", String(menu.classList.toggle("open")));
  });
  menu.onclick = () => {
    menu.classList.remove("open");
    toggle.setAttribute("aria-expanded", "false");
  };
  const signOut = button("Sign out", async () => {
    await request("DELETE", "/console/session");
    await signedOut("");
  });
  show(
    header,
    h("strong", {}, "Quorumscale"),
    toggle,
    h("span", { class: "who" }, session?.owner),
    session?.role !== "admin" && badge(session?.isOutage ? "read-only" : roleName(session?.role ?? "")),
    signOut,
  );
  // Keep dialogs open when the session changes.
  if (content.isConnected) return;
  show(
    document.body,
    h(
      "a",
      {
        class: "skip",
        href: "#content",
        onclick: (/** @type {Event} */ event) => {
          event.preventDefault();
          content.focus();
        },
      },
      "Skip to content",
    ),
    header,
    menu,
    banner,
    content,
  );
}

async function open() {
  if (!session) return;
  runCleanUps();
  navigationId += 1;
  isWaiting = false;
  const sequence = navigationId;
  const [name, ...path] = location.hash.replace(/^#\/?/, "").split("/").map(decodeURIComponent);
  const [route, title, load] = pages().find(([page]) => page === name) ?? pages()[0] ?? PAGES[0];
  document.title = `${title} - Quorumscale`;
  for (const link of document.querySelectorAll("#menu a")) {
    const isCurrent = link.getAttribute("href") === `#/${route}`;
    if (isCurrent) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
  if (!isReadable()) {
    showOutage();
    return;
  }
  if (mustReload) {
    location.reload();
    return;
  }
  show(content, h("p", { class: "loading", role: "status" }, "Loading…"));
  /** @type {(() => void)[]} */
  const pageCleanUps = [];
  /** @type {App} */
  const app = {
    // In an outage session, the admin controls are visible but disabled.
    canWrite: session.role === "admin" || Boolean(session.isOutage),
    canChangeNetwork: ["admin", "network-admin"].includes(session.role) || Boolean(session.isOutage),
    isMember: session.role === "member",
    session,
    path: route === name ? path : [],
    onLeave: (cleanUp) => {
      pageCleanUps.push(cleanUp);
    },
  };
  try {
    const page = await (await load()).default(app);
    if (sequence !== navigationId) {
      pageCleanUps.forEach((cleanUp) => cleanUp());
      return;
    }
    cleanUps = pageCleanUps;
    show(content, page);
    content.focus({ preventScroll: true });
    scrollTo(0, 0);
    content.querySelector(".target")?.scrollIntoView({ block: "center" });
  } catch (error) {
    pageCleanUps.forEach((cleanUp) => cleanUp());
    if (!(error instanceof ApiError) || error.isTemporary) await check().catch(() => {});
    mustReload ||= !(error instanceof ApiError) && !isReadable();
    if (sequence !== navigationId) return;
    if (isReadable()) fail(error, open);
    else showOutage();
    isWaiting ||= error instanceof ApiError && error.isTemporary;
  }
}

function runCleanUps() {
  for (const cleanUp of cleanUps.splice(0)) cleanUp();
}

/** Replaces the page with recovery instructions until it can be loaded again. */
function showOutage() {
  isWaiting = true;
  const title = h("h1", {}, content.isConnected ? "This page is unavailable" : "Quorumscale");
  if (session?.role === "member")
    show(
      content,
      title,
      h(
        "p",
        {},
        "The server is having an outage. Your machines keep their connections, and this page reloads automatically.",
      ),
    );
  else if (content.isConnected) show(content, title, unknownStatus());
  else show(document.body, h("main", { class: "alone roomy" }, title, banner, unknownStatus()));
}

/**
 * @param {unknown} error
 * @param {() => unknown} retry
 */
function fail(error, retry) {
  const text = error instanceof Error ? error.message : String(error);
  const isStandalone = !content.isConnected;
  const children = [
    h("h1", {}, "Something went wrong"),
    h("p", { role: "alert" }, text),
    button("Try again", retry, { class: "main" }),
  ];
  if (isStandalone) show(document.body, h("main", { class: "alone" }, children));
  else show(content, children);
}

addEventListener("hashchange", () => {
  if (location.hash.startsWith("#signin=")) void start();
  else if (session) void open();
  else rememberPage();
});
document.addEventListener("signed-out", () => {
  if (!isSignedIn) return;
  const wasSignedIn = session !== null;
  void signedOut(wasSignedIn ? "Your session has ended. Sign in again to continue." : "");
  if (wasSignedIn) notify("You were signed out. Your unsaved input is kept on this device.", true);
});

/** Loads the addresses of the other replicas, and the number of pending approvals. */
async function pollCluster() {
  if (!session || session.role === "member" || !isReadable()) return;
  const { pending, urls } = await get("/cluster");
  remember(urls);
  const link = document.querySelector('#menu a[href="#/approve"]');
  if (link) show(link, "Approve", pending > 0 && h("span", { class: "count" }, pending));
}
setInterval(() => {
  if (!document.hidden) pollCluster().catch(() => {});
}, POLL_INTERVAL);

onChange((change) => {
  if (change.kinds.includes("login") || change.kinds.includes("service")) pollCluster().catch(() => {});
});
monitor(() => isSignedIn);
void start();
