import { request, download, get } from "./api.js";
import { distances } from "./distances.js";
import { badge, confirm, form, h, notify, reveal, show, size, table, relativeTime, writeButton } from "./dom.js";
import { downSince, eventTable, loadEvents } from "./events.js";
import {
  backupFailures,
  clientAccess,
  followStatus,
  hasQuorum,
  healthBadge,
  recoverySteps,
  roleBadges,
  sentence,
  settingLink,
  singlePointOfFailure,
  unknownStatus,
  verdict,
} from "./status.js";

/** @typedef {import("./types").Member} Member */
/** @typedef {import("./types").ClusterStatus} ClusterStatus */
/** @typedef {import("./types").ClusterEvents} ClusterEvents */

const RECENT_EVENTS = 10;

/** @type {import("./types").Page} */
export default async function cluster(app) {
  if (app.path[0] === "events") return allEvents(app);
  const container = h("div");
  const adding = h("div");
  const invitations = h("div");
  const scheduled = h("div");
  /** @returns {Promise<[ClusterEvents, { invitations: import("./types").Invitation[] }]>} */
  const load = () => Promise.all([loadEvents(RECENT_EVENTS), get("/cluster/invitation?stale=true")]);
  const render = () => refresh();
  const automatic = h("p", {}, "Pods join automatically. To add some, raise the StatefulSet's number of replicas.");
  const inviting = [
    h(
      "p",
      {},
      "Invite a server that has this release installed. It copies the data and becomes a voter once it has caught up.",
    ),
    app.canWrite && writeButton("Invite a server", () => invite(undefined, render), { class: "main" }),
  ];
  show(adding, inviting);
  const refresh = await followStatus(app, load, (data) => {
    if (!data) {
      show(container, unknownStatus());
      show(invitations);
      show(scheduled, h("p", { class: "soft" }, "Their status is unknown."));
      return;
    }
    const [status, [events, invited]] = data;
    show(container, summary(app, status, events, render));
    if (status.pods) show(adding, automatic);
    const open = invited.invitations.filter(
      (item) => item.replica === null && new Date(item.expiration).getTime() > Date.now(),
    );
    show(
      invitations,
      open.length > 0 &&
        table(
          ["Invitation", "Expires", ""],
          open.map((item) => [
            [item.id, item.replaces !== null && ` to replace replica ${item.replaces}`],
            relativeTime(item.expiration),
            app.canWrite &&
              writeButton("Revoke", async () => {
                await request("DELETE", `/cluster/invitation/${item.id}`);
                notify(`Invitation ${item.id} was revoked.`);
                await render();
              }),
          ]),
          "",
        ),
    );
    show(scheduled, scheduledBackups(status));
  });
  const result = h("div", { role: "status" });
  return h(
    "div",
    {},
    h("h1", {}, "Cluster"),
    container,
    h("h2", {}, "Add a replica"),
    adding,
    invitations,
    h("h2", {}, "Backup"),
    app.canWrite && [
      h(
        "p",
        {},
        "A backup contains all data, including the server's private keys. The file is encrypted with a passphrase.",
      ),
      writeButton("Download a backup", save),
    ],
    h("h3", {}, "Scheduled backups"),
    scheduled,
    h("h2", {}, "Compare the replicas"),
    h("p", {}, "Checks that all replicas have the same data. The replicas also run this check automatically."),
    writeButton("Compare now", async () => {
      const response = await get("/cluster/verify");
      show(
        result,
        h(
          "p",
          {},
          response.equal ? badge("All replicas have the same records.", "good") : badge("The replicas differ.", "bad"),
        ),
        response.replicas
          .filter((/** @type {any} */ item) => item.problem || item.differs.length)
          .map((/** @type {any} */ item) =>
            h("p", { class: "problem" }, `Replica ${item.id}: ${item.problem ?? item.differs.join(", ")}`),
          ),
      );
    }),
    result,
  );
}

/** @param {import("./types").App} app */
async function allEvents(app) {
  const container = h("div");
  await followStatus(
    app,
    () => loadEvents(),
    (data) => show(container, data ? eventTable(data[1]) : unknownStatus()),
  );
  return h("div", {}, h("p", {}, h("a", { href: "#/cluster" }, "Cluster")), h("h1", {}, "Cluster events"), container);
}

/**
 * Renders the same information as `quorumscale cluster status`, and the latest events.
 * @param {import("./types").App} app
 * @param {ClusterStatus} status
 * @param {ClusterEvents} events
 * @param {() => Promise<void>} render
 */
function summary(app, status, events, render) {
  const rows = status.members.map((member) => [
    [`${member.id} `, h("span", { class: "soft" }, member.address)],
    [
      healthBadge(member),
      roleBadges(status, member),
      (member.role === "learner" || (member.role === "follower" && member.healthy)) && badge(member.role),
      !member.healthy && downSince(events, member.id),
      member.problems.map((problem) => h("p", { class: "problem" }, problem.text)),
    ],
    ...[member.term, member.applied, member.lag, member.clients].map((number) => String(number ?? "-")),
    [member.version || "-", member.secret && h("div", { class: "soft" }, `secret ${member.secret}`)],
    app.canWrite && actions(member, status, render),
  ]);
  return [
    verdict(status, failureTolerance(status)),
    singlePointOfFailure(status),
    h(
      "div",
      { class: "current" },
      table(["Replica", "State", "Term", "Applied", "Lag", "Machines", "Version", ""], rows, "There are no replicas."),
    ),
    status.warnings.map((warning) => h("p", { class: "problem" }, warning)),
    !hasQuorum(status) && !status.outside && recoverySteps(status),
    h(
      "dl",
      {},
      clientAccess(status),
      h("dt", {}, "Preferred leader"),
      h(
        "dd",
        {},
        settingLink(
          "cluster.preferred_leader",
          status.preferred_leader ? `replica ${status.preferred_leader}` : "automatic",
        ),
      ),
      h("dt", {}, "Reported by"),
      h("dd", {}, `replica ${status.answered_by}`),
    ),
    distances(status),
    h("h2", {}, "Events"),
    eventTable(events),
    events.events.length === RECENT_EVENTS && h("p", {}, h("a", { href: "#/cluster/events" }, "Show all events")),
  ];
}

