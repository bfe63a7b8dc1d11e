// The list of auth keys.

import { get, request } from "../../core/api.js";
import { query, setQuery, sortInQuery } from "../../core/url.js";
import { badges, statusDot, tagBadge } from "../../ui/badges.js";
import { linkButton } from "../../ui/buttons.js";
import { searchBox, select } from "../../ui/controls.js";
import { copyable } from "../../ui/copy.js";
import { reveal } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { date, errorText, number, relativeTime } from "../../ui/format.js";
import { emptyState, help, section, toolbar } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, dataTable, pager } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { follow } from "../../core/follow.js";
import { loginServer, upCommand } from "../add/command.js";
import { authKeyHint, isLockEnabled } from "../lock/signing.js";
import { createAuthKey } from "./authkey.js";
import { confirmedItem, createButton, identifier } from "./shared.js";

/** @typedef {import("../../types").App} App */
/** @typedef {import("./types").AuthKeyDetails} Key */
/** @typedef {{ keys: Key[], total: number, offset: number }} KeyPage */
/** @typedef {import("./shared.js").Reload} Reload */

const PAGE_SIZE = 25;
/** Each reload scans all keys on the server. */
const RELOAD_INTERVAL = 5000;

const FILTERS = ["q", "status", "userId"];

const STATUSES = [
  { value: "", label: "All keys" },
  { value: "active", label: "Active" },
  { value: "inactive", label: "Inactive" },
];

const INACTIVE = { used: "Used", expired: "Expired", revoked: "Revoked" };

/** @type {import("../../ui/types").Column<Key>[]} */
const COLUMNS = [
  {
    header: "Auth key",
    sort: "description",
    cell: (key) => cell(key.description || `Auth key ${key.id}`, identifier(key.key)),
  },
  {
    header: "Owner",
    sort: "owner",
    cell: (key) => (key.aclTags.length ? badges(key.aclTags.map((tag) => tagBadge(tag))) : key.user?.name),
  },
  { header: "Type", cell: typeCell },
  { header: "Uses", sort: "uses", class: "nowrap", cell: usesCell },
  { header: "Created", sort: "created", class: "nowrap", cell: (key) => date(key.createdAt) },
  { header: "Status", sort: "status", class: "nowrap", cell: statusCell },
];

const order = () => sortInQuery(COLUMNS, { key: "created", descending: true });

/** @param {App} app */
export async function authKeys(app) {
  if (!STATUSES.some(({ value }) => value === query().get("status"))) setQuery({ status: null });
  const pages = h("div");
  let offset = 0;
  /** @type {(start: number, filter?: Record<string, string>) => Promise<void>} */
  const navigate = (start, filter = {}) => {
    offset = start;
    setQuery(filter);
    return reload().catch((error) => notify(errorText(error), true));
  };
  const list = dataTable({
    label: "Auth keys",
    columns: [...COLUMNS, { header: "", cell: (key) => keyMenu(app, key, reload) }],
    key: (key) => key.id,
    empty: noKeys,
    sort: order(),
    onSort: ({ key, descending }) => navigate(0, { sort: key, descending: descending ? "true" : "" }),
  });
  /** @param {KeyPage} page */
  const render = (page) => {
    list.setRows(page.keys);
    show(pages, pager({ ...page, limit: PAGE_SIZE, onPage: navigate }));
  };
  /** @type {Reload} */
  const reload = follow(app, () => loadPage(offset), render, RELOAD_INTERVAL);
  await reload();
  return section(
    heading(app, () => navigate(0)),
    filters((filter) => navigate(0, filter)),
    list.element,
    pages,
  );
}

/**
 * Loads a page, or the first page if the list has become shorter than the offset.
 * @param {number} offset
 * @returns {Promise<KeyPage>}
 */
