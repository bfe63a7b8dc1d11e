// The columns of the users table.

import { hasApps } from "../../core/tailnet.js";
import { href } from "../../core/url.js";
import { avatar, badge, badges, statusDot } from "../../ui/badges.js";
import { h } from "../../ui/dom.js";
import { count, date, relativeTime } from "../../ui/format.js";
import { menu } from "../../ui/menu.js";
import { cell } from "../../ui/table.js";
import { ROLES, deleteUser, disableUser, editRole, enableUser, renameUser } from "./actions.js";
import { setGuest } from "./apps.js";
import { editGroups } from "./groups.js";
import { inviteAgain } from "./invites.js";
import { mergeUser, offboardUser, setEndDate } from "./lifecycle.js";

/** @typedef {import("./types").UserSummary} UserSummary */
/** @typedef {import("../../types").App} App */
/** @typedef {import("../../ui/types").MenuItem} MenuItem */

/** The number of groups that fit in a row. */
const MAX_GROUPS = 3;

/**
 * @param {App} app
 * @param {() => Promise<void>} reload
 * @returns {import("../../ui/types").Column<UserSummary>[]}
 */
export function columns(app, reload) {
  return [
    { header: "User", cell: profile, sort: "name" },
    { header: "Role", cell: roleAndGroups, sort: "role" },
    { header: "Status", cell: status, sort: "status" },
    { header: "Machines", cell: machines, sort: "nodes", class: "nowrap" },
    { header: "Joined", cell: joined, sort: "created", class: "nowrap", hideOnPhone: true },
    {
      header: "",
      cell: (row) => menu(`Actions for ${row.user.name}`, [...links(row), ...(app.canWrite ? edits(row, reload) : [])]),
    },
  ];
}

/**
 * Returns the URL of a page, filtered by owner. Names are not unique, so it includes the ID.
 * @param {string} page
 * @param {import("../../types").User} user
 */
export const ownedBy = (page, user) => href(page, { user: user.name, userId: user.id });

/** @param {UserSummary} row */
function profile({ user }) {
  const details = [user.displayName, user.email].filter(Boolean).join(" · ");
  return h(
    "div",
    { class: "user-profile" },
    avatar(user.displayName || user.name),
    cell(h("a", { href: `#/users/${user.id}` }, user.name), details),
  );
}

/** @param {UserSummary["access"]} access */
export const roleLabel = ({ role, guest }) =>
  guest ? "Guest" : (ROLES.find(({ value }) => value === role)?.label ?? role);

/** @param {UserSummary} row */
function roleAndGroups({ access, groups = access.groups }) {
  const list = badges(
    groups.map((group) => badge(h("a", { href: href(`groups/${encodeURIComponent(group)}`) }, group))),
  );
  return h(
    "div",
    {},
    roleLabel(access),
    groups.length > MAX_GROUPS
      ? h("details", {}, h("summary", {}, count(groups.length, "group")), list)
      : groups.length > 0 && h("div", {}, list),
  );
}

/** @param {string | null} lapse */
const providerReason = (lapse) => (lapse ? lapse.charAt(0).toUpperCase() + lapse.slice(1) : "By the identity provider");

/** @type {Record<UserSummary["status"], [import("../../ui/types").Kind, string]>} */
const STATUSES = {
  "needs-approval": ["warn", "Needs approval"],
  disabled: ["bad", "Disabled"],
  "must-log-in": ["warn", "Must log in again"],
  invited: ["", "Invited"],
  "not-signed-up": ["", "Not signed up"],
  active: ["good", "Active"],
};

/** @param {UserSummary} row */
export function status({ status: name, access, endsAt }) {
  // A replica of 0.5.0 doesn't report the status.
  if (!STATUSES[name]) return statusDot("", access.disabled ? "Disabled" : "Enabled");
  const dot = statusDot(...STATUSES[name]);
  if (name === "needs-approval") return dot;
  if (name === "disabled") return cell(dot, access.disabledByAdmin ? "By an admin" : providerReason(access.lapse));
  const refreshed = access.refreshedAt && h("div", {}, "Refreshed ", relativeTime(access.refreshedAt));
  if (name === "must-log-in") return cell(dot, ["Deadline ", relativeTime(access.loginDeadline), refreshed]);
  const confirmed = access.confirmationDeadline && ["Confirmed until ", date(access.confirmationDeadline)];
  return cell(dot, endsAt ? ["Until ", date(endsAt)] : refreshed || confirmed);
}

/** @param {UserSummary} row */
function machines({ user, nodes }) {
  return nodes
    ? h("a", { href: ownedBy("machines", user) }, count(nodes, "machine"))
    : h("span", { class: "soft" }, "None");
}

/** @param {UserSummary} row */
function joined({ user }) {
  return cell(date(user.createdAt), user.provider && "Single sign-on");
}

/**
 * @param {UserSummary} row
 * @returns {MenuItem[]}
 */
function links({ user }) {
  return [
    { label: "View machines", icon: "machine", href: ownedBy("machines", user) },
    { label: "View auth keys", icon: "key", href: ownedBy("keys", user) },
    { label: "View audit log", icon: "log", href: href("audit", { resource: `user:${user.id}` }) },
  ];
}

/**
 * @param {UserSummary} row
 * @param {() => Promise<void>} reload
 * @returns {MenuItem[]}
 */
export function edits({ user, access, hasAccount = false, endsAt }, reload) {
  /** @type {(label: string, icon: import("../../ui/types").IconName, run: () => Promise<unknown>) => MenuItem} */
  const item = (label, icon, run) => ({ label, icon, writes: true, action: () => run().then(reload) });
  return [
    "separator",
    access.hasEditableRole && {
      label: "Edit role",
      icon: "shield",
      writes: true,
      action: () => editRole(user, access.role).then(reload),
    },
    (access.guest || (hasApps() && access.role === "member")) &&
      item(access.guest ? "Make member" : "Make guest", "globe", () => setGuest(user, !access.guest)),
    item("Edit groups", "users", () => editGroups(user)),
    !access.disabled &&
      (hasAccount || !user.provider) &&
      item(hasAccount ? "Reset account" : "Invite", "key", () => inviteAgain(user, hasAccount)),
    item("Set end date", "log", () => setEndDate(user, endsAt)),
    item("Merge", "user", () => mergeUser(user)),
    { label: "Rename", icon: "edit", writes: true, action: () => renameUser(user).then(reload) },
    access.disabled
      ? { label: "Enable", icon: "check-circle", writes: true, action: () => enableUser(user).then(reload) }
      : { label: "Disable", icon: "lock", writes: true, action: () => disableUser(user).then(reload) },
    "separator",
    item("Offboard", "sign-out", () => offboardUser(user)),
    { label: "Delete", icon: "trash", danger: true, writes: true, action: () => deleteUser(user).then(reload) },
  ];
}
