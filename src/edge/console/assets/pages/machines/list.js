// One page of the machine list. The server filters, sorts and pages it.

import { setQuery } from "../../core/url.js";
import { linkButton } from "../../ui/buttons.js";
import { select } from "../../ui/controls.js";
import { h } from "../../ui/dom.js";
import { count, number } from "../../ui/format.js";
import { emptyState } from "../../ui/layout.js";
import { dataTable, pager } from "../../ui/table.js";
import { bulkButtons } from "./bulk.js";
import { columns } from "./columns.js";
import { follow, loader, region } from "./live.js";
import { searchMachines } from "./requests.js";
import { PAGE_SIZES, lastList, readView } from "./view.js";

/** @typedef {import("./types").Machine} Machine */
/** @typedef {import("./types").MachineList & { view: import("./view.js").View }} Result */

const RELOAD_INTERVAL = 2000;
/** Unchanged rows are redrawn this often, to advance their relative times. */
const CLOCK_INTERVAL = 60000;
/** The minimum height of a row, in pixels. */
const ROW_HEIGHT = 56;
/** The time that the browser gets to display a frame. */
const FRAME = 16;

/** @param {import("../../core/api.js").ChangeEvent} change */
export const affectsList = ({ kinds }) => kinds.some((kind) => ["node", "policy", "user", "settings"].includes(kind));

export class MachineTable {
  view = readView();
  /** @type {Result | undefined} */
  #shown;
  /** Whether the last reload kept the rows in place, so that the list needs another one. */
  #isHeld = false;

  /** @param {import("../../types").App} app */
  constructor(app) {
    this.data = loader(
      app,
      () => this.#fetch(),
      (result) => this.#render(result),
    );
    this.table = this.#createTable({ app, refresh: this.data.refresh });
    this.status = region(totals);
    this.status.element.role = "status";
    this.footer = region((/** @type {{ offset: number, limit: number, total: number }} */ position) =>
      this.#pager(position),
    );
    this.element = h("div", {}, this.data.problem, this.status.element, this.table.element, this.footer.element);
    const reloadSoon = follow(app, RELOAD_INTERVAL, affectsList, this.data.refresh);
    const timer = setInterval(() => {
      if (!this.#isHeld || this.#isInUse()) return;
      this.#isHeld = false;
      reloadSoon();
    }, RELOAD_INTERVAL);
    const clock = setInterval(() => document.hidden || this.table.setRows(this.#shown?.machines ?? []), CLOCK_INTERVAL);
    app.onLeave(() => [timer, clock].forEach(clearInterval));
    lastList.href = location.hash;
  }

  /**
   * Changes URL parameters and loads the result. Returns to the first page unless another one is given.
   * @param {import("../../core/url.js").Parameters} changes
   * @returns {Promise<void>}
   */
  navigate(changes) {
    setQuery({ page: null, ...changes });
    this.view = readView();
    lastList.href = location.hash;
    return this.data.refresh();
  }

  /** @returns {boolean} */
  #isInUse() {
    return this.table.selected().length > 0 || document.querySelector("[role=menu]") !== null;
  }

  /**
   * While the user works with some rows, updates them in place. Otherwise new machines could push them off the page.
   * @returns {Promise<Result>}
   */
  async #fetch() {
    const { view } = this;
    const held = () =>
      this.#shown?.view === view && this.#shown.machines.length && this.#isInUse() ? this.#shown : null;
    const page = held() ?? { ...(await searchMachines({ ...view.filters, ...view.paging })), view };
    // The user may have selected a row during the request.
    const kept = held() ?? page;
    this.#isHeld = kept === this.#shown;
    return this.#isHeld ? reloadRows(kept) : page;
  }

  /**
   * @param {Result} result
   * @returns {Promise<void>}
   */
  async #render(result) {
    const { machines, total, unfiltered, view } = result;
    const { offset, limit } = view.paging;
    if (view !== this.view) return;
    if (offset > 0 && offset >= total) return this.navigate({ page: total > limit && Math.ceil(total / limit) });
    const isUnchanged = machines.length > 0 && JSON.stringify(machines) === JSON.stringify(this.#shown?.machines);
    const isNewView = view !== this.#shown?.view;
    this.#shown = result;
    if (!isUnchanged) this.table.setRows(machines);
    if (!isUnchanged && isNewView && scrollY === 0) paintVisibleRowsFirst(this.table.element);
    this.status.update({ total, unfiltered, isFiltered: Object.values(view.filters).some(Boolean) });
    this.footer.update({ offset, limit, total });
  }

  /**
   * @param {import("./types").Context} context
   * @returns {ReturnType<typeof dataTable<Machine>>}
   */
  #createTable(context) {
    const canSelect = context.app.canChangeNetwork || context.app.isMember;
    return dataTable({
      label: "Machines",
      class: "machines-table",
      columns: columns(context),
      key: (machine) => machine.id,
      name: (machine) => machine.givenName,
      empty: () => (this.#shown?.unfiltered ? noMatches() : noMachines()),
      bulk: canSelect ? (selected) => bulkButtons(context, selected, () => this.table.clearSelection()) : undefined,
      sort: { key: this.view.paging.sort, descending: this.view.paging.descending },
      onSort: ({ key, descending }) => this.navigate({ sort: key, desc: descending }),
    });
  }

  /**
   * @param {{ offset: number, limit: number, total: number }} position
   * @returns {HTMLElement | null}
   */
  #pager(position) {
    if (position.total <= Math.min(...PAGE_SIZES)) return null;
    const sizes = PAGE_SIZES.map((size) => ({ value: String(size), label: `${size} per page` }));
    /** @param {number} offset */
    const onPage = async (offset) => {
      await this.navigate({ page: offset > 0 && offset / position.limit + 1 });
      scrollTo(0, 0);
    };
    const pageSize = select("Page size", sizes, String(position.limit), (limit) => this.navigate({ limit }));
    return h("div", { class: "machines-footer" }, pageSize, pager({ ...position, onPage }));
  }
}

