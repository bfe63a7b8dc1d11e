// The steps for recovering from the loss of the quorum.

import { copyable } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { card, manualLink } from "../../ui/layout.js";

/** @param {import("../../types").ClusterStatus | null} status */
export function recoverySteps(status) {
  const down = status?.members.filter((member) => member.role !== "learner" && !member.healthy) ?? [];
  const names = down.length
    ? new Intl.ListFormat("en").format(down.map(({ id, address }) => `replica ${id} (${address})`))
    : "the replicas that are down";
  return card(
    { title: "Recover the cluster", class: "cluster-recovery" },
    h(
      "p",
      {},
      `Start or reconnect ${names}, and check their logs. As soon as a majority is running, the cluster and this page recover automatically, and no data is lost.`,
    ),
    h("h3", {}, "If a majority is lost permanently"),
    h("p", { class: "remark" }, "Do not continue while the other replicas may only be unreachable."),
    status?.pods ? podSteps() : serviceSteps(),
  );
}

function podSteps() {
  return [
    h(
      "p",
      {},
      "Run this in a surviving pod. The other pods then join it. ",
      manualLink("guides/kubernetes#a-majority-of-the-volumes-is-lost"),
    ),
    copyable("quorumscale cluster recover --production"),
  ];
}

function serviceSteps() {
  const steps = [
    ["Save a backup on each survivor.", "sudo quorumscale backup save survivor.snapshot --stale"],
    ["Stop one survivor.", "sudo systemctl stop quorumscale"],
    // The command refuses to run as root, because the service could not open the files that it creates.
    ["Turn it into a new cluster.", "sudo runuser -u quorumscale -- quorumscale cluster recover --production"],
    ["Start it again, and invite new replicas.", "sudo systemctl start quorumscale"],
  ];
  return [
    h(
      "ol",
      {},
      steps.map(([text, command = ""]) => h("li", {}, text, copyable(command))),
    ),
    h(
      "p",
      { class: "soft" },
      "These commands are for the systemd service. The manual covers ",
      manualLink("guides/outages#recover-from-a-survivor", "other installations"),
      " and ",
      manualLink("guides/kubernetes#a-majority-of-the-volumes-is-lost", "Kubernetes"),
      ".",
    ),
  ];
}
