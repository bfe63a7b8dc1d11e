// The domains whose users are provisioned through SCIM.

import { get, request } from "../../core/api.js";
import { button, writeButton } from "../../ui/buttons.js";
import { copyable } from "../../ui/copy.js";
import { confirm, dialog, reveal } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { callout, help } from "../../ui/layout.js";
import { cell, table } from "../../ui/table.js";

export async function manageScim() {
  const { connections } = await get("/scim");
  await dialog("SCIM provisioning", (close) => {
    const rows = connections.map(({ domain, hasToken, users, groups }) => [
      cell(domain, `${count(users, "user")}, ${count(groups, "group")}${hasToken ? "" : ", token revoked"}`),
      writeButton("Disconnect", () => disconnect(domain).then(close), { class: "small" }),
    ]);
    return [
      help(
        "Your identity provider creates and deactivates users, and keeps their groups current.",
        "guides/oidc#provision-users-with-scim",
      ),
      table(["Domain", "Actions"], rows, "No domain is connected."),
      connections.map(missingLinks),
      h(
        "div",
        { class: "actions" },
        button("Close", close),
        writeButton("Create a token", () => connect().then(close), { class: "main" }),
      ),
    ];
  });
}

/** @param {import("../../../api").V1["ScimConnection"]} connection */
function missingLinks({ domain, issuer, warning, unlinkedUsers = [], unprovisionedUsers = [] }) {
  /** @param {string[]} all */
  const names = (all) => all.slice(0, 10).join(", ") + (all.length > 10 ? ` and ${all.length - 10} more` : "");
  return [
    unprovisionedUsers.length > 0 &&
      callout(
        "warn",
        `${domain} cannot deactivate ${count(unprovisionedUsers.length, "user")}`,
        `${names(unprovisionedUsers)} logged in without a matching record. Provision them, or merge them if they have a second user.`,
      ),
    warning && callout("warn", `Logins are not linked to ${domain}`, `${warning}.`),
    issuer && unlinkedUsers.length > 0 && help(`Not linked to a login yet in ${domain}: ${names(unlinkedUsers)}.`),
  ];
}

function connect() {
  const fields = [
    {
      name: "domain",
      label: "Domain",
      placeholder: "example.com",
      hint: "Policies use group:NAME@DOMAIN. A new token replaces the domain's previous one.",
      required: true,
    },
    {
      name: "linkBy",
      label: "Match logins by",
      options: [
        { value: "", label: "The default, or the domain's current choice" },
        { value: "email", label: "External ID or email address" },
        { value: "external-id", label: "External ID only" },
      ],
    },
    {
      name: "issuer",
      label: "Issuer URL",
      placeholder: "Optional",
      hint: "Needed for a partner's directory, or if no one has logged in yet.",
    },
  ];
  return form("Create a SCIM token", fields, "Create", async ({ domain, linkBy, issuer }) =>
    showToken(await request("POST", "/scim", { domain, linkBy: linkBy || undefined, issuer: issuer || undefined })),
  );
}

/** @param {{ token: string, url: string, warning: string | null }} connection */
async function showToken({ token, url, warning }) {
  const unlinked = warning && callout("warn", "Check the issuer", `${warning}.`);
  await reveal("SCIM token", token, help("Enter it at your provider with this URL:"), copyable(url), unlinked);
}

/** @param {string} domain */
async function disconnect(domain) {
  const question = {
    title: `Disconnect ${domain}?`,
    text: "Its groups are removed, and its users remain.",
    action: "Disconnect",
  };
  if (await confirm(question)) await request("DELETE", `/scim/${domain}`);
}
