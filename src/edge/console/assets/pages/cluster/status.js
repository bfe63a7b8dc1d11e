// The cluster status components that the Overview and Cluster pages share.

import { settingHref } from "../../core/url.js";
import { badge } from "../../ui/badges.js";
import { copyValue } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { callout, manualLink } from "../../ui/layout.js";

/** @typedef {import("../../types").ClusterStatus} ClusterStatus */
/** @typedef {import("../../types").Member} Member */
/** @typedef {import("../../types").Children} Children */

/** @param {Member} member */
export const isVoter = (member) => member.role !== "learner";

/** @param {Member} member */
const isCutOff = (member) => member.problems.some(({ kind }) => kind === "cut-off" || kind === "leader-unreachable");

/** @param {Member} member */
export const isHealthy = (member) => member.healthy && member.problems.length === 0;

/**
 * Returns true if the cluster has a quorum. Detecting quorum loss takes seconds, so this also counts the voters.
 * @param {ClusterStatus} status
 */
export function hasQuorum(status) {
  const voters = status.members.filter(isVoter);
  return (
    status.has_quorum &&
    status.leader !== null &&
    voters.filter((member) => member.healthy || isCutOff(member)).length * 2 > voters.length
  );
}

/**
 * Returns a replica's lag, or null if it is unknown. Without a quorum, unreachable replicas may have newer entries.
 * @param {ClusterStatus} status
 * @param {Member} member
 */
export const knownLag = (status, member) => (hasQuorum(status) ? member.lag : null);

/**
 * Returns the headline and the next step.
 * @param {ClusterStatus} status
 * @param {Children} [link] A link to the details, which is shown when a replica is unhealthy.
 */
export function verdict(status, link) {
  const unhealthy = status.members.filter((member) => !isHealthy(member));
  const tally = `${status.members.length - unhealthy.length} of ${count(status.members.length, "replica")} healthy`;
  if (status.outside) return notice("bad", `Replica ${status.answered_by} is not part of the cluster`, status.outside);
  if (!hasQuorum(status))
    return notice(
      "bad",
      `No quorum: ${tally}`,
      "Nothing can be changed. Machines keep their existing connections.",
      ...unhealthy.map(remedy),
      link,
    );
  if (status.revocations_accepted)
    return notice("bad", "The cluster accepts only essential changes, such as revocations", status.writes_refused);
  if (status.writes_refused) return notice("bad", "The cluster refuses changes", status.writes_refused);
  if (status.joins_fail) return notice("bad", "Machines cannot join", sentence(status.joins_fail), link);
  if (status.forming) return notice("bad", "The cluster is still forming", sentence(status.forming), link);
  if (status.unstable)
    return notice("bad", "The cluster is unstable", sentence(status.unstable), ...unhealthy.map(remedy), link);
  if (unhealthy.length > 0)
    return notice(
      "warn",
      status.failures_tolerated > 0
        ? `${count(unhealthy.length, "replica needs", "replicas need")} attention`
        : "The cluster cannot tolerate another failure",
      [
        `${tally}.`,
        status.failures_tolerated > 0 && ` The cluster tolerates ${count(status.failures_tolerated, "more failure")}.`,
      ],
      ...unhealthy.map(remedy),
      link,
    );
  if (status.joins_degraded) return notice("warn", "An address needs attention", sentence(status.joins_degraded), link);
  if (status.members.length === 1) return notice("good", "The server is healthy");
  return notice("good", "The cluster is healthy", failureTolerance(status));
}

/** @param {ClusterStatus} status */
function failureTolerance({ failures_tolerated: tolerated }) {
  return tolerated === 0
    ? "It cannot tolerate the failure of a replica."
    : `It tolerates the failure of ${count(tolerated, "replica")}.`;
}

/**
 * Returns the cluster's warnings, if it has any.
 * @param {ClusterStatus} status
 */
export function warningList({ warnings }) {
  const items = warnings.map((warning) => h("li", {}, sentence(warning)));
  return (
    items.length > 0 && callout("warn", count(items.length, "warning"), h("ul", { class: "cluster-warnings" }, items))
  );
}

/**
 * Returns the warning about a single point of failure, if there is one.
 * @param {ClusterStatus} status
 */
export function singlePointOfFailure({ client_access: access, members }) {
  return (
    members.length > 1 &&
    access?.single_point_of_failure &&
    notice("warn", "Single point of failure", sentence(access.single_point_of_failure), [
      settingLink("cluster.virtual_ip", "Set a virtual IP"),
      " or ",
      settingLink("server_url", "change the server URL"),
      ". Behind a load balancer, ",
      settingLink("cluster.load_balancer", "turn off this warning"),
      ". ",
      manualLink("guides/client-access#single-point-of-failure"),
    ])
  );
}

/**
 * Returns the terms and definitions that describe how machines reach the cluster.
 * @param {ClusterStatus} status
 * @returns {Children[][]}
 */
export function clientAccess({ client_access: access, server_url: url }) {
  const address = ["Server URL", copyValue(access?.server_url || url)];
  if (!access?.virtual_ip) return [address];
  const holder = access.virtual_ip_holder;
  const location = holder === null ? badge("No replica holds it", "bad") : `on replica ${holder}`;
  const problems = access.virtual_ip_problems.map((problem) => h("p", { class: "problem" }, problem));
  return [address, ["Virtual IP", [access.virtual_ip, " ", location, problems]]];
}

/**
 * @param {ClusterStatus} status
 * @param {Member} member
 */
export function roleBadges(status, member) {
  return [
    member.id === status.leader && hasQuorum(status) && badge("Leader", "info", { icon: "star" }),
    !isVoter(member) && badge("Learner"),
    member.id === status.preferred_leader && badge("Preferred leader"),
    status.witnesses?.includes(member.id) && badge("Witness"),
    member.id === status.client_access?.virtual_ip_holder && badge("Virtual IP"),
  ];
}

/** @param {Member} member */
export function healthBadge(member) {
  if (member.term === null) return badge("Down", "bad");
  return isHealthy(member) ? badge("Healthy", "good") : badge("Unhealthy", "warn");
}

/**
 * @param {string} key
 * @param {string} text
 */
export function settingLink(key, text) {
  return h("a", { href: settingHref(key) }, text);
}

/** @param {Member} member */
function remedy({ id, address, problems, term }) {
  const advice =
    term === null
      ? "start or reconnect it, and check its log"
      : "it is behind the leader; check its log if it does not catch up";
  return `Replica ${id} (${address}): ${problems[0]?.text ?? advice}.`;
}

/**
 * Formats a server message, which is a lowercase fragment, as a sentence.
 * @param {string} text
 */
export function sentence(text) {
  // The console links to the manual instead of naming its files, and a key such as server_url keeps its case.
  const result = text
    .replace(/; see docs\/\S+\.md/, "")
    .replace(/^[a-z](?=[a-z']* )/, (letter) => letter.toUpperCase());
  return /[.?!]$/.test(result) ? result : `${result}.`;
}

/**
 * @param {"good" | "warn" | "bad"} kind
 * @param {string} headline
 * @param {...Children} paragraphs
 */
function notice(kind, headline, ...paragraphs) {
  return callout(
    kind,
    headline,
    paragraphs.map((text) => text && h("p", {}, text)),
  );
}
