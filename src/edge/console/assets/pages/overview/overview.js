// The Overview page: the cluster's health and activity at a glance.

import { isHosted } from "../../core/tailnet.js";
import { h } from "../../ui/dom.js";
import { card, pageHeader } from "../../ui/layout.js";
import { loadEvents } from "../cluster/events.js";
import { followStatus, redraw } from "../cluster/follow.js";
import { hasQuorum, singlePointOfFailure, verdict, warningList } from "../cluster/status.js";
import { unknownStatus } from "../cluster/unknown.js";
import { relayedMachines } from "../connectivity/relayed.js";
import { machinesAndPeople } from "./fleet.js";
import { activityCharts } from "./activity.js";
import { tailnetAlerts } from "./alerts.js";
import { checklist } from "./checklist.js";
import { details } from "./details.js";
import { hostedOverview } from "./hosted.js";
import { RECENT_EVENTS, recentEvents } from "./recent.js";
import { firstAccount, shortcuts } from "./shortcuts.js";
import { topology } from "./topology.js";
import { strandedNotice } from "../cluster/stranded.js";

/** @type {import("../../types").Page} */
export default async function overview(app) {
  if (isHosted()) return hostedOverview(app);
  const [actions, headline, picture, warnings, facts] = [
    h("div", { class: "actions" }),
    h("div"),
    h("div"),
    h("div"),
    h("div"),
  ];
  const [account, fleet] = [await firstAccount(app), machinesAndPeople()];
  const [activity, recent, alerts, relayed] = [activityCharts(), recentEvents(), tailnetAlerts(), relayedMachines()];
  const columns = h("div", { class: "overview-columns" }, recent.element, card({ title: "Details" }, facts));
  const body = h(
    "div",
    {},
    picture,
    warnings,
    fleet.element,
    alerts.element,
    activity.element,
    relayed.element,
    columns,
  );
  /** @type {() => Promise<void>} */
  const reload = () => refresh();
  const load = () => loadEvents(RECENT_EVENTS);
  const refresh = await followStatus(app, load, (data) => {
    body.hidden = actions.hidden = !data;
    if (!data) return redraw(headline, unknownStatus());
    const [status, events] = data;
    const setup = checklist(app, status, reload, !account);
    const isSingle = status.members.length === 1 && hasQuorum(status);
    const link = h("a", { href: "#/cluster" }, hasQuorum(status) ? "Manage replicas" : "Show the recovery steps");
    redraw(actions, hasQuorum(status) && shortcuts(app, status));
    redraw(headline, verdict(status, link), setup || account);
    redraw(picture, !isSingle && topology(status, events));
    fleet.element.hidden = !isSingle;
    if (isSingle) void fleet.refresh(status);
    // For a single server, the checklist already covers the single point of failure.
    redraw(warnings, strandedNotice(status), warningList(status), singlePointOfFailure(status));
    redraw(facts, details(app, status, reload));
    // These load separately, so that they never delay the status during an outage.
    void activity.refresh();
    if (hasQuorum(status)) void alerts.refresh();
    if (hasQuorum(status)) void relayed.refresh();
    void recent.refresh(events);
  });
  return h("div", {}, pageHeader({ title: "Overview", actions }), headline, body);
}
