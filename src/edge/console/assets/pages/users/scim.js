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
  /** @type {{ connections: { domain: string, hasToken: boolean, users: number, groups: number }[] }} */
  const { connections } = await get("/scim");
  await dialog("SCIM provisioning", (close) => {
    const rows = connections.map(({ domain, hasToken, users, groups }) => [
      cell(domain, `${count(users, "user")}, ${count(groups, "group")}${hasToken ? "" : ", token revoked"}`),
      writeButton("Disconnect", () => disconnect(domain).then(close), { class: "small" }),
    ]);
    return [
      help("Your identity provider creates and deactivates users, and keeps their groups current.", "guides/scim"),
      table(["Domain", "Actions"], rows, "No domain is connected."),
      h(
        "div",
        { class: "actions" },
        button("Close", close),
        writeButton("Create a token", () => connect().then(close), { class: "main" }),
      ),
    ];
  });
}

function connect() {
  const hint = "Policies use group:NAME@DOMAIN. A new token replaces the domain's previous one.";
  return form(
    "Create a SCIM token",
    [{ name: "domain", label: "Domain", placeholder: "example.com", hint, required: true }],
    "Create",
    async (values) => {
      const { token, url, issuer } = await request("POST", "/scim", values);
      const unlinked = callout(
        "warn",
        "",
        "If you set up single sign-on later, create a new token to link its logins.",
      );
      await reveal(
        "SCIM token",
        token,
        help("Enter it at your provider with this URL:"),
        copyable(url),
        !issuer && unlinked,
      );
    },
  );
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
