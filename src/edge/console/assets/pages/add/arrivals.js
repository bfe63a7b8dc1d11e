// Shows the machines that arrive while the "Add a machine" page is open.

import { get } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { statusDot } from "../../ui/badges.js";
import { h, show } from "../../ui/dom.js";
import { searchMachines } from "../machines/requests.js";

/** @typedef {{ href: string, name: string, state: string, isReady: boolean }} Arrival */

const SHOWN = 5;

/** @param {import("../../types").App} app */
export function arrivals(app) {
  const element = h("div", { class: "add-arrivals", role: "status" });
  /** @type {number | undefined} */
  let newestAtStart;
  /** @returns {Promise<Arrival[]>} */
  const load = async () => {
    const { machines } = await searchMachines({ sort: "id", descending: true, limit: SHOWN });
    const known = (newestAtStart ??= Number(machines[0]?.id ?? 0));
    const joined = machines
      .filter(({ id }) => Number(id) > known)
      .map(({ id, givenName: name, online, awaitsApproval, noAccess }) => ({
        href: `#/machines/${id}`,
        name,
        state: noAccess?.message ?? (online && !awaitsApproval ? "Connected" : "Joined, but not connected"),
        isReady: online && !awaitsApproval && !noAccess,
      }));
    return [...(app.canWrite ? await pendingLogins() : []), ...joined];
  };
  const refresh = follow(app, load, (all) =>
    show(element, all.length ? all.map(row) : statusDot("", "Waiting for a machine…")),
  );
  // The connection banner reports failures.
  refresh().catch(() => {});
  return element;
}

/** @returns {Promise<Arrival[]>} */
async function pendingLogins() {
  const { items } = await get(`/inbox?kind=login&limit=${SHOWN}`);
  return items
    .flatMap(({ auth }) => auth ?? [])
    .map((auth) => ({
      href: `#/approve/${auth.authId}`,
      name: auth.name || "A machine",
      state: "Waiting for its login to be approved",
      isReady: false,
    }));
}

/** @param {Arrival} arrival */
const row = ({ href, name, state, isReady }) =>
  h("p", {}, h("a", { href }, name), statusDot(isReady ? "good" : "warn", state));
