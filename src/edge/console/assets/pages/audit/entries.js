// Loads the audit log one page at a time.

import { onResync } from "../../core/api.js";
import { query, setQuery } from "../../core/url.js";
import { button } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { errorText } from "../../ui/format.js";
import { callout, emptyState } from "../../ui/layout.js";
import { apiFilters, fetchSummaries, filterBar, hasFilters } from "./filters.js";
import { wordingOf } from "./sentence.js";
import { timeline } from "./timeline.js";

const PAGE_SIZE = 50;

/**
 * Returns the filters and the entries, and a function that reloads them.
 * @param {import("../../types").App} app
 */
export async function entries(app) {
  const results = h("div", { class: "audit-results", tabindex: "-1" });
  /** @type {string[]} The cursors of the pages that led to this one. */
  const trail = [];
  let latest = 0;
  const filters = filterBar((changed) => {
    // Typing is debounced, so another page may be open by now.
    if (!results.isConnected) return;
    trail.length = 0;
    setQuery({ ...changed, before: null });
    void reload();
  });
  const turnTo = async (/** @type {string} */ before) => {
    setQuery({ before });
    await reload();
    results.focus({ preventScroll: true });
    scrollTo(0, 0);
  };
  const reload = async () => {
    const sequence = ++latest;
    try {
      const { records, next } = await fetchPage();
      if (sequence !== latest) return;
      filters.suggestActors(records.map((record) => wordingOf(record).actorFilter));
      const list = records.length ? timeline(records, query().get("resource")) : noEntries();
      show(results, filterSummary(), list, paging(next, trail, turnTo));
    } catch (error) {
      if (sequence !== latest) return;
      show(results, filterSummary(), callout("bad", "The entries could not be loaded", errorText(error)));
    }
  };
  await reload();
  app.onLeave(onResync(reload));
  return { element: h("div", {}, filters.element, results), reload };
}

async function fetchPage() {
  // The extra entry shows whether there is another page.
  const records = await fetchSummaries(apiFilters(), PAGE_SIZE + 1, query().get("before"));
  return { records: records.slice(0, PAGE_SIZE), next: records[PAGE_SIZE] && records[PAGE_SIZE - 1]?.id };
}

/**
 * @param {string | undefined} next The cursor of the next page, if there is one.
 * @param {string[]} trail
 * @param {(before: string) => Promise<void>} turnTo
 */
function paging(next, trail, turnTo) {
  const current = query().get("before") ?? "";
  const older = (/** @type {string} */ cursor) => {
    trail.push(current);
    return turnTo(cursor);
  };
  return h(
    "div",
    { class: "actions audit-paging" },
    current && button(trail.length ? "Newer entries" : "Newest entries", () => turnTo(trail.pop() ?? "")),
    next && button("Older entries", () => older(next)),
  );
}

function filterSummary() {
  const [kind, id] = (query().get("resource") ?? "").split(":");
  const scope = id ? ` for the ${kind === "node" ? "machine" : kind} with ID ${id}` : "";
  const clear = h("a", { href: "#/audit" }, "Clear filters");
  return hasFilters() && h("p", { class: "soft" }, `Showing matching entries${scope}. `, clear);
}

function noEntries() {
  return hasFilters()
    ? emptyState({ icon: "search", title: "No matching entries", text: "Try fewer filters or a wider date range." })
    : emptyState({ icon: "log", title: "No entries", text: "Changes to the tailnet and the cluster appear here." });
}
