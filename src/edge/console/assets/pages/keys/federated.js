// Federated identities.

import { request } from "../../core/api.js";
import { merge, update } from "../../core/update.js";
import { badge } from "../../ui/badges.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { date } from "../../ui/format.js";
import { emptyState, section } from "../../ui/layout.js";
import { sortableTable } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { KEYS, accessCells, accessFields, accessOf, clientMenu, loadClients, nameCell } from "./access.js";
import { createButton, reloadable } from "./shared.js";

/** @typedef {import("./access.js").Client} Client */

/** @param {import("../../types").App} app */
export function federatedIdentities(app) {
  return reloadable(app, async (reload) => {
    const rows = (await loadClients("federated")).map((identity) => [
      nameCell(identity),
      h("div", { class: "keys-claims" }, trustRules(identity)),
      ...accessCells(identity),
      date(identity.created),
      app.canWrite && clientMenu("federated identity", identity, () => editIdentity(identity, reload), reload),
    ]);
    return section(
      {
        title: "Federated identities",
        description: "Let CI jobs authenticate with their platform's token instead of a stored secret.",
        manual: "guides/ci",
        actions: app.canWrite && createButton("Create a federated identity", () => editIdentity(undefined, reload)),
      },
      sortableTable(
        ["Client", "Accepted tokens", "Scopes", "Tags", "Created", ""],
        rows,
        emptyState({ icon: "link", title: "No federated identities yet" }),
      ),
    );
  });
}

/** @param {Client} identity */
function trustRules({ issuer, subject, audience, customClaimRules }) {
  const rules = [["iss", issuer], ["sub", subject], ["aud", audience], ...Object.entries(customClaimRules ?? {})];
  const acceptsAnyone = /^\*+$/.test(subject ?? "") && !Object.keys(customClaimRules ?? {}).length;
  return [
    ...rules.map(([claim, value]) => h("div", {}, h("span", { class: "soft" }, `${claim}: `), value)),
    acceptsAnyone && badge("Accepts anyone at the issuer", "warn"),
  ];
}

/** @param {string | undefined} text */
function parseClaimRules(text) {
  const rules = (text ?? "").split(/\s+/).filter(Boolean);
  if (rules.every((rule) => /^[^{=]+=/.test(rule))) {
    const claims = Object.fromEntries(rules.map((rule) => rule.split(/=(.*)/, 2)));
    if (Object.keys(claims).length < rules.length) throw new Error("Enter only one rule for each claim.");
    return claims;
  }
  try {
    return JSON.parse(text ?? "");
  } catch {
    throw new Error("Enter the claim rules as NAME=PATTERN, separated by spaces, or as a JSON object.");
  }
}

/**
 * Edits a federated identity, or creates one if `identity` is undefined.
 * @param {Client | undefined} identity
 * @param {() => Promise<void>} reload
 */
async function editIdentity(identity, reload) {
  const fields = [...trustFields(identity), ...(await accessFields(identity, "auth_keys"))];
  const title = identity ? `Edit federated identity ${identity.id}` : "Create a federated identity";
  const saved = /** @type {Client | undefined} */ (
    await form(title, fields, identity ? "Save" : "Create", (values) => {
      const { issuer, subject, audience } = values;
      const customClaimRules = parseClaimRules(values.rules);
      const body = { keyType: "federated", issuer, subject, audience, customClaimRules, ...accessOf(values) };
      if (!identity) return request("POST", KEYS, body);
      return update(`${KEYS}/${identity.id}`, (current, headers) =>
        request("PUT", `${KEYS}/${identity.id}`, merge(identity, current, body), headers),
      );
    })
  );
  if (!saved) return;
  notify(`${identity ? "Updated" : "Created"} federated identity ${saved.id}.`);
  await reload();
}

/** @param {Client | undefined} identity */
function trustFields(identity) {
  const rules = identity?.customClaimRules ?? {};
  return [
    {
      name: "issuer",
      label: "Issuer",
      value: identity?.issuer,
      required: true,
      hint: "The URL in the token's iss claim, such as https://token.actions.githubusercontent.com",
    },
    {
      name: "subject",
      label: "Subject",
      value: identity?.subject,
      required: true,
      hint: "A pattern for the sub claim, such as repo:acme/web:* or repo:acme@123/web@456:*. At a public issuer, the subject or a claim rule must name your organization.",
    },
    {
      name: "audience",
      label: "Audience",
      value: identity?.audience,
      required: Boolean(identity),
      placeholder: identity ? "" : "Generated if empty",
    },
    {
      name: "rules",
      label: "Claim rules",
      value: Object.keys(rules).length ? JSON.stringify(rules) : "",
      hint: "Optional patterns for other claims, as NAME=PATTERN separated by spaces, or as a JSON object.",
    },
  ];
}
