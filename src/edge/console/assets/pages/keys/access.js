// The scopes, tags and actions that OAuth clients and federated identities have in common.

import { get, request } from "../../core/api.js";
import { isHosted } from "../../core/tailnet.js";
import { badge, badges, tagBadge } from "../../ui/badges.js";
import { copyValue } from "../../ui/copy.js";
import { menu } from "../../ui/menu.js";
import { cell } from "../../ui/table.js";
import { tagsField } from "../policy/pickers.js";
import { confirmedItem, descriptionField, splitList } from "./shared.js";

/** @typedef {import("../../types").OauthClient & { created: string }} Client */

export const KEYS = "/api/v2/tailnet/-/keys";

/** The API accepts any scope for compatibility with Tailscale's tools, but only these have an effect. */
const SCOPES = [
  "auth_keys",
  "oauth_keys",
  "federated_keys",
  "devices:core",
  "devices:routes",
  "devices:posture_attributes",
  "device_invites",
  "dns",
  "policy_file",
  "feature_settings",
  "services",
  "users",
  "webhooks",
  "log_streaming",
  "logs:configuration",
  "tailnets",
  "all",
];

/** @param {"client" | "federated"} type */
export async function loadClients(type) {
  const { keys } = await get(KEYS);
  return keys.filter((key) => key.keyType === type).sort((a, b) => Date.parse(b.created) - Date.parse(a.created));
}

/** @param {Client} client */
export const nameCell = ({ id, description }) => (description ? cell(description, copyValue(id)) : copyValue(id));

/** @param {Client} client */
export const accessCells = ({ scopes, tags }) => [
  badges(scopes?.map((scope) => badge(scope))),
  badges(tags?.map((tag) => tagBadge(tag))),
];

/**
 * @param {string} noun
 * @param {Client} client
 * @param {() => unknown} edit
 * @param {import("./shared.js").Reload} reload
 */
export function clientMenu(noun, { id }, edit, reload) {
  const [name, text] = [`${noun} ${id}`, "Its tokens will stop working immediately."];
  const target = `${id.startsWith("fed-") ? "federated-identity" : "oauth-client"}:${id}`;
  return menu(`Actions for ${name}`, [
    { label: "Edit", icon: "edit", writes: true, action: edit },
    confirmedItem({ verb: "Delete", name, text, target }, () => request("DELETE", `${KEYS}/${id}`), reload),
  ]);
}

/**
 * @param {Client | undefined} current
 * @param {string} defaultScopes
 * @returns {Promise<import("../../ui/types").Field[]>}
 */
export async function accessFields(current, defaultScopes) {
  const tags = await tagsField("The tags that it may assign. Required for auth_keys and devices:core.");
  const scopes = SCOPES.filter((scope) => scope !== "tailnets" || !isHosted());
  return [
    descriptionField(current?.description),
    {
      name: "scopes",
      label: "Scopes",
      type: "tags",
      options: [...scopes, ...scopes.map((scope) => `${scope}:read`)],
      vocabulary: { noun: "scope", prefix: "", unknown: "is not a scope. Choose one of the suggestions." },
      value: current?.scopes?.join(" ") ?? defaultScopes,
      required: true,
      hint: "Type :read to list the read-only scopes.",
    },
    { ...tags, value: current?.tags?.join(",") },
  ];
}

/**
 * Converts the values of the fields to a request.
 * @param {Record<string, string>} values
 */
export function accessOf({ description, scopes, tags }) {
  return { description, scopes: splitList(scopes), tags: splitList(tags) };
}
