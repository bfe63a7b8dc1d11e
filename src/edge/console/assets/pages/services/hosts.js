// The hosts of a service, and their approval.

import { request } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { emptyState, section } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, table } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { pathOf } from "./actions.js";
import { hostStatus } from "./labels.js";

/** @typedef {import("./types").Host} Host */
/** @typedef {import("./types").Service} Service */
/** @typedef {import("./types").Reload} Reload */

const APPROVERS = { none: null, rejected: null, auto: "Policy", manual: "Admin" };

/**
 * @param {Service} service
 * @param {boolean} canWrite
 * @param {Reload} reload
 */
export function hosts(service, canWrite, reload) {
  const rows = service.hosts.map((host) => [
    cell(h("a", { class: "wrap", href: `#/machines/${host.nodeId}` }, host.name)),
    cell(hostStatus(host), explanation(host)),
    APPROVERS[host.approval],
    host.ports.join(", ") || null,
    host.clients,
    canWrite && actions(service, host, reload),
  ]);
  return section(
    {
      title: "Hosts",
      description: "Approved hosts receive the service's traffic.",
      manual: "guides/services#check-the-hosts",
    },
    table(
      ["Host", "Status", "Approved by", "Ports", "Clients", ""],
      rows,
      emptyState({ title: "No machine advertises this service yet" }),
    ),
  );
}

/**
 * Returns the reason that a host has no clients. The next step is omitted where the page has an action for it.
 * @param {Host} host
 */
function explanation({ state, reason, nextStep }) {
  const hasAction = ["needs-approval", "rejected"].includes(state) || nextStep.includes("services rebalance");
  const [step, command] = nextStep.split(/(?<=[Rr]un:) /);
  return reason !== "" && [reason, !hasAction && [` ${step} `, command && h("code", {}, command)]];
}

/**
 * @param {Service} service
 * @param {Host} host
 * @param {Reload} reload
 */
function actions(service, host, reload) {
  /** @type {(decision: "approve" | "reject" | "reset", result: string) => Promise<void>} */
  const decide = async (decision, result) => {
    await request("POST", `${pathOf(service.name)}/hosts/${host.nodeId}/${decision}`);
    notify(`${host.name} ${result} ${service.name}.`);
    await reload();
  };
  const approve = () => decide("approve", "was approved as a host of");
  const reject = () => decide("reject", "was rejected as a host of");
  const reset = () => decide("reset", "now follows autoApprovers for");
  const revoke = async () => {
    const text = "Its clients move to other hosts, if there are any. This overrides autoApprovers in the policy.";
    if (await confirm({ title: `Revoke the approval of ${host.name}?`, text, action: "Revoke" })) await reject();
  };
  if (host.approval === "none")
    return h(
      "div",
      { class: "actions" },
      writeButton("Reject", reject, { class: "small" }),
      writeButton("Approve host", approve, { class: "main small" }),
    );
  const isRejected = host.approval === "rejected";
  return menu(`Actions for ${host.name}`, [
    isRejected && { label: "Approve host", icon: "check", writes: true, action: approve },
    isRejected && { label: "Reset approval", icon: "refresh", writes: true, action: reset },
    !isRejected && { label: "Revoke approval", icon: "x-circle", danger: true, writes: true, action: revoke },
  ]);
}
