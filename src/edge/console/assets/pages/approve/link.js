// The page that a login URL leads to: one login or SSH session, before and after the decision.

import { ApiError, get, request } from "../../core/api.js";
import { badges, tagBadge } from "../../ui/badges.js";
import { linkButton, markAsWrite, whileBusy, writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { fieldGroup } from "../../ui/form.js";
import { errorText, relativeTime } from "../../ui/format.js";
import { callout, card, definitions, pageHeader } from "../../ui/layout.js";
import { osName, shortVersion } from "../machines/labels.js";
import { joinedText } from "./decide.js";
import { follow } from "../../core/follow.js";
import { consoleCommand, isHosted } from "../../core/tailnet.js";
import { loginChoice, register } from "./owner.js";
import { getOptional } from "../account/optional.js";
import { signInAgain } from "../account/signin.js";

/** @typedef {import("../../types").App} App */
/** @typedef {import("../../types").Pending} Pending */
/** @typedef {import("./types").AuthStatus} AuthStatus */

/**
 * @param {App} app
 * @param {string} id
 */
export async function linkPage(app, id) {
  const header = pageHeader({ title: "Approve", back: { label: "All requests", href: "#/approve" } });
  const [details, result] = [h("div"), h("div", { role: "status" })];
  const page = h("div", { class: "inbox-link" }, header, result);
  const isOwn = !app.canWrite && Boolean((await getOptional("/account"))?.handle);
  const path = /** @type {const} */ (`${isOwn ? "/account/logins/" : "/auth/status?authId="}${encodeURIComponent(id)}`);
  if (app.session.isOutage || !(app.canWrite || app.isMember || isOwn)) {
    show(result, noPermission(app));
    return page;
  }
  const first = await loadStatus(path);
  const ask = isOwn ? ownCard : requestCard;
  const question = first?.status === "pending" ? await ask(app, first.auth, details, () => refresh()) : null;
  let isDecided = false;
  /** @param {AuthStatus | null} current */
  const render = (current) => {
    if (current?.status === "pending")
      return show(details, facts(current.auth), current.effect && callout("warn", "", current.effect));
    question?.remove();
    // The server deletes a login at its deadline, which must not turn a success into "expired".
    if (current || !isDecided) show(result, current ? outcome(current) : unknownLogin());
    isDecided = true;
  };
  /** @type {() => Promise<void>} */
  const refresh = follow(app, () => loadStatus(path), render);
  if (question) page.append(question);
  render(first);
  return page;
}

/**
 * @param {`/account/logins/${string}` | `/auth/status?${string}`} path
 * @returns {Promise<AuthStatus | null>}
 */
function loadStatus(path) {
  return get(path).catch((error) => {
    if (error instanceof ApiError && [400, 404].includes(error.status)) return null;
    throw error;
  });
}

/**
 * @param {App} app
 * @param {Pending} auth
 * @param {HTMLElement} details
 * @param {() => Promise<void>} refresh
 */
async function requestCard(app, auth, details, refresh) {
  const { authId, kind, name, destination } = auth;
  const isLogin = kind === "login";
  const choice = isLogin && app.canWrite ? await loginChoice(auth) : undefined;
  const group = fieldGroup(choice?.fields ?? []);
  const problem = h("p", { class: "problem", role: "alert" });
  const allow = markAsWrite(h("button", { class: "main" }, app.isMember ? "Approve my machine" : "Approve"));
  const reject = app.canWrite && writeButton("Reject", () => request("POST", "/auth/reject", { authId }).then(refresh));
  const approve = async () => {
    if (choice) await choice.approve(group.values());
    else if (isLogin) await register(authId);
    else await request("POST", "/auth/approve", { authId });
    await refresh();
  };
  const controls = h("form", {}, choice && group.element, problem, h("div", { class: "actions" }, allow, reject));
  controls.addEventListener("submit", (event) => {
    event.preventDefault();
    whileBusy(allow, approve).catch((error) => show(problem, errorText(error)));
  });
  const title = isLogin ? `Add ${name || "this machine"} to the tailnet?` : `Allow SSH from ${name} to ${destination}?`;
  const description = "Approve only a request that you started or expect.";
  return card({ title, description, manual: "guides/approvals" }, details, controls);
}

/**
 * Asks a user with a built-in account about their own login or SSH session.
 * @param {App} app
 * @param {Pending} auth
 * @param {HTMLElement} details
 * @param {() => Promise<void>} refresh
 */
function ownCard({ session }, { authId, kind, name, destination, createdAt }, details, refresh) {
  const [isLogin, main] = [kind === "login", { class: "main" }];
  const approve = () => request("POST", `/account/logins/${authId}/approve`).then(refresh);
  const action =
    !isLogin && Date.parse(session.createdAt) < Date.parse(createdAt)
      ? writeButton("Sign in again to approve", signInAgain, main)
      : writeButton(isLogin ? "Approve my machine" : "Approve", approve, main);
  const title = isLogin ? `Add ${name || "this machine"} to the tailnet?` : `Allow SSH from ${name} to ${destination}?`;
  const description = "If someone else sent you this link, close it. Approving would give them access as you.";
  return card({ title, description }, details, h("div", { class: "actions" }, action));
}

/** @param {Pending} auth */
function facts({ os, clientVersion, address, tags, localUser, createdAt, expiration }) {
  return definitions([
    os && ["Operating system", osName(os)],
    clientVersion && ["Client version", shortVersion(clientVersion)],
    address && ["Source address", address],
    tags.length > 0 && ["Requested tags", badges(tags.map((tag) => tagBadge(tag)))],
    localUser && ["SSH user", localUser],
    ["Requested", relativeTime(createdAt)],
    ["Expires", relativeTime(expiration)],
  ]);
}

/** @param {AuthStatus} decided */
function outcome({ auth, status, node, superseded }) {
  const noun = auth.kind === "login" ? "Login" : "SSH session";
  const name = auth.name || "The machine";
  if (superseded)
    return callout(
      "info",
      "This link was superseded",
      `${name} has joined or started a newer login. If it is still waiting, open its newest link.`,
    );
  if (status === "rejected")
    return callout("info", `${noun} rejected`, `${name} did not get access. It can send a new request.`);
  if (!node) return callout("good", `${noun} approved`, "You can close this page.");
  return [
    node.noAccess || node.awaitsApproval
      ? callout("warn", "This machine has no access", node.noAccess?.message ?? "It needs device approval.")
      : callout("good", "Login approved", joinedText(node)),
    node.availableRoutes.some((route) => !node.approvedRoutes.includes(route)) &&
      callout(
        "info",
        "Routes need approval",
        "This machine advertises routes, which an admin can approve on its page.",
      ),
    h("div", { class: "actions" }, linkButton("View the machine", `#/machines/${node.id}`, { class: "main" })),
  ];
}

function unknownLogin() {
  return callout(
    "warn",
    "This link is no longer valid",
    "If the machine is not connected, log in again on it to get a new link.",
  );
}

/** @param {App} app */
function noPermission(app) {
  if (app.session.isOutage) return callout("info", "", "An outage session cannot view pending logins.");
  return callout(
    "info",
    "Only admins can approve this request",
    isHosted() ? "For an admin's sign-in link, a cluster operator can run " : "To sign in as an admin, run ",
    h("code", {}, consoleCommand()),
    ".",
  );
}
