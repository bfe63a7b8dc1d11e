// `#/services` lists all services, and `#/services/NAME` shows one.

import { ApiError, get } from "../../core/api.js";
import { h, show } from "../../ui/dom.js";
import { follow } from "../../core/follow.js";
import { pathOf } from "./actions.js";
import { serviceDetails } from "./details.js";
import { serviceList } from "./list.js";

/** @type {import("../../types").Page} */
export default async function services(app) {
  const container = h("div");
  const name = app.path[0];
  const canWrite = app.canChangeNetwork;
  /** @type {import("./types").Reload} */
  const reload = follow(
    app,
    () => (name ? load(name) : get("/services")),
    (data) =>
      show(container, name ? serviceDetails(name, data, canWrite, reload) : serviceList(data, canWrite, reload)),
  );
  await reload();
  return container;
}

/**
 * Returns a service, or `null` if it does not exist.
 * @param {string} name
 */
function load(name) {
  return get(pathOf(name)).catch((error) => {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  });
}
