// Tables. Narrow windows show rows as cards, so screen readers need explicit roles to recognize a table.

import { button } from "./buttons.js";
import { h, show } from "./dom.js";
import { number } from "./format.js";
import { icon } from "./icons.js";
import { RowSelection } from "./selection.js";

/** @typedef {import("../types").Children} Children */
/** @typedef {Omit<import("./types").Column<unknown>, "cell">} Header */

/**
 * Renders a table with all of its rows.
 * @param {string[]} headers An empty header marks the column of row actions.
 * @param {Children[][]} rows
 * @param {string | Node} empty Shown if there are no rows.
 */
export function table(headers, rows, empty) {
  if (!rows.length) return placeholder(empty);
  const head = headers.map((header) => headerCell({ header }));
  const body = rows.map((row) => tableRow(row.map((content, n) => bodyCell({ header: headers[n] ?? "" }, content))));
  return frame(headers.filter(Boolean).join(", "), head, h("tbody", { role: "rowgroup" }, body));
}

/**
 * Renders a table that shows one page of its rows at a time.
 * @param {string[]} headers
 * @param {Children[][]} rows
 * @param {string | Node} empty
 * @param {number} [limit]
 * @param {boolean} [isSortable] Whether a click on a header sorts by that column's text or time.
 */
export function pagedTable(headers, rows, empty, limit = 25, isSortable = false) {
  if (!rows.length) return placeholder(empty);
  const all = rows.map((row) => tableRow(row.map((content, n) => bodyCell({ header: headers[n] ?? "" }, content))));
  const [body, pages] = [h("tbody", { role: "rowgroup" }), h("div")];
  /** @param {number} offset */
  const onPage = (offset) => {
    show(body, all.slice(offset, offset + limit));
    keepFocus(pages, () => show(pages, pager({ offset, limit, total: all.length, onPage })));
  };
  /** @param {import("./types").Sort} sort */
  const onSort = ({ key, descending }) => {
    const value = (/** @type {HTMLElement} */ row) => sortText(row.children[headers.indexOf(key)]);
    all.sort((a, b) => (descending ? -1 : 1) * COLLATOR.compare(value(a), value(b)));
    onPage(0);
  };
  onPage(0);
  const head = sortableHeaders({
    columns: headers.map((header) => ({ header, sort: header })),
    onSort: isSortable ? onSort : undefined,
  });
  return h("div", {}, frame(headers.filter(Boolean).join(", "), head, body), pages);
}

/** @type {(headers: string[], rows: Children[][], empty: string | Node) => HTMLElement} */
export const sortableTable = (headers, rows, empty) => pagedTable(headers, rows, empty, undefined, true);

const COLLATOR = new Intl.Collator("en", { numeric: true });

/** @param {Element | undefined} content */
function sortText(content) {
  const time = content?.querySelector("time");
  return time ? String(Date.parse(time.dateTime)) : (content?.textContent ?? "");
}

/**
 * Creates a table whose rows can be replaced, sorted and selected.
 * @template T
 * @param {import("./types").TableOptions<T>} options
 */
export function dataTable(options) {
  const selection = options.bulk && new RowSelection(options);
  const body = h("tbody", { role: "rowgroup" });
  const grid = frame(options.label, [selection && checkboxCell(selection.selectAll), sortableHeaders(options)], body);
  const empty = h("div");
  const element = h("div", { class: `data-table ${options.class ?? ""}` }, grid, empty, selection?.bar);
  /** @param {T[]} rows */
  const render = (rows) => {
    const boxes = selection?.setRows(rows).map(checkboxCell);
    /** @param {T} row */
    const cells = (row) => options.columns.map((column) => bodyCell(column, column.cell(row)));
    show(
      body,
      rows.map((row, n) => tableRow([boxes?.[n], cells(row)], options.key(row))),
    );
    grid.hidden = !rows.length;
    show(empty, !rows.length && placeholder(options.empty()));
  };
  return {
    element,
    setRows: (/** @type {T[]} */ rows) => keepFocus(element, () => render(rows)),
    selected: () => selection?.selected() ?? [],
    clearSelection: () => selection?.setAll(false),
  };
}

