// The console's URLs, which keep the page and its filters in the fragment: `#/machines?q=linux`.

/** @typedef {Record<string, string | number | boolean | null | undefined>} Parameters */

/** Returns the decoded segments of the current path. */
export function pathSegments() {
  return currentPath()
    .split("/")
    .map((segment) => {
      try {
        return decodeURIComponent(segment);
      } catch {
        return segment;
      }
    });
}

/** Returns true if the URL is another tailnet's invitation to use a machine. */
export const isShareLink = () => location.hash.startsWith("#/shares/accept/");

/** Returns the current query parameters. */
export const query = () => new URLSearchParams(location.hash.replace(/^[^?]*/, ""));

/**
 * Changes query parameters without rendering the page again. An empty value removes its parameter.
 * @param {Parameters} changes
 */
export function setQuery(changes) {
  history.replaceState(null, "", href(currentPath(), { ...Object.fromEntries(query()), ...changes }));
}

/**
 * Returns the link to a page.
 * @param {string} path
 * @param {Parameters} [parameters]
 */
export function href(path, parameters = {}) {
  const entries = Object.entries(parameters).filter(([, value]) => value || value === 0);
  const text = new URLSearchParams(entries.map(([name, value]) => [name, String(value)])).toString();
  return text ? `#/${path}?${text}` : `#/${path}`;
}

/**
 * Returns the link to a setting. The DNS settings have their own page.
 * @param {string} key
 */
export const settingHref = (key) =>
  href(`${key.startsWith("dns.") ? "network/advanced" : "settings"}/${encodeURIComponent(key)}`);

const currentPath = () => location.hash.replace(/^#\/?|\?.*/g, "");

/**
 * Returns the table order that the URL names, if it is one of the columns.
 * @param {{ sort?: string }[]} columns
 * @param {import("../ui/types").Sort} fallback
 * @returns {import("../ui/types").Sort}
 */
export function sortInQuery(columns, fallback) {
  const key = query().get("sort");
  const isKnown = key && columns.some((column) => column.sort === key);
  return isKnown ? { key, descending: query().get("descending") === "true" } : fallback;
}
