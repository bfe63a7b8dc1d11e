// The application shell: the session, navigation and connection status.

import { ApiError, request, onChange, recordSignIn, roleName, watch } from "./core/api.js";
import { check, isReadable, monitor, onCheck } from "./core/connection.js";
import { banner, readOnlyReason, remember, updateBanner } from "./core/replicas.js";
import { currentTailnet, hostedTailnet, isVisiting, pinTailnet } from "./core/tailnet.js";
import { pathSegments } from "./core/url.js";
import { unknownStatus } from "./pages/cluster/unknown.js";
import { isIdle, trackInput } from "./shell/idle.js";
import { findRoute, preload } from "./shell/routes.js";
import { markCurrent, relatedPages, renderSidebar, showPending, sidebar } from "./shell/sidebar.js";
import { rememberPage, resume, signIn } from "./shell/signin.js";
import { forgetTailnet, loadCluster, suspension } from "./shell/tailnet.js";
import { explainFailedImport, isOutdated } from "./shell/upgrade.js";
import { button, setReadOnly } from "./ui/buttons.js";
import { h, show } from "./ui/dom.js";
import { errorText } from "./ui/format.js";
import { callout, pageHeader } from "./ui/layout.js";
import { notify } from "./ui/toast.js";

/** @typedef {import("./types").App} App */
/** @typedef {import("./types").Session} Session */

/** How often the cluster status is polled while the page is visible. */
const POLL_INTERVAL = 15000;
/** Machines change constantly in a large tailnet, so their changes cause at most one poll in this time. */
const CHANGE_INTERVAL = 3000;
/** How long the first page waits for the cluster's status, which can take much longer while a replica is down. */
const TAILNET_WAIT = 1000;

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
/** Whether a module failed to load. Browsers only retry the import after a full page reload. */
let mustReload = false;
/** The route and the hosted tailnet of the open page. */
let shown = { path: "", tailnet: "" };

async function start() {
  if (location.hash.startsWith("#invite=")) return acceptInvitation();
  if (location.hash.startsWith("#/open?")) return signInToApplication();
  const link = /^#signin=(.+)$/.exec(location.hash);
  forgetTailnet();
  if (link) {
    // Keep the single-use key out of the browser history.
    history.replaceState(null, "", location.pathname + location.search);
    try {
      await request("POST", "/console/signin", { key: link[1] });
    } catch (error) {
      return signedOut(errorText(error));
    }
  }
  session = null;
  try {
    isSignedIn = true;
    recordSignIn();
    await check();
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) return signedOut(link ? error.message : "");
    if (error instanceof ApiError && error.isTailnetClosed) return signedOut(closedReason(error));
    return fail(error, start);
  }
}

/** @param {ApiError} error */
const closedReason = ({ status }) =>
  status === 404
    ? "This server has no such tailnet. Check the link or the name."
    : "Your tailnet is suspended. Ask a cluster operator to resume it.";

/** @returns {Promise<void>} */
async function acceptInvitation() {
  leaveSession();
  const { invitationPage } = await import("./pages/account/signin.js");
  const forgetKey = () => history.replaceState(null, "", location.pathname + location.search);
  try {
    // The reload also ends the event stream of a previous session.
    await invitationPage(location.hash.slice("#invite=".length), () => {
      forgetKey();
      location.reload();
    });
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 404) return fail(error, start);
    forgetKey();
    await signedOut(error.message);
  }
}

/** @returns {Promise<void>} */
async function signInToApplication() {
  const { applicationPage } = await import("./pages/account/signin.js");
  await applicationPage().catch((error) => fail(error, start));
}

/**
 * Returns the parts of a session that decide which pages and actions it has.
 * @param {Session | null} it
 */
const viewOf = (it) => JSON.stringify([it?.id, it?.role, it?.isGuest]);

onCheck((now, before) => {
  if (!isSignedIn) return;
  if (now.state === "connected" && now.session && isIdle(now.session.id)) return void signOutIdle();
  updateBanner(now);
  setReadOnly(readOnlyReason(now));
  document.body.classList.toggle("stale", now.state !== "connected");
  if (now.session && viewOf(now.session) !== viewOf(session)) void applySession(now.session);
  else if (now.session && isWaiting) void open();
  else if (!now.session && (!banner.isConnected || (isWaiting && now.state !== before.state))) showOutage();
});

async function signOutIdle() {
  // The next check tries again if this fails.
  const hasEnded = await request("DELETE", "/console/session").then(
    () => true,
    () => false,
  );
  if (hasEnded) await signedOut("You were signed out after an hour without activity.");
}

/**
 * Renders the console for a new session or role, so that it offers only the permitted actions.
 * @param {Session} current
 */
async function applySession(current) {
  if (current.id === session?.id) notify(`Your role is now ${current.isGuest ? "guest" : roleName(current.role)}.`);
  session = current;
  if (current.tailnetId) pinTailnet(current.tailnetId);
  showPending(0);
  await new Promise((resolve) => {
    pollCluster().then(resolve, resolve);
    setTimeout(resolve, TAILNET_WAIT);
  });
  if (session !== current) return;
  resume();
  renderShell(current);
  void watch();
  await open();
}

document.addEventListener("tailnet-changed", () => {
  if (!session || !content.isConnected) return;
  renderShell(session);
  markCurrent(session);
  if (findRoute(session)?.path !== shown.path || hostedTailnet() !== shown.tailnet) void open();
});

/** @param {string} problem */
function signedOut(problem) {
  // An operator's account and identity provider are in the default tailnet.
  if (isVisiting()) history.replaceState(null, "", location.pathname);
  leaveSession();
  return signIn(problem, start);
}

