// The Shares page: invitations in both directions, and the connected machines of other tailnets.

import { get, request, resync } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { badge, badges, onlineBadge, statusDot } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { copyValue } from "../../ui/copy.js";
import { confirm } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { breakable, count, relativeTime } from "../../ui/format.js";
import { card, definitions, emptyState, pageHeader, section } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, dataTable, keepFocus, pager } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { redraw } from "../cluster/follow.js";
import { few } from "../machines/labels.js";
import { acceptPage, pasteCode } from "./accept.js";

/** @typedef {import("./types").SentShare} SentShare */
/** @typedef {import("./types").ReceivedShare} ReceivedShare */
/** @typedef {import("./types").Guest} Guest */

const PAGE_SIZE = 25;
const RELOAD_INTERVAL = 2000;

/** @type {import("../../types").Page} */
export default async function sharesPage(app) {
  const [step, code] = app.path;
  if (step === "accept" && (code || !app.canWrite)) return acceptPage(app, code ?? "");
  const [sent, received, guests] = [sentTable(app.canWrite), receivedTable(app.canWrite), guestTable()];
  const identity = h("div");
  /** @param {import("./types").ShareList} shares */
  const render = (shares) => {
    sent.setRows(shares.sent.toReversed());
    received.setRows(byShare(shares.received));
    guests.setRows(shares.guests);
    redraw(identity, definitions([["This tailnet's externalID", copyValue(shares.tailnetId)]]));
  };
  await follow(app, () => get("/shares"), render, RELOAD_INTERVAL)();
  const header = pageHeader({
    title: "Shares",
    description: "Share machines with other tailnets on this cluster, and use the machines that they share.",
    manual: "guides/tailnets#share-a-node-by-invitation",
    actions: app.canWrite && writeButton("Accept an invitation", pasteCode, { class: "main", icon: "plus" }),
  });
  const connected = "The machines of other tailnets that a share or the policy connects with yours.";
  const policy = [
    "To share groups and tags, both tailnets list each other under ",
    h("code", {}, "externalTailnets"),
    " in their policies.",
  ];
  return h(
    "div",
    {},
    header,
    section({ title: "Sent" }, sent.element),
    section({ title: "Received" }, received.element),
    section({ title: "Connected machines", description: connected }, guests.element),
    card(
      { title: "Sharing by policy", description: policy, manual: "guides/tailnets#share-through-the-policy" },
      identity,
    ),
  );
}

/** @param {boolean} canWrite */
function sentTable(canWrite) {
  /** @param {SentShare} share */
  const actions = (share) => {
    const text = share.recipients.length
      ? `${count(share.recipients.length, "user loses", "users lose")} access immediately, and the link stops working.`
      : "The link stops working immediately.";
    return menu(`Actions for share ${share.id} of ${share.node}`, [
      canWrite && endItem(share.id, "Revoke", `Revoke this share of ${share.node}?`, text),
    ]);
  };
  /** @param {SentShare} share */
  const options = ({ isMultiUse, allowsExitNode, ports }) =>
    badges(
      badge(isMultiUse ? "Reusable" : "Single-use"),
      ports?.length ? badge(`Ports ${ports.join(", ")}`) : null,
      allowsExitNode && badge("Exit node", "info"),
    );
  const text = canWrite && [
    "Choose Share in a machine's menu on the ",
    h("a", { href: "#/machines" }, "Machines"),
    " page.",
  ];
  return pagedList({
    label: "Sent shares",
    key: (/** @type {SentShare} */ share) => share.id,
    columns: [
      { header: "Machine", cell: ({ nodeId, node }) => cell(h("a", { href: `#/machines/${nodeId}` }, node)) },
      { header: "Accepted by", cell: ({ recipients, problem }) => cell(names(recipients), inactive(problem)) },
      { header: "Invitation", cell: invitationStatus },
      { header: "Options", cell: options },
      { header: "", cell: actions },
    ],
    empty: () => emptyState({ title: "No machines are shared", text }),
  });
}

