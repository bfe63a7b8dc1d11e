// Invites another tailnet to use a machine.

import { request } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { copyable } from "../../ui/copy.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { date } from "../../ui/format.js";
import { EXIT_ROUTES } from "../machines/labels.js";

/** @typedef {import("./types").SentShare} SentShare */

/** @param {import("../machines/types").Machine} machine */
export async function share({ id, givenName, approvedRoutes, availableRoutes }) {
  const isExitNode = EXIT_ROUTES.some((route) => approvedRoutes.includes(route) && availableRoutes.includes(route));
  const fields = [
    { name: "ports", label: "Ports", placeholder: "443, 8000-8080", hint: "For all ports, enter 1-65535." },
    { name: "reusable", label: "Reusable", type: "switch", hint: "Several users can accept the invitation." },
    isExitNode && {
      name: "exit",
      label: "Allow use as an exit node",
      type: "switch",
      hint: "Recipients can send their internet traffic through this machine.",
    },
  ];
  const description = [
    "A user of another tailnet can connect to these ports. Without any, they need a policy rule for ",
    h("code", {}, "autogroup:shared"),
    ". The machine cannot connect back.",
  ];
  /** @param {Record<string, string>} values */
  const save = ({ reusable, exit, ports }) =>
    request("POST", "/shares", {
      nodeId: id,
      ports: ports?.match(/[^\s,]+/g) ?? undefined,
      isMultiUse: reusable === "true",
      allowsExitNode: exit === "true",
    });
  const sent = await form(`Share ${givenName}`, fields, "Create link", save, { description });
  if (sent) await showInvitation(/** @type {SentShare} */ (sent));
}

/** @param {SentShare} sent */
function showInvitation({ node, url, code, isMultiUse, expiresAt }) {
  return dialog(`Invitation to use ${node}`, (close) => [
    h(
      "p",
      {},
      "Send this link to an admin of the other tailnet. ",
      isMultiUse ? "It can be used repeatedly until " : "It works once, until ",
      date(expiresAt),
      ".",
    ),
    url && copyable(url),
    h("p", {}, "They can also paste this code on their Shares page:"),
    code && copyable(code),
    h("div", { class: "actions" }, button("Done", close, { class: "main" })),
  ]);
}
