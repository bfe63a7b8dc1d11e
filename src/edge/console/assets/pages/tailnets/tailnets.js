// The Tailnets page: the cluster's tailnets, and their usage.

import { follow } from "../../core/follow.js";
import { DEFAULT_ID, consolePath } from "../../core/tailnet.js";
import { query, setQuery, sortInQuery } from "../../core/url.js";
import { badge } from "../../ui/badges.js";
import { button, writeButton } from "../../ui/buttons.js";
import { searchBox } from "../../ui/controls.js";
import { h, show } from "../../ui/dom.js";
import { breakable, date, number } from "../../ui/format.js";
import { emptyState, pageHeader, toolbar } from "../../ui/layout.js";
import { cell, dataTable, keepFocus, pager } from "../../ui/table.js";
import { createTailnet, tailnetMenu } from "./actions.js";
import { machineUsage, storageUsage } from "./quotas.js";
import { loadTailnets } from "./switcher.js";
import { showUsage } from "./usage.js";

/** @typedef {import("./types").TailnetSummary} Tailnet */

const PAGE_SIZE = 50;
const RELOAD_INTERVAL = 2000;

/** @type {Record<string, (a: Tailnet, b: Tailnet) => number>} */
const ORDERS = {
  // The server lists the default tailnet first, and the others by name.
  name: () => 0,
  machines: (a, b) => a.nodes - b.nodes,
  online: (a, b) => a.nodesOnline - b.nodesOnline,
  storage: (a, b) => (a.storedBytes ?? 0) - (b.storedBytes ?? 0),
  users: (a, b) => a.users - b.users,
  created: (a, b) => Date.parse(a.createdAt ?? "1970") - Date.parse(b.createdAt ?? "1970"),
};

/** @type {import("../../types").Page} */
export default async function tailnetsPage(app) {
  /** @type {Tailnet[]} */
  let all = [];
  let offset = 0;
  const columns = columnsFor(app, () => refresh());
  const order = () => sortInQuery(columns, { key: "name", descending: false });
  /** @param {import("../../core/url.js").Parameters} changes */
  const change = (changes) => {
    setQuery(changes);
    render(0);
  };
  const list = dataTable({
    label: "Tailnets",
    columns,
    key: (tailnet) => tailnet.id,
    empty: () => emptyState({ icon: "search", title: "No matching tailnets" }),
    sort: order(),
    onSort: ({ key, descending }) => change({ sort: key, descending }),
  });
  const pages = h("div");
  /** @param {number} start */
  const render = (start) => {
    const [text, { key, descending }] = [query().get("q")?.toLowerCase() ?? "", order()];
    const rows = all.filter(({ id, name, domain }) => id === text || `${name} ${domain}`.includes(text));
    rows.sort(ORDERS[key]);
    if (descending) rows.reverse();
    offset = start < rows.length ? start : Math.max(0, Math.ceil(rows.length / PAGE_SIZE) - 1) * PAGE_SIZE;
    list.setRows(rows.slice(offset, offset + PAGE_SIZE));
    keepFocus(pages, () => show(pages, pager({ offset, limit: PAGE_SIZE, total: rows.length, onPage: render })));
  };
  /** @param {Tailnet[]} tailnets */
  const update = (tailnets) => {
    all = tailnets;
    render(offset);
  };
  /** @type {() => Promise<void>} */
  const refresh = follow(app, loadTailnets, update, RELOAD_INTERVAL);
  await refresh();
  const header = pageHeader({
    title: "Tailnets",
    description: "Separate networks on this cluster. Admins of the default tailnet can manage all of them.",
    manual: "guides/tailnets",
    actions: [
      button("Usage", () => showUsage()),
      app.canWrite && writeButton("Create a tailnet", createTailnet, { class: "main", icon: "plus" }),
    ],
  });
  const search = searchBox({ label: "Search tailnets", value: query().get("q") ?? "", onSearch: (q) => change({ q }) });
  return h("div", {}, header, toolbar(search), list.element, pages);
}

/**
 * @param {import("../../types").App} app
 * @param {() => Promise<void>} refresh
 * @returns {import("../../ui/types").Column<Tailnet>[]}
 */
function columnsFor({ canWrite, session }, refresh) {
  const none = () => h("span", { class: "soft" }, "No quota");
  return [
    { header: "Tailnet", sort: "name", cell: (tailnet) => nameCell(tailnet, session.role === "admin") },
    {
      header: "Machines",
      sort: "machines",
      cell: ({ nodes, quotas }) =>
        typeof quotas?.nodes === "number" ? machineUsage(nodes, quotas.nodes) : number(nodes),
    },
    {
      header: "Storage",
      sort: "storage",
      cell: ({ storedBytes, quotas }) =>
        typeof quotas?.storageMib === "number" ? storageUsage(storedBytes ?? 0, quotas.storageMib) : none(),
    },
    { header: "Online", sort: "online", cell: ({ nodesOnline }) => number(nodesOnline) },
    { header: "Users", sort: "users", cell: ({ users }) => number(users) },
    { header: "Created", sort: "created", hideOnPhone: true, cell: ({ createdAt }) => createdAt && date(createdAt) },
    { header: "", cell: (tailnet) => canWrite && tailnet.id !== DEFAULT_ID && tailnetMenu(tailnet, refresh) },
  ];
}

/**
 * @param {Tailnet} tailnet
 * @param {boolean} canOpen
 */
function nameCell({ id, name, domain, isSuspended }, canOpen) {
  const label = canOpen ? h("a", { href: `${consolePath(id)}#/` }, name) : name;
  return cell([label, isSuspended && [" ", badge("Suspended", "warn")]], breakable(domain));
}