/** @param {SentShare} share */
function invitationStatus({ isOpen, expiresAt, isMultiUse, recipients }) {
  if (isOpen) return h("span", {}, "Expires ", relativeTime(expiresAt));
  const wasUsed = !isMultiUse && (recipients.length > 0 || Date.parse(expiresAt) > Date.now());
  return h("span", { class: "soft" }, wasUsed ? "Used" : "Expired");
}

/**
 * Groups the users who accepted the same invitation, because leaving a share applies to all of them.
 * @param {ReceivedShare[]} all
 */
function byShare(all) {
  /** @type {Map<string, { id: string, node: string, users: string[], problem: string | null }>} */
  const shares = new Map();
  for (const { id, node, user, problem } of all) {
    const known = shares.get(id);
    // The share is active if any of its users can reach the machine.
    shares.set(id, {
      id,
      node,
      users: [...(known?.users ?? []), user],
      problem: known ? known.problem && problem : problem,
    });
  }
  return [...shares.values()];
}

/** @param {boolean} canWrite */
function receivedTable(canWrite) {
  /** @typedef {ReturnType<typeof byShare>[number]} Row */
  /** @param {Row} row */
  const actions = ({ id, node, users }) => {
    const text = `The machines of ${few(users)} lose access immediately.`;
    return menu(`Actions for share ${id} of ${node}`, [
      canWrite && endItem(id, "Leave", `Leave the share of ${node}?`, text),
    ]);
  };
  return pagedList({
    label: "Received shares",
    key: (/** @type {Row} */ row) => row.id,
    columns: [
      { header: "Machine", cell: ({ node }) => copyValue(node) },
      { header: "Users", cell: ({ users, problem }) => cell(names(users), inactive(problem)) },
      { header: "", cell: actions },
    ],
    empty: () => emptyState({ title: "No invitations have been accepted" }),
  });
}

function guestTable() {
  /** @param {Guest} guest */
  const addresses = (guest) => guest.addresses.map((address) => h("div", {}, copyValue(address)));
  return pagedList({
    label: "Connected machines",
    key: (/** @type {Guest} */ guest) => guest.name,
    columns: [
      { header: "Machine", cell: ({ name, byPolicy }) => cell(breakable(name), byPolicy && "Allowed by the policy") },
      { header: "Addresses here", cell: (guest) => h("div", {}, addresses(guest)) },
      { header: "Can connect to", cell: ({ reaches }) => names(reaches) },
      { header: "Reachable from", cell: ({ reachedBy }) => names(reachedBy) },
      { header: "Status", cell: ({ isOnline }) => (isOnline ? onlineBadge() : statusDot("", "offline")) },
    ],
    empty: () => emptyState({ title: "No machines of other tailnets are connected" }),
  });
}

/** @param {string | null} problem */
const inactive = (problem) => problem && `Inactive: ${problem}`;

/** @param {string[]} list */
const names = (list) => h("span", { class: list.length ? "wrap" : "soft" }, few(list) || "None");

/**
 * @param {string} id
 * @param {string} verb
 * @param {string} title
 * @param {string} text
 * @returns {import("../../ui/types").MenuItem}
 */
function endItem(id, verb, title, text) {
  const action = async () => {
    if (!(await confirm({ title, text, action: `${verb} share` }))) return;
    await request("DELETE", `/shares/${id}`);
    notify("The share was removed.");
    resync();
  };
  return { label: verb, icon: "x", danger: true, writes: true, action };
}

/**
 * Creates a table that stays on its page when its rows are replaced.
 * @template T
 * @param {import("../../ui/types").TableOptions<T>} options
 */
function pagedList(options) {
  const [table, pages] = [dataTable(options), h("div")];
  let offset = 0;
  /** @param {T[]} rows */
  const setRows = (rows) => {
    if (offset >= rows.length) offset = 0;
    /** @param {number} start */
    const onPage = (start) => {
      offset = start;
      setRows(rows);
    };
    table.setRows(rows.slice(offset, offset + PAGE_SIZE));
    keepFocus(pages, () => show(pages, pager({ offset, limit: PAGE_SIZE, total: rows.length, onPage })));
  };
  return { element: h("div", {}, table.element, pages), setRows };
}
