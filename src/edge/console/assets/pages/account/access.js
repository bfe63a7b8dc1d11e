// Access requests, for their authors and for admins, and what a user can reach.

import { get, request, resync } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { query, setQuery } from "../../core/url.js";
import { statusDot } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { copyValue } from "../../ui/copy.js";
import { h, show } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { relativeTime } from "../../ui/format.js";
import { callout, help, section } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { portLabel } from "../machines/explain.js";
import { getOptional } from "./optional.js";

/** @typedef {import("../../types").App} App */
/** @typedef {import("./types").AccessRequests} AccessRequests */

const MANUAL = "guides/accounts#access-requests";
const RELOAD_INTERVAL = 1000;
const DURATIONS = Object.entries({
  "15 minutes": 900,
  "1 hour": 3600,
  "4 hours": 14400,
  "1 day": 86400,
  "1 week": 604800,
  "30 days": 2592000,
});

/** @type {(label: string, send: () => Promise<unknown>) => HTMLElement} */
const action = (label, send) => writeButton(label, () => send().then(resync), { class: "small" });

/**
 * Returns an element that follows a resource, and is empty if there is none.
 * @template T
 * @param {App} app
 * @param {() => Promise<T | null>} load
 * @param {(data: T) => import("../../types").Children} render
 */
export async function live(app, load, render) {
  const element = h("div");
  await follow(app, load, (data) => show(element, data && render(data)), RELOAD_INTERVAL)();
  return element;
}

/** @param {import("./types").AccessRequest} item */
function state({ status, endsAt, duration }) {
  if (status === "active") return cell(statusDot("good", "Active"), ["Ends ", relativeTime(endsAt)]);
  if (status === "pending") return cell(statusDot("warn", "Pending"), `Duration: ${duration}`);
  return statusDot("", status === "ended" ? "Ended" : "Rejected");
}

/**
 * @param {AccessRequests} rules
 * @param {string} [group] The group to preselect.
 */
function ask({ requestableGroups, maxSeconds }, group) {
  const options = DURATIONS.filter(([, seconds]) => seconds <= maxSeconds).map(([label, seconds]) => ({
    label,
    value: `${seconds}s`,
  }));
  if (options.at(-1)?.value !== `${maxSeconds}s`)
    options.push({ label: "As long as allowed", value: `${maxSeconds}s` });
  const fields = [
    { name: "group", label: "Group", options: requestableGroups, value: group },
    { name: "duration", label: "Duration", options, value: "3600s" },
    { name: "reason", label: "Reason", required: true, maxlength: 200 },
  ];
  return form("Request access", fields, "Send request", (values) =>
    request("POST", "/account/access", values).then(resync),
  );
}

/** @param {App} app */
export function ownRequests(app) {
  return live(
    app,
    () => getOptional("/account/access"),
    (/** @type {AccessRequests} */ all) => {
      // An application's refusal links here with the group that would give access.
      const wanted = query().get("request");
      if (wanted) setQuery({ request: "" });
      const isPending = all.requests.some(({ group, status }) => group === wanted && status === "pending");
      if (wanted && all.requestableGroups.includes(wanted) && !isPending) void ask(all, wanted);
      const rows = all.requests.map((item) => [
        cell(item.group, item.reason),
        state(item),
        item.endsAt &&
          action(item.status === "active" ? "End now" : "Withdraw", () =>
            request("DELETE", `/account/access/${item.id}`),
          ),
      ]);
      const actions = all.requestableGroups.length > 0 && writeButton("Request access", () => ask(all));
      return (
        (actions || rows.length > 0) &&
        section(
          { title: "Temporary access", actions },
          pagedTable(["Group", "Status", "Actions"], rows, "No requests yet.", 5),
        )
      );
    },
  );
}

/**
 * @param {App} app
 * @param {(pending: number) => void} onCount
 */
export function requestsToDecide(app, onCount) {
  /** @type {(...buttons: import("../../types").Children[]) => HTMLElement | false} */
  const actions = (...buttons) => app.canWrite && h("div", { class: "actions" }, buttons);
  return live(
    app,
    () => get("/access"),
    (/** @type {AccessRequests} */ { requests, unapprovedUsers, undefinedGroups }) => {
      onCount(unapprovedUsers.length + requests.filter(({ status }) => status === "pending").length);
      const rows = [
        ...unapprovedUsers.map(({ id, name, email }) => [
          cell(name, email),
          statusDot("warn", "New user"),
          actions(
            action("Reject", () => request("POST", `/user/${id}/offboard`)),
            action("Approve", () => request("POST", `/user/${id}/enable`)),
          ),
        ]),
        ...requests.map((item) => [
          cell(`${item.user} in ${item.group}`, item.reason),
          state(item),
          actions(
            action(item.status === "active" ? "Revoke" : "Reject", () => request("DELETE", `/access/${item.id}`)),
            item.status === "pending" && action("Approve", () => request("POST", `/access/${item.id}/approve`)),
          ),
        ]),
      ];
      return [
        undefinedGroups.map((group) =>
          callout("warn", "", `${group} cannot be requested until you define it in the policy.`),
        ),
        rows.length > 0 && [
          section(
            { title: "People", description: "Admins cannot approve their own requests.", manual: MANUAL },
            pagedTable(["Request", "Status", "Actions"], rows, "", 10),
          ),
          section({ title: "Machines" }),
        ],
      ];
    },
  );
}

/** @param {App} app */
export function reachable(app) {
  /** @param {{ nodes: { name: string, addresses: string[], online: boolean, ports?: import("../../types").OpenPorts[] }[], services: string[], servicePorts?: Record<string, string[]>, hasMore: boolean }} all */
  const render = ({ nodes, services, servicePorts, hasMore }) => {
    const rows = [
      ...services.map((name) => [name, servicePorts?.[name]?.join(", ") ?? "", "Service"]),
      ...nodes.map(({ name, addresses, online, ports = [] }) => [
        cell(copyValue(name), addresses[0]),
        ports.map(portLabel).join(", "),
        online ? statusDot("good", "Online") : statusDot("", "Offline"),
      ]),
    ];
    const empty = "Your machines cannot connect to anyone else's yet.";
    return section(
      { title: "What you can reach" },
      pagedTable(["Name", "Ports", "Status"], rows, empty, 10),
      hasMore && help("Your Tailscale app lists more machines."),
    );
  };
  return live(app, () => getOptional("/account/reachable"), render);
}
