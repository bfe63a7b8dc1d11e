// Sets up an identity provider from a preset.

import { get } from "../../core/api.js";
import { currentTailnet, isHosted, withTailnet } from "../../core/tailnet.js";
import { linkButton, writeButton } from "../../ui/buttons.js";
import { copyable } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { notify } from "../../ui/toast.js";
import { splitList } from "../keys/shared.js";
import { moveUsers } from "./move-users.js";
import { saveSettings } from "./save.js";

/** @type {Record<string, { example: string, scopes: string[], settings?: Record<string, unknown>, isUnverified?: boolean }>} */
const PRESETS = {
  Google: {
    example: "https://accounts.google.com",
    scopes: [],
    settings: { "oidc.extra_params": { access_type: "offline", prompt: "consent" } },
  },
  "Microsoft Entra ID": {
    example: "https://login.microsoftonline.com/TENANT/v2.0",
    scopes: ["offline_access"],
    settings: { "oidc.trust_usernames": true },
  },
  Okta: { example: "https://example.okta.com", scopes: ["groups", "offline_access"] },
  Keycloak: { example: "https://id.example.com/realms/staff", scopes: ["offline_access"] },
  Authentik: {
    example: "https://id.example.com/application/o/quorumscale/",
    scopes: ["offline_access"],
    isUnverified: true,
  },
  "Pocket ID": {
    example: "https://id.example.com",
    scopes: ["groups"],
    // It issues long-lived refresh tokens without being asked.
    settings: { "oidc.refresh_interval": "1h" },
    isUnverified: true,
  },
  Other: { example: "https://id.example.com", scopes: [] },
};
/** One preset's values must not outlive a switch to another. */
const UNSET = Object.fromEntries(
  Object.values(PRESETS).flatMap(({ settings = {} }) => Object.keys(settings).map((key) => [key, null])),
);

/**
 * @param {string} server
 * @param {boolean} isConfigured
 */
export function providerActions(server, isConfigured) {
  const base = server.replace(/\/$/, "");
  const test = linkButton("Test login", withTailnet(`${base}/console/login/test`), {
    target: "_blank",
    hidden: !isConfigured,
  });
  return h(
    "div",
    { class: "actions" },
    writeButton("Set up single sign-on", () => setUp(base, test), { class: "main" }),
    test,
    isConfigured && writeButton("Move users from another provider", () => moveUsers()),
  );
}

/**
 * @param {string} server
 * @param {HTMLElement} test
 */
async function setUp(server, test) {
  const { settings } = await get("/settings");
  const [oldIssuer = "", oldClient = ""] = ["oidc.issuer", "oidc.client_id"].map((wanted) =>
    String(settings.find(({ key }) => key === wanted)?.value ?? ""),
  );
  const known = Object.keys(PRESETS).find((provider) => PRESETS[provider]?.example === oldIssuer) ?? "Other";
  const name = await form(
    "Set up single sign-on",
    [{ name: "provider", label: "Provider", options: Object.keys(PRESETS), value: oldIssuer ? known : undefined }],
    "Continue",
    (values) => values.provider,
  );
  const preset = PRESETS[String(name)];
  if (!preset) return;
  // Anyone can have a Google account.
  const isPublic = name === "Google";
  /** @type {import("../../ui/form.js").Fields} */
  const fields = [
    !isPublic && {
      name: "issuer",
      label: "Issuer URL",
      value: oldIssuer,
      hint: `For example, ${preset.example}`,
      required: true,
    },
    { name: "client", label: "Client ID", value: oldClient, required: true },
    {
      name: "secret",
      label: "Client secret",
      type: "password",
      required: !oldIssuer,
      placeholder: oldIssuer && "Unchanged",
    },
    {
      name: "who",
      label: "Who may join?",
      required: true,
      options: [
        oldIssuer ? { value: "unchanged", label: "Keep the current rules" } : { value: "", label: "Choose one" },
        { value: "domains", label: "People in certain email domains" },
        { value: "users", label: "People with certain email addresses" },
        { value: "approved", label: "People whom an admin approves" },
        ...(isPublic ? [] : [{ value: "everyone", label: "Everyone with an account at the provider" }]),
      ],
    },
    {
      name: "domains",
      label: "Allowed email domains",
      placeholder: "example.com",
      required: true,
      when: ({ who }) => who === "domains",
    },
    {
      name: "users",
      label: "Allowed email addresses",
      placeholder: "alice@example.com",
      required: true,
      when: ({ who }) => who === "users",
    },
    preset.isUnverified && {
      name: "addresses",
      label: "Who vouches for email addresses?",
      required: true,
      when: ({ who }) => who === "domains" || who === "users",
      options: [
        { value: "", label: "Choose one" },
        { value: "admins", label: `Only admins can set them in ${name}` },
        { value: "verified", label: `I have set up ${name} to report them as verified` },
      ],
      hint: `${name} reports addresses as unverified by default. If people can change their own, choose approval or restrict the application in ${name}.`,
    },
  ];
  /** @param {Record<string, string>} values */
  const save = async ({ issuer = preset.example, client, secret, who, domains = "", users = "", addresses }) => {
    const isNew = issuer !== oldIssuer;
    if (isNew && !secret) throw new Error("Enter the client secret for the new provider.");
    const changes = {
      // A preset only starts a provider off. Applying it again would undo what an admin has adjusted since.
      ...(isNew && {
        ...UNSET,
        ...preset.settings,
        "oidc.issuer": issuer,
        "oidc.email_verified_required": null,
        "oidc.pkce.enabled": true,
        "oidc.scope": ["openid", "profile", "email", ...preset.scopes],
      }),
      ...((isNew || client !== oldClient) && { "oidc.client_id": client }),
      ...(secret && { "oidc.client_secret": secret }),
      ...(who === "domains" && { "oidc.allowed_domains": splitList(domains) }),
      ...(who === "users" && { "oidc.allowed_users": splitList(users) }),
      ...(who === "approved" && { "users.approval": true }),
      ...(addresses && { "oidc.email_verified_required": addresses === "admins" ? false : null }),
    };
    if (Object.keys(changes).length === 0) {
      notify("Single sign-on is unchanged.");
      return;
    }
    const shown = Object.fromEntries(settings.map(({ key, value }) => [key, value]));
    const saved = await saveSettings(changes, shown);
    if (!saved) return;
    test.removeAttribute("hidden");
    const failure = saved.warnings.find((warning) => warning.startsWith("logins through "));
    if (failure) notify(`The settings were saved, but ${failure}.`, true);
    else notify("Single sign-on is set up. Use Test login to check its claims.");
    for (const warning of saved.warnings) if (warning !== failure) notify(`Warning: ${warning}`, true);
  };
  const description = [
    "At the provider, create a web application with this redirect URI:",
    copyable(`${server}/oidc/callback${isHosted() ? `/${currentTailnet()?.id}` : ""}`),
  ];
  await form(`Single sign-on: ${name}`, fields, "Save", save, { description });
}
