// The events that a webhook can subscribe to.

/** @typedef {import("../../ui/types").Field} Field */

/** A subscription to a category includes all of its events. */
const CATEGORIES = [
  {
    name: "categoryTailnetManagement",
    heading: "Tailnet management",
    label: "All machine, user and policy events",
    events: {
      nodeCreated: "Machine added",
      nodeNeedsApproval: "Machine needs approval",
      nodeApproved: "Machine approved",
      nodeNeedsSignature: "Machine needs a tailnet lock signature",
      nodeSigned: "Machine signed",
      nodeKeyExpiringInOneDay: "Machine key expires within a day",
      nodeKeyExpired: "Machine key expired",
      nodeDeleted: "Machine deleted",
      policyUpdate: "Policy updated",
      userCreated: "User created",
      userSuspended: "User disabled",
      userRestored: "User enabled",
      userRoleUpdated: "User role changed",
      userDeleted: "User deleted",
    },
  },
  {
    name: "categoryDeviceMisconfigurations",
    heading: "Misconfigurations",
    label: "All misconfiguration events",
    events: {
      subnetIPForwardingNotEnabled: "Subnet router has IP forwarding turned off",
      exitNodeIPForwardingNotEnabled: "Exit node has IP forwarding turned off",
    },
  },
  {
    name: "categoryClusterHealth",
    heading: "Cluster health",
    label: "All health alerts",
    optIn: true,
    events: {
      replicaDown: "Replica down",
      replicaBack: "Replica back",
      replicaWithdrawn: "Replica fails its probes",
      replicaRepaired: "Corrupt replica replaced",
      quorumLost: "Quorum lost",
      quorumRestored: "Quorum restored",
      clockCorrected: "Cluster time corrected",
      backupFailed: "Backup failed",
      certificateExpiring: "Certificate expires soon",
      routeUnavailable: "Route has no healthy router",
      serviceUnavailable: "Service has no healthy host",
      credentialSuspended: "Credential suspended",
      nodeOffline: "Watched machine offline",
      nodeOnline: "Watched machine back online",
    },
  },
  {
    name: "categoryApprovals",
    heading: "Approvals",
    label: "All approval requests",
    optIn: true,
    events: {
      loginNeedsApproval: "Login needs approval",
      sshCheckNeedsApproval: "SSH session needs approval",
      routeNeedsApproval: "Route needs approval",
      exitNodeNeedsApproval: "Exit node needs approval",
      serviceHostNeedsApproval: "Service host needs approval",
      accessNeedsApproval: "Access request needs approval",
      userNeedsApproval: "User needs approval",
      userApproved: "User approved",
    },
  },
];

/** @type {Record<string, string>} */
const LABELS = Object.assign({}, ...CATEGORIES.map(({ name, label, events }) => ({ [name]: label, ...events })));

export const DEFAULT_EVENTS = CATEGORIES.filter(({ optIn }) => !optIn).map(({ name }) => name);

/** @param {string} name */
export const eventLabel = (name) => LABELS[name] ?? name;

/**
 * Returns a switch for each category, and checkboxes for its events while the switch is off. Subscribed events that the
 * console doesn't offer are listed too, so that saving the form keeps them.
 * @param {string[]} current
 * @returns {Field[]}
 */
export function subscriptionFields(current) {
  /** @type {(name: string, extra: Partial<Field>) => Field} */
  const field = (name, extra) => ({
    name: `on-${name}`,
    label: eventLabel(name),
    type: "checkbox",
    checked: current.includes(name),
    ...extra,
  });
  const offered = CATEGORIES.flatMap(({ name, heading, events }) => [
    field(name, { type: "switch", heading, hint: "Turn this off to choose individual events." }),
    ...Object.keys(events).map((event) => field(event, { when: (values) => values[`on-${name}`] !== "true" })),
  ]);
  const others = current.filter((name) => !(name in LABELS));
  return [...offered, ...others.map((name, n) => field(name, n === 0 ? { heading: "Other events" } : {}))];
}

/** @param {Record<string, string>} values */
export function selectedSubscriptions(values) {
  const checked = Object.keys(values).filter((name) => name.startsWith("on-") && values[name] === "true");
  if (!checked.length) throw new Error("Select at least one event.");
  return checked.map((name) => name.slice("on-".length));
}