async function loadPage(offset) {
  const filter = new URLSearchParams(FILTERS.map((name) => [name, query().get(name) ?? ""]));
  const { key, descending } = order();
  const page = await get(
    `/preauthkey/search?${filter}&sort=${key}&descending=${descending}&limit=${PAGE_SIZE}&offset=${offset}`,
  );
  return offset > 0 && offset >= page.total ? loadPage(0) : { ...page, offset };
}

/**
 * @param {App} app
 * @param {Reload} reload
 */
function heading(app, reload) {
  const create = async () => {
    const [server, isLocked] = await Promise.all([loginServer(), isLockEnabled()]);
    const created = await createAuthKey(app);
    if (!created) return;
    const usage = [
      help("To add a machine with this key, run this command on it.", "guides/adding-nodes"),
      copyable(upCommand(server, {}, created.key)),
      isLocked && authKeyHint(created.key),
    ];
    await Promise.all([reveal("Your new auth key", created.key, usage), reload()]);
  };
  return {
    title: "Auth keys",
    description: app.isMember
      ? "Anyone with one of these keys can add a machine as you."
      : "Add machines without an interactive login.",
    manual: "guides/adding-nodes#use-an-auth-key",
    actions: (app.canWrite || app.isMember) && createButton("Create an auth key", create),
  };
}

/** @param {(filter: Record<string, string>) => unknown} onChange */
function filters(onChange) {
  return toolbar(
    searchBox({
      label: "Search auth keys",
      placeholder: "Search by description, owner or key",
      value: query().get("q") ?? "",
      // The secret of a pasted key must not end up in a URL.
      onSearch: (text) => onChange({ q: text.replace(/(hskey-[a-z]+-\S{12})\S+/g, "$1") }),
    }),
    select("Filter by status", STATUSES, query().get("status") ?? "", (status) => onChange({ status })),
    query().has("userId") &&
      linkButton(`User: ${query().get("user") ?? query().get("userId")}`, "#/keys", {
        icon: "x",
        title: "Show all keys",
      }),
  );
}

function noKeys() {
  if (FILTERS.some((name) => query().get(name))) return emptyState({ icon: "search", title: "No auth keys match" });
  return emptyState({
    icon: "key",
    title: "No auth keys yet",
    text: "Auth keys suit servers, containers and scripts.",
  });
}

/** @param {Key} key */
function statusCell({ status, expiration, aclTags }) {
  if (status === "suspended")
    return cell(statusDot("warn", "Suspended"), aclTags.length ? "Tag removed from the policy" : "User has no access");
  if (status !== "active") return statusDot("", INACTIVE[status]);
  return cell(statusDot("good", "Active"), expiration ? ["Expires ", relativeTime(expiration)] : "Never expires");
}

/** @param {Key} key */
function typeCell({ reusable, ephemeral, preapproved, replaces }) {
  const options = [
    ephemeral && "Ephemeral",
    preapproved && "Pre-approved",
    replaces && `Replaces machine ${replaces}`,
  ].filter(Boolean);
  return cell(reusable ? "Reusable" : "Single-use", options.join(", "));
}

/** @param {Key} key */
function usesCell({ uses, nodes }) {
  if (uses !== null) return number(uses);
  const title = "This key was imported or is older than version 0.3.0, so only its current machines are known.";
  return h("span", { class: "soft", title }, nodes ? `At least ${number(nodes)}` : "Unknown");
}

/**
 * @param {App} app
 * @param {Key} key
 * @param {Reload} reload
 */
function keyMenu(app, { id, description, status }, reload) {
  const name = description ? `auth key ${id} (${description})` : `auth key ${id}`;
  const text = "The key can no longer add machines. Machines that joined with it are not affected.";
  const canExpire = (app.canWrite || app.isMember) && ["active", "suspended"].includes(status);
  return menu(`Actions for ${name}`, [
    canExpire &&
      confirmedItem({ verb: "Expire", name, text }, () => request("POST", "/preauthkey/expire", { id }), reload),
    app.canWrite &&
      confirmedItem({ verb: "Delete", name, text }, () => request("DELETE", `/preauthkey?id=${id}`), reload),
  ]);
}
