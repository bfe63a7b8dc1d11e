// The Machines page.

import { ApiError, get } from "../../core/api.js";
import { button, linkButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { emptyState, pageHeader } from "../../ui/layout.js";
import { exportMachines } from "./export.js";
import { filterBar } from "./filters.js";
import { MachineTable, affectsList } from "./list.js";
import { follow } from "./live.js";
import machinePage from "./machine.js";

/** The counts in the filters cost more than a page of the list, and matter less. */
const COUNT_INTERVAL = 5000;
const COUNT_DELAY = 100;

/** @type {import("../../types").Page} */
export default async function machines(app) {
  if (app.path[0]) return machinePage(app);
  const title = app.isMember ? "My machines" : "Machines";
  const list = new MachineTable(app);
  const filters = filterBar(app, (changes) => list.navigate(changes));
  try {
    await list.data.load();
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 422) throw error;
    const actions = linkButton("Clear filters", "#/machines");
    return h(
      "div",
      {},
      pageHeader({ title }),
      emptyState({ icon: "filter", title: "This link has an invalid filter", text: error.message, actions }),
    );
  }
  // The list reports a server that is not responding.
  const loadCounts = follow(app, COUNT_INTERVAL, affectsList, () =>
    get("/machines/summary").then(filters.setCounts, () => {}),
  );
  // Counting reads every machine, which must not compete with painting the first page.
  requestAnimationFrame(() => setTimeout(loadCounts, COUNT_DELAY));
  const header = pageHeader({
    title,
    description: "The computers, phones and servers in your tailnet.",
    manual: "guides/machines",
    actions: [
      button("Export CSV", () => exportMachines(list.view.filters), { icon: "download" }),
      linkButton("Add a machine", "#/add", { icon: "plus", class: "main" }),
    ],
  });
  return h(
    "div",
    { class: "machines" },
    header,
    filters.element,
    list.element,
    app.isMember && (await memberSections(app)),
  );
}

/** @param {import("../../types").App} app */
async function memberSections(app) {
  const { reachable, ownRequests } = await import("../account/access.js");
  const { ownApps } = await import("../account/apps.js");
  return Promise.all([ownApps(app), reachable(app), ownRequests(app)]);
}
