// Invitations and account resets.

import { get, request, resync } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { hasApps } from "../../core/tailnet.js";
import { button, writeButton } from "../../ui/buttons.js";
import { copyable } from "../../ui/copy.js";
import { confirm, dialog } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { date, relativeTime } from "../../ui/format.js";
import { callout, card, section } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { consequences } from "../trash/undo.js";
import { deliveryState } from "./emails.js";
import { ROLES } from "./actions.js";

/** @typedef {import("../../../api").V1["UserInvite"]} Invite */

const NAME = {
  name: "name",
  label: "Name",
  hint: "Identifies the user in commands and in the policy.",
  required: true,
};
const EMAIL = { name: "email", label: "Email address", type: "email", placeholder: "Optional" };
const GUEST = { value: "guest", label: "Guest (applications only)" };

/** @param {Invite} invite */
function showLink(invite) {
  const { user, role, email, url, expiresAt, emailError, emailState, isExistingUser, warnings } = invite;
  resync();
  return dialog(`Invitation for ${user}`, (close) => [
    warnings?.map((warning) => callout("warn", "Reused name", warning)),
    emailError &&
      callout(
        "warn",
        emailState === "retrying" ? "The email is delayed, and will be retried" : "The email was not sent",
        emailError,
      ),
    h(
      "p",
      {},
      emailState === "sent"
        ? `This link was emailed to ${email}.`
        : emailState === "queued"
          ? `This link is being emailed to ${email}.`
          : "Send them this link.",
      " It is shown only now, and works once, until ",
      date(expiresAt),
      ".",
      isExistingUser && ` Anyone who opens it can sign in as the existing user ${user}.`,
      invite.guest
        ? " They are a guest, who can open only the applications that are granted to them."
        : ` Their role is ${ROLES.find(({ value }) => value === role)?.label ?? role}.`,
    ),
    copyable(url ?? ""),
    invite.certificateFingerprint && [
      h("p", {}, "Their browser will warn about the cluster's own certificate. Send them its SHA-256 fingerprint:"),
      copyable(invite.certificateFingerprint),
    ],
    h("div", { class: "actions" }, button("Done", close, { class: "main" })),
  ]);
}

export async function inviteUser() {
  const fields = [
    NAME,
    EMAIL,
    {
      name: "role",
      label: "Role",
      options: [{ value: "", label: "Unchanged (Member for a new user)" }, ...(hasApps() ? [GUEST] : []), ...ROLES],
    },
  ];
  const invite = await form("Invite a user", fields, "Create link", (values) =>
    request("POST", "/invites", values.role === GUEST.value ? { ...values, role: "", guest: true } : values),
  );
  if (invite) await showLink(/** @type {Invite} */ (invite));
}

/**
 * @param {import("../../types").User} user
 * @param {boolean} reset
 */
export async function inviteAgain({ id, name }, reset) {
  const text =
    "Their passkeys, password and sessions are deleted, their keys are revoked, and you get a new invitation link. Other credentials that they created are suspended until an admin adopts them. Their machines must log in again.";
  if (reset) {
    const details = [text, await consequences([`reset:${id}`])];
    if (!(await confirm({ title: `Reset the account of ${name}?`, text: details, action: "Reset" }))) return;
  }
  await showLink(await request("POST", "/invites", { name: `#${id}`, reset }));
}

/** @param {Invite} invite */
async function replaceLink({ user, email }) {
  await showLink(await request("POST", "/invites", { name: email || user }));
}

export function createOwnAccount() {
  return form("Create your account", [NAME, EMAIL], "Continue", async (values) => {
    const { url } = await request("POST", "/invites", { ...values, role: "admin" });
    location.assign(new URL(url ?? "").hash);
  });
}

export function accountOffer() {
  const description = "Sign in with a passkey or password next time, without a shell on the server.";
  return card({
    title: "Your admin account",
    description,
    actions: writeButton("Create my account", createOwnAccount),
  });
}

/** Offers a cluster operator to hand a hosted tailnet over to its first admin. */
export function adminOffer() {
  const invite = async () => {
    /** @param {Record<string, string>} values */
    const save = (values) => request("POST", "/invites", { ...values, role: "admin" });
    const created = await form("Invite an admin", [NAME, EMAIL], "Create link", save);
    if (created) await showLink(/** @type {Invite} */ (created));
  };
  const description = "Its admins manage only this tailnet, and have no access to the cluster.";
  return card({
    title: "This tailnet has no accounts yet",
    manual: "guides/tailnets#operators-and-tailnet-admins",
    description,
    actions: writeButton("Invite an admin", invite),
  });
}

/** @param {import("../../types").App} app */
export async function openInvites(app) {
  const element = h("div");
  /** @param {Invite} invite */
  const row = (invite) => [
    cell(invite.user, invite.email),
    deliveryState(invite.emailState, invite.emailError),
    relativeTime(invite.expiresAt),
    h(
      "div",
      { class: "actions" },
      writeButton("New link", () => replaceLink(invite), { class: "small" }),
      writeButton("Revoke", () => request("DELETE", `/invites/${invite.id}`).then(resync), { class: "small" }),
    ),
  ];
  /** @param {{ invites: Invite[] }} all */
  const render = (all) =>
    show(
      element,
      all.invites.length > 0 &&
        section(
          { title: "Open invitations" },
          pagedTable(["User", "Email", "Expires", "Actions"], all.invites.map(row), ""),
        ),
    );
  await follow(app, () => get("/invites"), render, 2000)();
  return element;
}
