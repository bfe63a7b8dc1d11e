// Draws the path of a connection, and marks where it breaks.

import { h } from "../../ui/dom.js";
import { breakable } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";

/** @typedef {import("./types").Diagnosis} Diagnosis */
/** @typedef {import("./types").End} End */
/** @typedef {import("../../ui/types").IconName} IconName */
/** @typedef {"good" | "warn" | "bad" | "unknown"} State */

/** @type {Record<NonNullable<Diagnosis["viaRole"]>, [string, IconName]>} */
const ROLES = {
  subnetRouter: ["Subnet router", "route"],
  exitNode: ["Exit node", "exit"],
  serviceHost: ["Service host", "server"],
};

/** @type {Record<string, string>} */
const PROBLEMS = {
  unknownName: "Unknown name",
  keyExpired: "Key expired",
  awaitingApproval: "Not approved",
  userDisabled: "User disabled",
  lockedOut: "Locked out",
  offline: "Offline",
  policyDenied: "Denied by policy",
  postureNotMet: "Posture not met",
  sshDenied: "Denied by policy",
  noRoute: "No route",
  routeNotApproved: "Route not approved",
  exitNodeUnavailable: "No exit node",
  forwardingOff: "Forwarding off",
  noServiceHost: "No host",
  hostNotApproved: "Host not approved",
  hostDraining: "Host draining",
  portNotServed: "Port not served",
  routesNotAccepted: "Ignores routes",
  shieldsUp: "Shields up",
  sshOff: "SSH off",
  noResponse: "No response",
  noTunnel: "No tunnel",
  udpBlocked: "UDP blocked",
  hardNat: "Hard NAT",
};

/**
 * @param {import("../../types").App} app
 * @param {Diagnosis} diagnosis
 */
export function pathDiagram(app, diagnosis) {
  const { source, via, viaRole, destination, findings, cause } = diagnosis;
  /** @type {(end: End, role: string, symbol: IconName) => HTMLElement} */
  const place = (end, role, symbol) => {
    const own = findings.filter(({ nodeId, code }) => nodeId && nodeId === end.nodeId && code && PROBLEMS[code]);
    const problem = own.find(({ status }) => status === "failed") ?? own[0];
    const canOpen = end.nodeId && (!app.isMember || end === source);
    const name = canOpen ? h("a", { href: `#/machines/${end.nodeId}` }, end.name) : breakable(end.name);
    return stop(symbol, role, name, end.address !== end.name && end.address, problem);
  };
  const isOnNode = Boolean(cause?.nodeId) && [source, via, destination].some((end) => end?.nodeId === cause?.nodeId);
  const symbol = destination.nodeId ? "machine" : destination.name.startsWith("svc:") ? "service" : "globe";
  return h(
    "ol",
    { class: "diagnose-path", "aria-label": "The path from the source to the destination" },
    place(source, "Source", "machine"),
    tunnel(diagnosis, isOnNode),
    via && viaRole && [place(via, ...ROLES[viaRole]), link("unknown", "Not checked")],
    place(destination, "Destination", symbol),
  );
}

/**
 * Draws the way from the source to the next machine.
 * @param {Diagnosis} diagnosis
 * @param {boolean} isOnNode Whether a machine in the diagram already shows the cause.
 */
function tunnel({ path, verdict, cause }, isOnNode) {
  if (!path) {
    if (verdict !== "blocked") return link("unknown", "Not checked");
    return link("bad", (!isOnNode && PROBLEMS[cause?.code ?? ""]) || "Blocked");
  }
  const latency = `${path.latencyMs} ms round trip`;
  if (path.kind === "direct") return link("good", "Direct", latency);
  const isPeer = path.kind === "peerRelay";
  const state = isPeer ? "good" : "warn";
  const relay = stop(isPeer ? "machine" : "server", isPeer ? "Peer relay" : "Relay", breakable(path.through), latency);
  return [link(state, "Relayed"), relay, link(state, "Relayed")];
}

/**
 * @param {IconName} symbol
 * @param {string} role
 * @param {import("../../types").Children} name
 * @param {string | false | null} detail
 * @param {import("./types").Finding} [problem]
 */
function stop(symbol, role, name, detail, problem) {
  const state = problem && (problem.status === "failed" ? "bad" : "warn");
  return h(
    "li",
    { class: "diagnose-stop", "data-state": state },
    h("span", { class: "diagnose-symbol" }, icon(symbol)),
    h(
      "div",
      {},
      h("small", {}, role),
      h("strong", {}, name),
      detail && h("small", {}, breakable(detail)),
      problem && h("span", { class: `badge ${state}` }, PROBLEMS[problem.code ?? ""]),
    ),
  );
}

/**
 * @param {State} state
 * @param {string} label
 * @param {string} [detail]
 */
function link(state, label, detail) {
  return h(
    "li",
    { class: "diagnose-link", "data-state": state },
    h("span", { class: "diagnose-line" }, icon(state === "bad" ? "x-circle" : "chevron-right")),
    h("div", {}, h("strong", {}, label), detail && h("small", {}, detail)),
  );
}
