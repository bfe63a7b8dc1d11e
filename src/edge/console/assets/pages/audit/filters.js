// The filters of the audit log, which are kept in the URL.

import { get } from "../../core/api.js";
import { currentTailnet, isHosted } from "../../core/tailnet.js";
import { query } from "../../core/url.js";
import { searchBox, select } from "../../ui/controls.js";
import { debounce, h } from "../../ui/dom.js";
import { filterToolbar } from "../../ui/filters.js";
import { CATEGORIES } from "./categories.js";

const FILTERS = ["q", "by", "action", "resource", "since", "until"];

/** The categories that never appear in a hosted tailnet's log. */
const CLUSTER_CATEGORIES = ["backup", "funnel", "funnel_domain", "invitation", "leader", "replica", "secret"];

/** The time to wait for more typing, in milliseconds. */
const TYPING_DELAY = 300;

export const hasFilters = () => FILTERS.some((name) => query().get(name));

/** Converts the URL's filters to the API's. The URL has local dates, and its range includes the last day. */
export function apiFilters() {
  const filters = Object.fromEntries([...query()].filter(([name, value]) => FILTERS.includes(name) && value));
  const { since, until } = filters;
  if (since) filters.since = midnight(since, 0);
  if (until) filters.until = midnight(until, 1);
  if (since && until && since > until) throw new Error(`The start date ${since} is after the end date ${until}.`);
  return filters;
}

/**
 * Returns the newest matching entries.
 * @param {Record<string, string>} filters
 * @param {number} limit
 * @param {string | null | undefined} before The ID of the last entry on the previous page.
 * @returns {Promise<import("../../types").AuditRecord[]>}
 */
export async function fetchEntries(filters, limit, before) {
  const page = await get(`/audit?${new URLSearchParams({ ...filters, limit: String(limit), before: before ?? "" })}`);
  return page.records;
}

/**
 * Returns the newest matching entries, with only the details that a list shows.
 * @param {Record<string, string>} filters
 * @param {number} limit
 * @param {string | null} [before]
 */
export const fetchSummaries = (filters, limit, before) => fetchEntries({ ...filters, summary: "true" }, limit, before);

/**
 * Returns a listed entry with all of its text and changes.
 * @param {import("../../types").AuditRecord} listed
 */
export async function completeEntry(listed) {
  if (!listed.summary) return listed;
  const [record] = await fetchEntries({}, 1, String(BigInt(listed.id) + 1n));
  if (record?.id !== listed.id) throw new Error(`Entry ${listed.id} is no longer in the audit log. Reload the page.`);
  return record;
}

/**
 * @param {string} day
 * @param {number} daysLater
 */
function midnight(day, daysLater) {
  const time = new Date(`${day}T00:00`);
  if (time.getDate() !== Number(day.slice("YYYY-MM-".length)))
    throw new Error(`"${day}" is not a valid date. Use the format 2027-01-31.`);
  time.setDate(time.getDate() + daysLater);
  return time.toISOString();
}

/**
 * Creates the filter controls. `suggestActors` adds to the actor field's suggestions.
 * @param {(filters: Record<string, string>) => void} onChange
 */
export function filterBar(onChange) {
  const current = (/** @type {string} */ name) => query().get(name) ?? "";
  const input = (/** @type {string} */ name, /** @type {Record<string, string>} */ props) => {
    const control = h("input", { ...props, id: `audit-${name}`, value: current(name) });
    control.addEventListener(
      "input",
      debounce(() => onChange({ [name]: control.value.trim() }), TYPING_DELAY),
    );
    return control;
  };
  const actors = h("datalist", { id: "audit-actors" });
  const element = filterToolbar(
    searchBox({
      label: "Search the audit log",
      placeholder: "Name, address or value",
      value: current("q"),
      delay: TYPING_DELAY,
      onSearch: (q) => onChange({ q }),
    }),
    input("by", { list: actors.id, placeholder: "Any actor", "aria-label": "Actor", autocomplete: "off" }),
    actors,
    select("Category", categories(current("action")), current("action"), (action) => onChange({ action })),
    h(
      "div",
      { class: "audit-dates" },
      input("since", { type: "date", max: "9998-12-31", "aria-label": "Start date" }),
      "to",
      input("until", { type: "date", max: "9998-12-31", "aria-label": "End date" }),
    ),
  );
  element.classList.add("audit-filters");
  /** @param {string[]} names */
  const suggestActors = (names) => {
    const known = new Set([...actors.options].map((option) => option.value));
    for (const value of new Set(names)) if (!known.has(value)) actors.append(h("option", { value }));
  };
  return { element, suggestActors };
}

/** @param {string} selected A category, or any action from the URL, such as `node.delete`. */
function categories(selected) {
  const unused = isHosted() ? CLUSTER_CATEGORIES : currentTailnet() ? [] : ["share", "tailnet"];
  const used = Object.entries(CATEGORIES).filter(([name]) => !unused.includes(name));
  const options = used.map(([name, [label]]) => ({ value: `${name}.`, label }));
  options.unshift({ value: "", label: "All categories" });
  return options.some(({ value }) => value === selected) ? options : [...options, selected];
}
