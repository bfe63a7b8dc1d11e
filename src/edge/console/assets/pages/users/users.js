// The list of users. The server searches and pages it, and the filters are kept in the URL.

import { get } from "../../core/api.js";
import { query, setQuery, sortInQuery } from "../../core/url.js";
import { linkButton, writeButton } from "../../ui/buttons.js";
import { searchBox, select } from "../../ui/controls.js";
import { h, show } from "../../ui/dom.js";
import { count, errorText } from "../../ui/format.js";
import { emptyState, pageHeader, toolbar } from "../../ui/layout.js";
import { dataTable, pager } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { follow } from "../../core/follow.js";
import { inviteMany } from "./bulk-invite.js";
import { emailLog } from "./emails.js";
import { personPage } from "./person.js";
import { ROLES, createUser } from "./actions.js";
import { columns } from "./columns.js";
import { inviteUser, openInvites } from "./invites.js";
import { manageScim } from "./scim.js";

const PAGE_SIZE = 50;
const FILTERS = ["q", "id", "role", "status"];

/** The minimum time between reloads, because machines in a large tailnet change constantly. */
const RELOAD_INTERVAL = 3000;

const STATUSES = [
  { value: "", label: "Any status" },
  { value: "active", label: "Enabled" },
  { value: "disabled", label: "Disabled" },
];

const activeFilters = () => [...query()].filter(([name, value]) => FILTERS.includes(name) && value);

/** @type {import("../../types").Page} */
export default async function usersPage(app) {
  if (app.path[0]) return personPage(app, app.path[0]);
  const [summary, footer] = [h("span", { class: "soft push", role: "status" }), h("div")];
  const shown = columns(app, () => reload());
  const order = () => sortInQuery(shown, { key: "name", descending: false });
  const load = () => fetchPage(Math.max(1, parseInt(query().get("page") ?? "") || 1), order());
  /** @type {() => Promise<void>} */
  const reload = follow(app, load, render, RELOAD_INTERVAL);
  const list = dataTable({
    label: "Users",
    columns: shown,
    key: ({ user }) => user.id,
    empty,
    sort: order(),
    onSort: ({ key, descending }) => navigate({ sort: key, descending: descending ? "true" : null }),
  });
  /** @param {import("./types").UserPage} page */
  function render({ users, total, offset }) {
    list.setRows(users);
    show(summary, count(total, "user"));
    const onPage = (/** @type {number} */ start) => navigate({ page: start ? String(start / PAGE_SIZE + 1) : null });
    show(footer, pager({ offset, limit: PAGE_SIZE, total, onPage }), query().has("id") && total > 0 && showAll());
  }
  /** @param {Record<string, string | null>} changed */
  function navigate(changed) {
    // Typing is debounced, so another page may be open by now.
    if (!footer.isConnected) return;
    setQuery({ page: null, id: null, ...changed });
    reload().catch((error) => notify(errorText(error), true));
  }
  await reload();
  const header = pageHeader({
    title: "Users",
    description: "Users own the machines that have no tags. Their role determines what they can manage.",
    manual: "guides/accounts#roles",
    actions: app.canWrite && [
      writeButton("SCIM", manageScim),
      writeButton("Create a user", () => createUser().then(reload)),
      writeButton("Invite many", () => inviteMany().then(reload)),
      writeButton("Invite a user", () => inviteUser().then(reload), { class: "main", icon: "plus" }),
    ],
  });
  return h(
    "div",
    {},
    header,
    toolbar(filters(navigate), summary),
    list.element,
    footer,
    app.session.role === "admin" && (await Promise.all([openInvites(app), emailLog(app)])),
  );
}

/**
 * Loads a page of users, or the last page if there are fewer.
 * @param {number} page
 * @param {import("../../ui/types").Sort} sort
 * @returns {Promise<import("./types").UserPage>}
 */
async function fetchPage(page, sort) {
  const offset = (page - 1) * PAGE_SIZE;
  const filter = String(new URLSearchParams(activeFilters()));
  const order = `sort=${sort.key}&descending=${sort.descending}`;
  const { users, total } = await get(`/user/search?limit=${PAGE_SIZE}&offset=${offset}&${order}&${filter}`);
  const last = Math.max(1, Math.ceil(total / PAGE_SIZE));
  return page > last ? fetchPage(last, sort) : { users, total, offset, filter };
}

/** @param {(changed: Record<string, string>) => void} navigate */
function filters(navigate) {
  const current = (/** @type {string} */ name) => query().get(name) ?? "";
  return [
    searchBox({
      label: "Search users",
      placeholder: "Search by name, email or group",
      value: current("q"),
      onSearch: (q) => navigate({ q }),
    }),
    select("Role", [{ value: "", label: "Any role" }, ...ROLES], current("role"), (role) => navigate({ role })),
    select("Status", STATUSES, current("status"), (status) => navigate({ status })),
  ];
}

const showAll = () => linkButton("Show all users", "#/users");

function empty() {
  if (query().has("id")) return emptyState({ icon: "user", title: "This user does not exist", actions: showAll() });
  if (activeFilters().length) return emptyState({ icon: "search", title: "No matching users", actions: showAll() });
  return emptyState({
    icon: "users",
    title: "No users yet",
    text: "Invite a user, or connect an identity provider to create users at their first login.",
    manual: "guides/oidc",
  });
}
