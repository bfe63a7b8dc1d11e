// The subnet routes and exit routes on a machine's page.

import { request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { section } from "../../ui/layout.js";
import { pager, table } from "../../ui/table.js";
import { handler } from "./actions.js";
import { EXIT_ROUTES } from "./labels.js";
import { region } from "./live.js";
import { setRouteApproval } from "./requests.js";

/** @typedef {import("./types").Machine} Machine */
/** @typedef {import("./types").Context} Context */

/** An app connector can advertise thousands of routes. */
const PAGE_SIZE = 10;

/**
 * Creates the section, which stays on its page when the machine changes.
 * @param {Context} context
 */
export function routeSection(context) {
  let wanted = 0;
  const view = region((/** @type {{ machine: Machine, start: number }} */ { machine, start }) => {
    const groups = grouped([...machine.availableRoutes, ...machine.approvedRoutes]);
    const offset = start < groups.length ? start : 0;
    const rows = groups.slice(offset, offset + PAGE_SIZE).map((routes) => row(context, machine, routes));
    const approveAll = handler(context, machine, () =>
      setRouteApproval(machine, machine.pendingRoutes, true).then(() => "All routes were approved."),
    );
    const actions =
      context.app.canChangeNetwork &&
      grouped(machine.pendingRoutes).length > 1 &&
      writeButton("Approve all", approveAll);
    return section(
      {
        title: "Routes",
        description:
          "Other machines can use an approved route if the policy grants them access to the subnet, or to autogroup:internet for an exit node.",
        manual: "guides/routing",
        actions,
      },
      table(["Route", "Status", ""], rows, "This machine does not advertise any routes."),
      pager({ offset, limit: PAGE_SIZE, total: groups.length, onPage: (next) => update(machine, next) }),
    );
  });
  /** @type {(machine: Machine, start?: number) => void} */
  const update = (machine, start = wanted) => {
    wanted = start;
    view.update({ machine, start });
  };
  return { element: view.element, update };
}

/**
 * Returns the routes of each row. The IPv4 and IPv6 exit routes are always approved together.
 * @param {string[]} routes
 */
function grouped(routes) {
  const subnets = [...new Set(routes)].filter((route) => !EXIT_ROUTES.includes(route)).map((route) => [route]);
  return routes.some((route) => EXIT_ROUTES.includes(route)) ? [EXIT_ROUTES, ...subnets] : subnets;
}

/**
 * @param {Context} context
 * @param {Machine} machine
 * @param {string[]} routes
 */
function row(context, machine, routes) {
  const name = routes === EXIT_ROUTES ? "the exit node" : routes.join();
  const isIn = (/** @type {string[]} */ list) => routes.some((route) => list.includes(route));
  /** @type {(label: string, done: string, send: () => Promise<unknown>) => HTMLElement} */
  const action = (label, done, send) =>
    writeButton(
      label,
      handler(context, machine, () => send().then(() => `${done} ${name}.`)),
      { class: "small", "aria-label": `${label} ${name}` },
    );
  const pending = routes.filter((route) => machine.pendingRoutes.includes(route));
  return [
    routes === EXIT_ROUTES ? "Exit node" : h("span", { class: "mono" }, name),
    status(machine, isIn),
    context.app.canChangeNetwork && [
      pending.length > 0 &&
        action("Reject", "Rejected", () => request("POST", `/node/${machine.id}/routes/reject`, { routes: pending })),
      isIn(machine.approvedRoutes)
        ? action("Revoke", "Revoked", () => setRouteApproval(machine, routes, false))
        : action("Approve", "Approved", () => setRouteApproval(machine, routes, true)),
    ],
  ];
}

/**
 * @param {Machine} machine
 * @param {(list: string[]) => boolean} isIn
 */
function status(machine, isIn) {
  if (isIn(machine.pendingRoutes)) return badge("Needs approval", "warn");
  if (!isIn(machine.approvedRoutes)) return badge("Rejected", "bad");
  if (!isIn(machine.availableRoutes)) return badge("Approved, not advertised");
  if (!machine.online && !machine.wireguard) return badge("Approved, machine offline");
  return isIn(machine.subnetRoutes) ? badge("Active", "good") : badge("Approved, not in use");
}
