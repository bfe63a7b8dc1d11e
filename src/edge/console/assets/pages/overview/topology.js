// Draws the cluster as a tree from the leader to the other replicas.

import { badges } from "../../ui/badges.js";
import { h } from "../../ui/dom.js";
import { count, number } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";
import { card } from "../../ui/layout.js";
import { duration, roundTrip } from "../cluster/distances.js";
import { downSince } from "../cluster/events.js";
import { hasQuorum, healthBadge, isHealthy, isVoter, knownLag, roleBadges, sentence } from "../cluster/status.js";

/** @typedef {import("../../types").ClusterStatus} ClusterStatus */
/** @typedef {import("../../types").ClusterEvents} ClusterEvents */
/** @typedef {import("../../types").Member} Member */

/**
 * @param {ClusterStatus} status
 * @param {ClusterEvents} events
 */
export function topology(status, events) {
  const { members } = status;
  const leader = members.find(({ id }) => id === status.leader && hasQuorum(status));
  const voters = members.filter(isVoter).length;
  const majority = Math.floor(voters / 2) + 1;
  const branches = members
    .filter((member) => member !== leader)
    .map((member) => {
      const ms = leader ? roundTrip(leader, member) : null;
      const link = h(
        "span",
        { class: "topology-link", title: "Round trip to the leader" },
        ms !== null && duration(ms),
      );
      return h("li", { class: (!leader || member.term === null) && "broken" }, link, replica(status, events, member));
    });
  const root = leader
    ? replica(status, events, leader)
    : vacancy("No leader", `An election needs ${majority} of ${count(voters, "voter")}.`);
  const spare = h(
    "li",
    { class: "broken" },
    h("span", { class: "topology-link" }),
    vacancy("No other replicas", "A cluster of three survives the loss of a server."),
  );
  const online = `${number(status.nodes_online)} of ${count(status.nodes, "machine")} ${leader ? "online" : "online before the outage"}`;
  return card(
    {
      title: "Replicas",
      class: "current",
      description: [
        `${members.filter(isHealthy).length} of ${members.length} healthy · ${majority} needed for a quorum · `,
        h("a", { href: "#/machines" }, online),
      ],
    },
    h(
      "div",
      { class: "topology" },
      h("div", { class: "topology-root" }, root),
      h("ul", {}, branches.length ? branches : spare),
    ),
  );
}

/**
 * @param {ClusterStatus} status
 * @param {ClusterEvents} events
 * @param {Member} member
 */
function replica(status, events, member) {
  const isDown = member.term === null;
  return h(
    "div",
    { class: `topology-replica ${isDown ? "down" : ""}`, "data-replica": member.id },
    h(
      "div",
      { class: "topology-name" },
      h(
        "div",
        {},
        icon("server"),
        h("h3", {}, `Replica ${member.id}`),
        badges(healthBadge(member), roleBadges(status, member)),
      ),
      h("small", { class: "wrap" }, member.address),
    ),
    isDown ? h("div", { class: "problem" }, downSince(events, member.id) ?? "Not responding") : load(status, member),
    member.problems.map((problem) => h("p", { class: "problem" }, sentence(problem.text))),
  );
}

/**
 * Renders a replica's lag, and its share of the connected machines.
 * @param {ClusterStatus} status
 * @param {Member} member
 */
function load(status, member) {
  const { clients, healthy } = member;
  const total = status.members.reduce((sum, other) => sum + (other.clients ?? 0), 0);
  const share = h("div", { class: "topology-share" });
  share.style.setProperty("--share", `${(100 * (clients ?? 0)) / (total || 1)}%`);
  const lag = knownLag(status, member);
  const progress = lag === null ? "Lag unknown" : lag ? `${count(lag, "entry", "entries")} behind` : "No lag";
  return h(
    "div",
    { class: "topology-load" },
    h("span", {}, count(clients ?? 0, "machine")),
    h("span", { class: healthy ? "soft" : "remark" }, progress),
    share,
  );
}

/**
 * @param {string} title
 * @param {string} text
 */
function vacancy(title, text) {
  return h("div", { class: "topology-replica vacant" }, h("div", {}, h("h3", {}, title), h("small", {}, text)));
}
