// The table of replicas, and the actions that change the cluster's membership.

import { request } from "../../core/api.js";
import { badges } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm, reveal } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { count, number, relativeTime } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, table } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { downSince } from "./events.js";
import { healthBadge, knownLag, roleBadges, sentence } from "./status.js";

/** @typedef {import("../../types").Member} Member */
/** @typedef {import("../../types").ClusterStatus} ClusterStatus */
/**
 * @typedef {object} Context
 * @property {boolean} canWrite
 * @property {() => ClusterStatus} status Returns the latest status.
 * @property {() => Promise<void>} refresh
 */

/**
 * Renders the same table as `quorumscale cluster status`.
 * @param {Context} context
 * @param {import("../../types").ClusterEvents} events
 */
export function memberTable(context, events) {
  const status = context.status();
  const rows = status.members.map((member) => [
    cell(`Replica ${member.id}`, member.address),
    [
      cell(badges(healthBadge(member), roleBadges(status, member)), !member.healthy && downSince(events, member.id)),
      member.problems.map((problem) => h("p", { class: "problem" }, sentence(problem.text))),
    ],
    ...[member.clients, knownLag(status, member), member.applied, member.term].map((value) =>
      value === null ? "–" : number(value),
    ),
    cell(member.version || "–", member.secret && `Secret ID ${member.secret}`),
    context.canWrite && actions(context, member),
  ]);
  return table(
    ["Replica", "Status", "Machines", "Lag", "Applied", "Term", "Version", ""],
    rows,
    "There are no replicas.",
  );
}

/**
 * @param {Context} context
 * @param {import("../../types").Invitation[]} invitations
 */
export function invitationTable({ canWrite, refresh }, invitations) {
  /** @param {string} id */
  const revoke = async (id) => {
    await request("DELETE", `/cluster/invitation/${id}`);
    notify(`Invitation ${id} was revoked.`);
    await refresh();
  };
  const open = invitations.filter(({ replica, expiration }) => replica === null && Date.parse(expiration) > Date.now());
  const rows = open.map(({ id, replaces, expiration }) => [
    h("span", { class: "mono" }, id),
    replaces === null ? "Adds a replica" : `Replaces replica ${replaces}`,
    relativeTime(expiration),
    canWrite && writeButton("Revoke", () => revoke(id), { class: "small", "aria-label": `Revoke invitation ${id}` }),
  ]);
  return (
    rows.length > 0 && section({ title: "Open invitations" }, table(["Invitation", "Purpose", "Expires", ""], rows, ""))
  );
}

/**
 * @param {Context} context
 * @param {Member} member
 */
function actions(context, member) {
  const { id, role, healthy } = member;
  const { status, refresh } = context;
  const promote = async () => {
    await request("POST", `/cluster/member/${id}/promote`);
    notify(`Replica ${id} is now a voter.`);
    await refresh();
  };
  const transfer = async () => {
    await request("POST", "/cluster/leader", { id: String(id) });
    notify(`Replica ${id} is now the leader.`);
    await refresh();
  };
  const replace = () => invite(member, refresh, accessWarning(status(), id));
  return menu(`Actions for replica ${id}`, [
    role === "learner" && { label: "Promote to voter", icon: "arrow-up", writes: true, action: promote },
    role === "follower" && healthy && { label: "Make leader", icon: "star", writes: true, action: transfer },
    !healthy && !status().pods && { label: "Replace", icon: "refresh", writes: true, action: replace },
    status().members.length > 1 && {
      label: "Remove",
      icon: "trash",
      danger: true,
      writes: true,
      action: () => remove(context, id),
    },
  ]);
}

/**
 * @param {Context} context
 * @param {number} id
 */
async function remove({ status, refresh }, id) {
  const remaining = count(status().members.length - 1, "replica");
  const text = `Removal is permanent: the replica's ID cannot be reused, and its machines move to the other replicas. The cluster will have ${remaining}.${accessWarning(status(), id)}`;
  if (!(await confirm({ title: `Remove replica ${id}?`, text, action: `Remove replica ${id}` }))) return;
  await request("DELETE", `/cluster/member/${id}`);
  notify(`Replica ${id} was removed.`);
  await refresh();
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
 * @param {() => Promise<void>} refresh
 * @param {string} [warning]
 */
export async function invite(dead, refresh, warning = "") {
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
      "Install this release on the server first. The token is single-use and expires ",
      relativeTime(expiration),
      ". Anyone who has it can join the cluster.",
    ),
  );
  await refresh();
}