/** @param {ClusterStatus} status */
function failureTolerance({ failures_tolerated: tolerated }) {
  return tolerated === 0
    ? "It cannot tolerate the failure of a replica."
    : `It tolerates the failure of ${tolerated} ${tolerated === 1 ? "replica" : "replicas"}.`;
}

/** @param {ClusterStatus} status */
function scheduledBackups(status) {
  const link = (/** @type {string} */ text) => settingLink("cluster.backup.directory", text);
  if (!status.backup) return h("p", {}, "Scheduled backups are off. ", link("Turn on scheduled backups"), ".");
  const { last } = status.backup;
  return [
    h(
      "p",
      {},
      last
        ? [
            "The last successful backup was saved ",
            relativeTime(last.time),
            ` on replica ${last.replica}: ${last.path}, ${size(last.size)}. `,
          ]
        : "Backups are scheduled, but none has completed yet. ",
      link("Change the schedule"),
    ),
    backupFailures(status),
  ];
}

/**
 * @param {Member} member
 * @param {ClusterStatus} status
 * @param {() => Promise<void>} render
 */
function actions(member, status, render) {
  return h(
    "div",
    { class: "actions" },
    member.role === "learner" &&
      writeButton("Promote", async () => {
        await request("POST", `/cluster/member/${member.id}/promote`);
        notify(`Replica ${member.id} is now a voter.`);
        await render();
      }),
    member.role === "follower" &&
      member.healthy &&
      writeButton("Make leader", async () => {
        await request("POST", "/cluster/leader", { id: String(member.id) });
        notify(`Replica ${member.id} is now the leader.`);
        await render();
      }),
    !member.healthy &&
      !status.pods &&
      writeButton("Replace", () => invite(member, render, accessWarning(status, member.id))),
    status.members.length > 1 &&
      writeButton(
        "Remove",
        async () => {
          const remaining = status.members.length - 1;
          const text = `Removal is permanent: the replica's ID cannot be reused, and its machines move to the other replicas. The cluster will have ${remaining} ${remaining === 1 ? "replica" : "replicas"}.`;
          if (
            await confirm({
              title: `Remove replica ${member.id}?`,
              text: text + accessWarning(status, member.id),
              action: `Remove replica ${member.id}`,
            })
          ) {
            await request("DELETE", `/cluster/member/${member.id}`);
            await render();
          }
        },
        { class: "danger" },
      ),
  );
}

/**
 * Returns a warning for the removal dialog if machines depend on the replica.
 * @param {ClusterStatus} status
 * @param {number} id
 */
function accessWarning({ client_access: access }, id) {
  if (access?.single_point_of_failure && access.depends_on.includes(id)) {
    return ` Warning: machines depend on replica ${id}. Without it, those that restart may be locked out. ${sentence(access.single_point_of_failure)}`;
  }
  const candidates = access?.virtual_ip_candidates ?? [];
  return candidates.includes(id) && candidates.length < 3
    ? " Warning: fewer than two of the remaining replicas can hold the virtual IP."
    : "";
}

/**
 * @param {Member | undefined} dead The replica to replace, if any.
 * @param {() => Promise<void>} render
 * @param {string} [warning]
 */
async function invite(dead, render, warning = "") {
  if (
    dead &&
    !(await confirm({
      title: `Replace replica ${dead.id}?`,
      text: `Replica ${dead.id} is permanently removed when its replacement joins. Do this only if its server is lost. Otherwise, restart it.${warning}`,
      action: `Replace replica ${dead.id}`,
    }))
  )
    return;
  const { token, expiration } = await request(
    "POST",
    "/cluster/invitation",
    dead ? { replaces: String(dead.id) } : { oneMore: true },
  );
  await reveal(
    "Run this on the new server",
    `sudo quorumscale join ${token}`,
    h(
      "p",
      {},
      "The token is single-use and expires ",
      relativeTime(expiration),
      ". Anyone who has it can join the cluster.",
    ),
  );
  await render();
}

function save() {
  return form(
    "Download a backup",
    [
      {
        name: "passphrase",
        label: "Passphrase",
        type: "password",
        hint: "At least 8 characters. The backup cannot be restored without it, so store it separately.",
        required: true,
      },
      { name: "confirmation", label: "Confirm passphrase", type: "password", required: true },
    ],
    "Download",
    async ({ passphrase, confirmation }) => {
      if (passphrase !== confirmation) throw new Error("The passphrases do not match.");
      const file = await download("/cluster/snapshot", { passphrase });
      const address = URL.createObjectURL(file);
      h("a", { href: address, download: `quorumscale-${new Date().toISOString().slice(0, 10)}.snapshot` }).click();
      setTimeout(() => URL.revokeObjectURL(address), 60000);
      notify('The backup was downloaded. To see its contents, run "quorumscale cluster snapshot inspect FILE".');
    },
  );
}
