// Loads data that only the sessions of users have.

import { ApiError, get } from "../../core/api.js";

/**
 * Returns `null` instead of failing with 404.
 * @template {string} Path
 * @param {import("../../../api").KnownPath<"GET", Path>} path
 */
export function getOptional(path) {
  return get(path).catch((error) => {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  });
}
