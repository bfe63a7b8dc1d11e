// The inbox of requests for approval.

import { get } from "../../core/api.js";
import { query, setQuery } from "../../core/url.js";
import { showPending } from "../../shell/sidebar.js";
import { linkButton, writeButton } from "../../ui/buttons.js";
import { select } from "../../ui/controls.js";
import { h, show } from "../../ui/dom.js";
import { number } from "../../ui/format.js";
import { emptyState, pageHeader, tabs, toolbar } from "../../ui/layout.js";
import { dataTable, pager } from "../../ui/table.js";
import { canDecide, decide } from "./decide.js";
import { follow } from "../../core/follow.js";
import { COLUMNS, KINDS, keyOf, subject } from "./items.js";
import { linkPage } from "./link.js";
import { lockedOutSection } from "../lock/lockedout.js";
import { requestsToDecide } from "../account/access.js";

/** @typedef {import("../../types").App} App */
/** @typedef {import("./types").Inbox} Inbox */
/** @typedef {import("./types").InboxItem} InboxItem */

const PAGE_SIZE = 50;

const pending = { machines: 0, people: 0 };
/** @type {(kind: keyof typeof pending, total: number) => void} */
const setPending = (kind, total) => {
  pending[kind] = total;
  showPending(pending.machines + pending.people);
};

/**
 * `#/approve` lists all requests, and `#/approve/ID` shows a single login.
 * @type {import("../../types").Page}
 */
export default async function approve(app) {
  if (app.path[0]) return linkPage(app, app.path[0]);
  if (!Object.hasOwn(KINDS, query().get("kind") ?? "")) setQuery({ kind: null });
  const rejected = query().get("rejected") === "true";
  const [views, pages] = [h("div", { class: "inbox-tabs" }), h("div")];
  /** @type {(changes: Record<string, string | number | null>) => Promise<void>} */
  const navigate = (changes) => {
    setQuery(changes);
    return refresh();
  };
  const filter = kindFilter((kind) => navigate({ kind, offset: null }).catch(() => {}));
  const list = requestTable(app, rejected, () => refresh());
  const unsigned = lockedOutSection(() => refresh());
  const load = async () => {
    const inbox = await loadPage(rejected, query().get("kind") ?? "", requestedOffset());
    return { inbox, lockedOut: await unsigned.load(rejected ? 0 : inbox.lockedOut) };
  };
  /** @param {Awaited<ReturnType<typeof load>>} data */
  const render = ({ inbox, lockedOut }) => {
    show(views, statusTabs(inbox, rejected));
    if (!app.isMember) setPending("machines", inbox.pending + inbox.lockedOut);
    unsigned.update(lockedOut);
    unsigned.element.hidden = !lockedOut.total;
    list.element.hidden = lockedOut.total > 0 && !inbox.pending;
    filter.update(inbox.counts);
    list.setRows(inbox.items);
    show(pages, pager({ ...inbox, limit: PAGE_SIZE, onPage: (offset) => navigate({ offset: offset || null }) }));
  };
  /** @type {() => Promise<void>} */
  const refresh = follow(app, load, render);
  const people = !app.isMember && (await requestsToDecide(app, (total) => setPending("people", total)));
  await refresh();
  const description = app.isMember
    ? "Your machines that need an admin's approval."
    : "People, logins, machines, routes, service hosts and SSH sessions that need a decision.";
  const header = pageHeader({ title: "Approve", description, manual: "guides/approvals" });
  return h(
    "div",
    {},
    header,
    people,
    views,
    !app.isMember && filter.element,
    list.element,
    pages,
    unsigned.element,
    footnote(app, rejected),
  );
}

const requestedOffset = () =>
  Number(
    query()
      .get("offset")
      ?.match(/^\d{1,9}$/)?.[0] ?? 0,
  );

/**
 * Loads a page, or the last page if decisions have made the list shorter than the offset.
 * @param {boolean} rejected
 * @param {string} kind
 * @param {number} offset
 * @returns {Promise<Inbox & { offset: number }>}
 */
async function loadPage(rejected, kind, offset) {
  const inbox = await get(`/inbox?rejected=${rejected}&kind=${kind}&limit=${PAGE_SIZE}&offset=${offset}`);
  if (offset === 0 || offset < inbox.total) return { ...inbox, offset };
  return loadPage(rejected, kind, Math.max(0, Math.ceil(inbox.total / PAGE_SIZE) - 1) * PAGE_SIZE);
}