function leaveSession() {
  isSignedIn = false;
  session = null;
  navigationId += 1;
  runCleanUps();
  forgetTailnet();
}

/** @param {Session} current */
function renderShell(current) {
  renderSidebar(current, async () => {
    await request("DELETE", "/console/session?withApps=true");
    await signedOut("");
  });
  // Keep dialogs open when the session changes.
  if (content.isConnected) return;
  const skip = h("a", { class: "skip", href: "#content" }, "Skip to content");
  skip.addEventListener("click", (event) => {
    event.preventDefault();
    content.focus();
  });
  show(document.body, skip, sidebar, banner, suspension, content);
}

/** Opens the page that the URL names, or the session's home page. */
async function open() {
  if (!session) return;
  runCleanUps();
  navigationId += 1;
  isWaiting = false;
  const [name, ...path] = pathSegments();
  const route = findRoute(session);
  if (!route) return;
  shown = { path: route.path, tailnet: hostedTailnet() };
  document.title = [route.title, currentTailnet()?.name, "Quorumscale"].filter(Boolean).join(" - ");
  markCurrent(session);
  if (!isReadable()) showOutage();
  else if (mustReload) location.reload();
  else await render(route, session, route.path === name ? path : []);
}

/**
 * @param {import("./shell/routes.js").Route} route
 * @param {Session} current
 * @param {string[]} path
 */
async function render(route, current, path) {
  const sequence = navigationId;
  show(content, h("p", { class: "loading", role: "status" }, "Loading…"));
  /** @type {(() => void)[]} */
  const pageCleanUps = [];
  /** @type {App} */
  const app = {
    // In an outage session, the admin controls are visible but disabled.
    canWrite: current.role === "admin" || Boolean(current.isOutage),
    canChangeNetwork: ["admin", "network-admin"].includes(current.role) || Boolean(current.isOutage),
    isMember: current.role === "member",
    session: current,
    path,
    onLeave: (cleanUp) => pageCleanUps.push(cleanUp),
  };
  try {
    const module = await route.load().catch(explainFailedImport);
    if (sequence !== navigationId) return;
    const page = await module.default(app);
    if (sequence !== navigationId) {
      pageCleanUps.forEach((cleanUp) => cleanUp());
      return;
    }
    cleanUps = pageCleanUps;
    show(content, relatedPages, page);
    content.focus({ preventScroll: true });
    scrollTo(0, 0);
    content.querySelector(".target")?.scrollIntoView({ block: "center" });
  } catch (error) {
    pageCleanUps.forEach((cleanUp) => cleanUp());
    await recover(error, sequence);
  }
}

/**
 * Handles a page that failed to load.
 * @param {unknown} error
 * @param {number} sequence The navigation that failed.
 */
async function recover(error, sequence) {
  const isRequest = error instanceof ApiError;
  if (!isRequest || error.isTemporary) await check().catch(() => {});
  mustReload ||= !isRequest;
  // The first page never reloads automatically, which could loop while replicas run different releases.
  const wasUpgraded = !isRequest && sequence > 1 && isReadable() && (await isOutdated());
  if (sequence !== navigationId) return;
  if (wasUpgraded) location.reload();
  else if (isReadable()) fail(error, open);
  else showOutage();
  isWaiting ||= isRequest && error.isTemporary;
}

function runCleanUps() {
  for (const cleanUp of cleanUps.splice(0)) cleanUp();
}

/** Replaces the page with recovery instructions until it can be loaded again. */
function showOutage() {
  isWaiting = true;
  const title = content.isConnected
    ? pageHeader({ title: "This page is unavailable" })
    : h("h1", { class: "brand" }, "Quorumscale");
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
  const isStandalone = !content.isConnected;
  const children = [
    pageHeader({ title: "Something went wrong" }),
    callout("bad", "", h("p", { role: "alert" }, errorText(error))),
    button("Try again", retry, { class: "main" }),
  ];
  if (isStandalone) show(document.body, h("main", { class: "alone" }, children));
  else show(content, children);
}

addEventListener("hashchange", () => {
  if (/^#(signin|invite)=/.test(location.hash)) void start();
  else if (session) void open();
  else rememberPage();
});
document.addEventListener("signed-out", (event) => {
  if (!isSignedIn) return;
  const wasSignedIn = session !== null;
  const { detail } = /** @type {CustomEvent<ApiError | null>} */ (event);
  // An operator is still signed in after the tailnet is deleted.
  if (detail?.status === 404 && isVisiting()) return location.assign("/console/#/tailnets");
  const problem = wasSignedIn ? "Your session has ended. Sign in again to continue." : "";
  void signedOut(detail ? closedReason(detail) : problem);
  if (wasSignedIn) notify("You were signed out. Your unsaved input is kept on this device.", true);
});

/** Loads the current tailnet, the addresses of the other replicas, and the number of pending approvals. */
async function pollCluster() {
  if (!session || session.role === "member" || !isReadable()) return;
  const { inbox: pending, urls } = await loadCluster();
  remember(urls);
  showPending(pending);
}
setInterval(() => {
  if (!document.hidden) pollCluster().catch(() => {});
}, POLL_INTERVAL);

let hasNodeChanges = false;
onChange(({ kinds }) => {
  if (["cluster", "login", "service"].some((kind) => kinds.includes(kind))) pollCluster().catch(() => {});
  else hasNodeChanges ||= kinds.includes("node");
});
setInterval(() => {
  if (!hasNodeChanges || document.hidden) return;
  hasNodeChanges = false;
  pollCluster().catch(() => {});
}, CHANGE_INTERVAL);

preload(pathSegments()[0]);
monitor(() => isSignedIn);
trackInput(() => session?.id);
void start();
