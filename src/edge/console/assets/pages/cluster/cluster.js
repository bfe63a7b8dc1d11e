// The Cluster page: replicas, backups and events.

import { strandedNotice } from "./stranded.js";
import { get } from "../../core/api.js";
import { currentTailnet } from "../../core/tailnet.js";
import { button, linkButton, writeButton } from "../../ui/buttons.js";
import { saveFile } from "../../ui/csv.js";
import { h, show } from "../../ui/dom.js";
import { callout, card, definitions, pageHeader, section } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { createTailnet } from "../tailnets/actions.js";
import { backupCard } from "./backups.js";
import { distances } from "./distances.js";
import { eventTable, loadEvents } from "./events.js";
import { followStatus, redraw } from "./follow.js";
import { invitationTable, invite, memberTable } from "./members.js";
import { recoverySteps } from "./recovery.js";
import { clientAccess, hasQuorum, settingLink, singlePointOfFailure, verdict, warningList } from "./status.js";
import { unconfirmedNotice } from "./unconfirmed.js";
import { unknownStatus } from "./unknown.js";
import { upgradeCard, upgradeProgress } from "./upgrade.js";

/** @typedef {import("../../types").ClusterStatus} ClusterStatus */

const RECENT_EVENTS = 10;

/** @type {import("../../types").Page} */
export default async function cluster(app) {
  if (app.path[0] === "events") return allEvents(app);
  const [headline, members, advice, backups, facts, trips, history] = [
    h("div"),
    h("div", { class: "current" }),
    h("div"),
    h("div"),
    h("div"),
    h("div", { class: "stack" }),
    h("div"),
  ];
  const [upgrading, upgrades] = [h("div"), h("div")];
  const left = h(
    "div",
    { class: "stack" },
    card({ title: "Details" }, facts),
    upgrades,
    comparison(),
    debugBundle(),
    hosting(app),
  );
  const body = h(
    "div",
    {},
    upgrading,
    members,
    advice,
    backups,
    h("div", { class: "columns cluster-columns" }, left, trips),
    history,
  );
  /** @type {ClusterStatus} */
  let latest;
  /** @type {import("./members.js").Context} */
  const context = { canWrite: app.canWrite, status: () => latest, refresh: () => refresh() };
  const inviting = writeButton("Invite a server", () => invite(undefined, context.refresh), {
    class: "main",
    icon: "plus",
  });
  const load = () =>
    Promise.all([
      loadEvents(RECENT_EVENTS),
      get("/cluster/invitation?stale=true"),
      // Behind a load balancer, a replica of 0.5.0 may respond.
      get("/cluster/upgrade").catch(() => null),
    ]);
  const refresh = await followStatus(app, load, (data) => {
    body.hidden = !data;
    if (!data) return redraw(headline, unknownStatus());
    const [status, [events, { invitations }, upgrade]] = data;
    latest = status;
    inviting.hidden = Boolean(status.pods);
    redraw(headline, verdict(status));
    redraw(members, memberTable(context, events), invitationTable(context, invitations));
    redraw(
      advice,
      !hasQuorum(status) && !status.outside && recoverySteps(status),
      unconfirmedNotice(status, context),
      strandedNotice(status),
      warningList(status),
      singlePointOfFailure(status),
    );
    redraw(upgrading, upgrade && upgradeProgress(upgrade, context));
    redraw(upgrades, upgrade && upgradeCard(upgrade, context));
    redraw(backups, backupCard(app, status, context.refresh));
    redraw(facts, details(status));
    redraw(trips, distances(status));
    const more = events.events.length === RECENT_EVENTS && linkButton("Show all events", "#/cluster/events");
    redraw(history, section({ title: "Events", actions: more }, eventTable(events)));
  });
  const description = "Every replica has all data. Changes need a majority of the voters.";
  return h(
    "div",
    {},
    pageHeader({ title: "Cluster", description, manual: "guides/operations", actions: app.canWrite && inviting }),
    headline,
    body,
  );
}

/** @param {import("../../types").App} app */
async function allEvents(app) {
  const container = h("div");
  await followStatus(app, loadEvents, (data) => redraw(container, data ? eventTable(data[1]) : unknownStatus()));
  const header = pageHeader({
    title: "Cluster events",
    description: "Elections, outages, membership changes and failed backups.",
    manual: "guides/monitoring#cluster-events",
    back: { label: "Cluster", href: "#/cluster" },
  });
  return h("div", {}, header, container);
}

/** @param {ClusterStatus} status */
function details(status) {
  const preferred = status.preferred_leader ? `Replica ${status.preferred_leader}` : "Automatic";
  return definitions([
    ...clientAccess(status),
    ["Preferred leader", settingLink("cluster.preferred_leader", preferred)],
    status.pods && ["Membership", "Pods join automatically. To add some, raise the StatefulSet's number of replicas."],
    ["Cluster ID", h("span", { class: "mono" }, status.cluster_id)],
    status.generation ? ["Generation", h("span", { class: "mono" }, String(status.generation))] : undefined,
    ["Reported by", `Replica ${status.answered_by}`],
  ]);
}

function comparison() {
  const result = h("div", { role: "status", class: "stack" });
  const compare = async () => {
    show(result);
    const { equal, replicas } = await get("/cluster/verify");
    const findings = replicas.map(({ id, problem, differs, differs_on_disk: onDisk }) => {
      const text = problem ?? [...differs, ...onDisk.map((kind) => `${kind} (on disk)`)].join(", ");
      return text && h("p", {}, `Replica ${id}: ${text}`);
    });
    if (equal) show(result, callout("good", "All replicas have the same records"));
    else if (replicas.some((replica) => replica.differs.length || replica.differs_on_disk.length))
      show(result, callout("bad", "The replicas differ", findings));
    else show(result, callout("warn", "Some replicas could not be compared", findings));
  };
  return card(
    {
      title: "Consistency",
      description: "Replicas also compare their data automatically.",
      manual: "guides/operations#replicas-differ",
      actions: writeButton("Compare now", compare),
    },
    result,
  );
}

/**
 * Offers the first hosted tailnet. After that, they have their own page.
 * @param {import("../../types").App} app
 */
function hosting({ canWrite }) {
  if (!canWrite || currentTailnet()) return null;
  return card({
    title: "More tailnets",
    description: "Run a separate network for another team or customer on these replicas.",
    manual: "guides/tailnets#create-a-tailnet",
    actions: writeButton("Host another tailnet", createTailnet),
  });
}

function debugBundle() {
  const save = async () => {
    const bundle = await get("/cluster/debug-bundle");
    const name = `quorumscale-debug-${bundle.createdAt.replace(/[-:]|\.\d+/g, "")}.json`;
    saveFile(name, new Blob([JSON.stringify(bundle, null, 2)], { type: "application/json" }));
    const included = bundle.replicas.filter(({ error }) => !error).length;
    notify(`Downloaded the reports of ${included} of ${bundle.replicas.length} replicas.`);
  };
  return card({
    title: "Debug bundle",
    description: "The status, events, configuration and metrics of every reachable replica, without secrets.",
    manual: "guides/troubleshooting",
    actions: button("Download bundle", save, { icon: "download" }),
  });
}