/**
 * @param {Inbox} inbox
 * @param {boolean} rejected
 */
function statusTabs(inbox, rejected) {
  return tabs("Request status", [
    { label: "Pending", href: "#/approve", current: !rejected, count: inbox.pending + inbox.lockedOut },
    { label: "Rejected", href: "#/approve?rejected=true", current: rejected, count: inbox.rejected },
  ]);
}

/**
 * Creates the filter. Its counts are updated in place, so that a refresh doesn't close the open list.
 * @param {(kind: string) => unknown} onChange
 */
function kindFilter(onChange) {
  const kinds = Object.entries(KINDS).map(([value, { plural }]) => ({ value, label: plural }));
  const options = [{ value: "", label: "All requests" }, ...kinds];
  const element = toolbar(select("Filter by kind", options, query().get("kind") ?? "", onChange));
  /** @param {Record<string, number>} counts */
  const update = (counts) => {
    element.hidden = !query().get("kind") && !Object.values(counts).some(Boolean);
    for (const { value, label } of kinds) {
      element.querySelector(`[value=${value}]`)?.replaceChildren(`${label} (${number(counts[value] ?? 0)})`);
    }
  };
  return { element, update };
}

/**
 * @param {App} app
 * @param {boolean} rejected
 * @param {() => Promise<void>} refresh
 */
function requestTable(app, rejected, refresh) {
  /** @type {(items: InboxItem[], name: string) => import("../../types").Children} */
  const buttons = (items, name) => {
    if (!items.every((item) => canDecide(app, item))) return h("span", { class: "soft nowrap" }, "Needs an admin");
    /** @type {(label: string, decision: import("./types").Decision) => HTMLElement} */
    const choice = (label, decision) =>
      writeButton(label, () => decide(items, decision).finally(refresh), {
        "aria-label": `${label} ${name}`,
        ...(decision === "approve" ? { class: "small", icon: "check" } : { class: "small ghost" }),
      });
    const group = h(
      "div",
      { class: "inbox-actions" },
      !rejected && choice("Reject", "reject"),
      choice("Approve", "approve"),
    );
    // The second half of a double click would decide the request that has moved up into this row.
    group.addEventListener("click", (event) => event.detail > 1 && event.stopPropagation(), { capture: true });
    return group;
  };
  return dataTable({
    label: rejected ? "Rejected requests" : "Pending requests",
    class: "inbox",
    columns: [...COLUMNS, { header: "", cell: (item) => buttons([item], subject(item)) }],
    key: keyOf,
    name: subject,
    bulk: app.canChangeNetwork ? (items) => buttons(items, "selected") : undefined,
    empty: () => noRequests(app, rejected),
  });
}

/**
 * @param {App} app
 * @param {boolean} rejected
 */
function noRequests(app, rejected) {
  if (query().get("kind")) return emptyState({ icon: "filter", title: "No requests of this kind" });
  if (rejected) return emptyState({ icon: "inbox", title: "No rejected requests" });
  return emptyState({
    icon: "inbox",
    title: "No pending approvals",
    text: app.isMember
      ? "To approve a new machine, open the login URL that it shows."
      : "New requests appear here automatically.",
    actions: (app.canWrite || app.isMember) && linkButton("Add a machine", "#/add", { icon: "plus" }),
  });
}

/**
 * @param {App} app
 * @param {boolean} rejected
 */
function footnote(app, rejected) {
  /** @type {(...text: import("../../types").Children[]) => HTMLElement} */
  const note = (...text) => h("p", { class: "help" }, text);
  if (app.isMember) return note("A machine connects automatically when an admin approves it.");
  if (rejected)
    return note("Rejected devices, routes and service hosts stay here, so that they can be approved later.");
  if (app.session.isOutage) return note("An outage session cannot view pending logins or SSH sessions.");
  if (!app.canWrite) return note("Only admins can view pending logins and SSH sessions.");
  return note(
    h("a", { href: "#/settings/devices.approval" }, "Device approval"),
    " makes new machines wait here even after a successful login.",
  );
}
