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
  const reload = name
    ? follow(
        app,
        () => load(name),
        (service) => show(container, serviceDetails(name, service, canWrite, reload)),
      )
    : follow(
        app,
        () => get("/services"),
        (list) => show(container, serviceList(list, canWrite, reload)),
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