/**
 * Leaves the rows below the window out of the next frame. Laying out a whole page takes longer than loading it.
 * @param {HTMLElement} table
 */
function paintVisibleRowsFirst(table) {
  const below = [...table.querySelectorAll("tbody tr")].slice(Math.ceil(innerHeight / ROW_HEIGHT));
  const setHidden = (/** @type {boolean} */ isHidden) =>
    below.forEach((row) => row.toggleAttribute("hidden", isHidden));
  setHidden(true);
  requestAnimationFrame(() => setTimeout(() => setHidden(false), FRAME));
}

/**
 * Returns the same rows in the same order with current data, except for deleted machines.
 * @param {Result} shown
 */
async function reloadRows(shown) {
  const ids = shown.machines.map(({ id }) => id);
  const { machines, unfiltered } = await searchMachines({ ids: ids.join(","), limit: ids.length });
  machines.sort((a, b) => ids.indexOf(a.id) - ids.indexOf(b.id));
  return { ...shown, machines, unfiltered, total: shown.total - ids.length + machines.length };
}

/** @param {{ total: number, unfiltered: number, isFiltered: boolean }} counts */
function totals({ total, unfiltered, isFiltered }) {
  const text = `${isFiltered ? `${number(total)} of ` : ""}${count(unfiltered, "machine")}`;
  return h(
    "p",
    { class: "machines-count" },
    h("span", {}, text),
    isFiltered && h("a", { href: "#/machines" }, "Clear filters"),
  );
}

const noMatches = () =>
  emptyState({
    icon: "search",
    title: "No matching machines",
    text: "Try fewer words, or clear the filters.",
    manual: "guides/machines#find-nodes",
  });

const noMachines = () =>
  emptyState({
    icon: "machine",
    title: "No machines yet",
    text: "Machines appear here as soon as they join the tailnet.",
    actions: linkButton("Add your first machine", "#/add"),
  });
