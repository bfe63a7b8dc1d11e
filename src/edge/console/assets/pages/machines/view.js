// Reads the list's filters, order and page from the URL.

import { query } from "../../core/url.js";

/** @typedef {ReturnType<typeof readView>} View */

const DEFAULT_PAGE_SIZE = 50;
export const PAGE_SIZES = [DEFAULT_PAGE_SIZE, 100, 250];

/** The URL of the list as it was last shown, for the link back from a machine's page. */
export const lastList = { href: "#/machines" };

/** Returns the API parameters for the current URL. The API validates the filters and the order. */
export function readView() {
  const parameters = query();
  const text = (/** @type {string} */ name) => parameters.get(name) ?? "";
  const limit = PAGE_SIZES.find((size) => String(size) === text("limit")) ?? DEFAULT_PAGE_SIZE;
  const page = /^[1-9]\d{0,8}$/.test(text("page")) ? Number(text("page")) : 1;
  return {
    filters: {
      search: text("q"),
      // With an ID, the name is only a label, so that the link still works after the user is renamed.
      user: text("userId") ? "" : text("user"),
      userId: text("userId"),
      tag: text("tag"),
      os: text("os"),
      status: text("status"),
      property: text("property"),
    },
    paging: { sort: text("sort") || "name", descending: text("desc") === "true", limit, offset: (page - 1) * limit },
  };
}