/**
 * Renders the content of a cell on two lines.
 * @param {Children} primary
 * @param {Children} [secondary]
 */
export function cell(primary, secondary) {
  return h("div", { class: "cell" }, h("div", {}, primary), secondary && h("small", {}, secondary));
}

/**
 * Renders the position in a list, with buttons for the adjacent pages. Returns null if there is only one page.
 * @param {{ offset: number, limit: number, total: number, onPage: (offset: number) => unknown }} options
 */
export function pager({ offset, limit, total, onPage }) {
  if (offset === 0 && total <= limit) return null;
  const end = Math.min(offset + limit, total);
  return h(
    "div",
    { class: "pager" },
    h("span", { role: "status" }, `${number(Math.min(offset + 1, total))}–${number(end)} of ${number(total)}`),
    button("Previous", () => onPage(Math.max(0, offset - limit)), { icon: "chevron-left", disabled: offset === 0 }),
    button(["Next", icon("chevron-right")], () => onPage(end), { disabled: end >= total }),
  );
}

/**
 * @param {string} label
 * @param {Children} head
 * @param {HTMLElement} body
 */
function frame(label, head, body) {
  const element = h("table", { role: "table" }, h("thead", { role: "rowgroup" }, tableRow(head)), body);
  return h("div", { class: "scroll", tabindex: "0", role: "group", "aria-label": label }, element);
}

/** @param {Children} content */
const placeholder = (content) => h("div", { class: typeof content === "string" && "empty" }, content);

/** @type {(cells: Children, key?: string) => HTMLElement} */
const tableRow = (cells, key) => h("tr", { role: "row", "data-key": key }, cells);

/** @param {HTMLElement} box */
const checkboxCell = (box) => h("td", { role: "cell", class: "row-select" }, h("label", {}, box));

/** @param {Header} column */
function classes(column) {
  return (
    [column.class, column.hideOnPhone && "hide-on-phone", !column.header && "row-actions"].filter(Boolean).join(" ") ||
    null
  );
}

/** @param {Header} column */
function headerCell(column) {
  const text = column.header || h("span", { class: "sr-only" }, "Actions");
  return h("th", { scope: "col", role: "columnheader", class: classes(column) }, text);
}

/**
 * @param {Header} column
 * @param {Children} content
 */
function bodyCell(column, content) {
  return h("td", { role: "cell", class: classes(column), "data-head": column.header || null }, content);
}

/** @param {{ columns: Header[] } & Pick<import("./types").TableOptions<unknown>, "sort" | "onSort">} options */
function sortableHeaders({ columns, sort, onSort }) {
  return columns.map((column) => {
    const header = headerCell(column);
    const key = column.sort;
    if (!key || !onSort) return header;
    if (sort?.key === key) header.ariaSort = sort.descending ? "descending" : "ascending";
    const toggle = () => {
      const descending = header.ariaSort === "ascending";
      header.parentElement?.querySelector("[aria-sort]")?.removeAttribute("aria-sort");
      header.ariaSort = descending ? "descending" : "ascending";
      return onSort({ key, descending });
    };
    show(header, button([column.header, icon("sort"), icon("arrow-up")], toggle));
    return header;
  });
}

/**
 * Moves the focus to the equivalent control if `render` replaces the focused one.
 * @param {HTMLElement} container
 * @param {() => void} render
 */
export function keepFocus(container, render) {
  /** @param {Element} control */
  const identify = (control) => `${control.closest("tr")?.dataset.key} ${control.ariaLabel ?? control.textContent}`;
  const focused = container.querySelector(":focus");
  render();
  if (!focused || focused.isConnected) return;
  const successor = [...container.querySelectorAll(focused.tagName)].find(
    (other) => identify(other) === identify(focused),
  );
  if (successor instanceof HTMLElement) successor.focus({ preventScroll: true });
}
