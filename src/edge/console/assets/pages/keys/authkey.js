// The form that creates an auth key.

import { request } from "../../core/api.js";
import { form } from "../../ui/form.js";
import { ownerChoice } from "../approve/owner.js";
import { tagsField } from "../policy/pickers.js";
import { descriptionField, inDays, lifetimeField, splitList } from "./shared.js";

/** @typedef {import("../../types").App} App */
/** @typedef {import("../../types").AuthKey} AuthKey */
/** @typedef {import("../../ui/types").Field} Field */

/** The server's limit for a member's key. */
const MAX_MEMBER_DAYS = 90;

/** @type {Field} */
const OWNER_KIND = {
  name: "kind",
  label: "Machines belong to",
  type: "segmented",
  options: [
    { value: "user", label: "A user" },
    { value: "tags", label: "Tags" },
  ],
};

/** @type {Field[]} */
const SWITCHES = [
  {
    name: "reusable",
    label: "Reusable",
    type: "switch",
    hint: "The key can add more than one machine.",
    manual: "guides/adding-nodes#use-an-auth-key",
  },
  {
    name: "ephemeral",
    label: "Ephemeral",
    type: "switch",
    hint: "Machines are deleted after they go offline.",
    manual: "guides/adding-nodes#use-an-auth-key",
  },
  {
    name: "preapproved",
    label: "Pre-approved",
    type: "switch",
    hint: "Machines skip device approval.",
    manual: "guides/approvals#device-approval",
  },
];

/**
 * Shows the form in a dialog. Returns the key with its secret, or `undefined` if the user cancels.
 * @param {App} app
 */
export async function createAuthKey(app) {
  const { fields, create } = await authKeyForm(app);
  return /** @type {AuthKey | undefined} */ (await form("Create an auth key", fields, "Create", create));
}

/**
 * Returns the fields that apply to the signed-in user, and a function that creates a key from their values.
 * @param {App} app
 */
export async function authKeyForm(app) {
  const [owner, tags] = app.isMember
    ? []
    : await Promise.all([
        ownerChoice("User", ({ kind }) => kind === "user"),
        tagsField("Tagged machines have no user and no key expiry."),
      ]);
  /** @type {import("../../ui/form.js").Fields} */
  const fields = [
    descriptionField(),
    owner && OWNER_KIND,
    ...(owner?.fields ?? []),
    tags && { ...tags, required: true, when: ({ kind }) => kind === "tags" },
    {
      ...lifetimeField(1, app.isMember ? MAX_MEMBER_DAYS : undefined),
      hint: "Machines stay connected after the auth key expires.",
    },
    ...SWITCHES.filter(({ name }) => !app.isMember || name !== "preapproved"),
  ];
  /** @type {(values: Record<string, string>) => Promise<AuthKey>} */
  const create = async (values) => {
    const { preAuthKey } = await request("POST", "/preauthkey", {
      description: values.description || undefined,
      user: values.kind === "user" ? (await owner?.resolve(values))?.id : undefined,
      aclTags: splitList(values.tags),
      reusable: values.reusable === "true",
      ephemeral: values.ephemeral === "true",
      preapproved: values.preapproved === "true",
      expiration: inDays(values.days),
    });
    return preAuthKey;
  };
  return { fields, create };
}
