import { request, get, onResync, roleName } from "./api.js";
import { badge, confirm, form, h, notify, reveal, show, table, relativeTime, writeButton } from "./dom.js";

const KEYS = "/api/v2/tailnet/-/keys";

const DAY = 86400000;

/** @type {import("./types").Page} */
export default async function keys(app) {
  if (app.isMember) return ownKeys(app);
  const container = h("div");
  const render = async () => {
    const [{ preAuthKeys }, { apiKeys }, { sessions }, oauth, { users }, idTokens] = await Promise.all([
      get("/preauthkey"),
      get("/apikey"),
      get("/console/sessions"),
      get(KEYS),
      get("/user"),
      // The replica that responds may not be upgraded yet.
      get("/id-tokens").catch(() => undefined),
    ]);
    /** @type {(type: string) => import("./types").OauthClient[]} */
    const ofType = (type) => oauth.keys.filter((/** @type {{ keyType: string }} */ key) => key.keyType === type);
    /** @param {string} label @param {string} text @param {() => Promise<unknown>} action */
    const remove = (label, text, action) =>
      app.canWrite &&
      writeButton(
        "Delete",
        async () => {
          if (await confirm({ title: `Delete ${label}?`, text, action: "Delete" })) {
            await action();
            notify(`Deleted ${label}.`);
            await render();
          }
        },
        { class: "danger" },
      );
    show(
      container,
      h(
        "section",
        {},
        h("h2", {}, "Auth keys"),
        h("p", { class: "soft" }, "Auth keys add machines without an interactive login."),
        app.canWrite && writeButton("Create an auth key", () => createAuthKey(users, render)),
        table(
          ["Auth key", "Owner", "Type", "Expires", ""],
          preAuthKeys.map((/** @type {import("./types").AuthKey} */ key) => [
            key.key,
            key.aclTags.length ? key.aclTags.join(", ") : key.user?.name,
            usage(key),
            expiry(key.expiration),
            h(
              "div",
              { class: "actions" },
              app.canWrite && isUsable(key) && expireButton(key, render),
              remove(`auth key ${key.id}`, "Machines that joined with it are not affected.", () =>
                request("DELETE", `/preauthkey?id=${key.id}`),
              ),
            ),
          ]),
          "There are no auth keys.",
        ),
      ),
      h(
        "section",
        {},
        h("h2", {}, "API keys"),
        h("p", { class: "soft" }, "API keys authenticate scripts and remote use of the command line."),
        app.canWrite && writeButton("Create an API key", () => create(render)),
        table(
          ["API key", "Role", "Owner", "Last used", "Expires", ""],
          apiKeys.map((/** @type {import("./types").ApiKey} */ key) => [
            key.prefix,
            roleName(key.role),
            [key.owner, key.user && h("div", { class: "soft" }, `depends on user ${key.user}`)],
            relativeTime(key.lastSeen),
            expiry(key.expiration),
            remove(
              `API key ${key.prefix}`,
              "Scripts that use this key will stop working, and its console sessions will be signed out.",
              () => request("DELETE", `/apikey/?id=${key.id}`),
            ),
          ]),
          "There are no API keys.",
        ),
      ),
      h(
        "section",
        {},
        h("h2", {}, "OAuth clients"),
        h(
          "p",
          { class: "soft" },
          "OAuth clients issue short-lived tokens to tools such as Tailscale's Terraform provider and Kubernetes operator.",
        ),
        app.canWrite && writeButton("Create an OAuth client", () => createClient(render)),
        table(
          ["ID", "Description", "Scopes", "Tags", ""],
          ofType("client").map((client) => [
            client.id,
            client.description,
            (client.scopes ?? []).join(", "),
            (client.tags ?? []).join(", "),
            h(
              "div",
              { class: "actions" },
              app.canWrite && writeButton("Edit", () => editClient(client, render)),
              remove(`OAuth client ${client.id}`, "Its tokens will stop working immediately.", () =>
                request("DELETE", `${KEYS}/${client.id}`),
              ),
            ),
          ]),
          "There are no OAuth clients.",
        ),
      ),
      h(
        "section",
        {},
        h("h2", {}, "Federated identities"),
        h(
          "p",
          { class: "soft" },
          "Federated identities let CI jobs and other workloads authenticate with a token from their own platform instead of a stored secret.",
        ),
        app.canWrite && writeButton("Create a federated identity", () => editIdentity(undefined, render)),
        table(
          ["Client ID", "Accepted tokens", "Scopes", "Tags", ""],
          ofType("federated").map((identity) => [
            [identity.id, h("div", { class: "soft" }, identity.description)],
            trustRules(identity),
            (identity.scopes ?? []).join(", "),
            (identity.tags ?? []).join(", "),
            h(
              "div",
              { class: "actions" },
              app.canWrite && writeButton("Edit", () => editIdentity(identity, render)),
              remove(`federated identity ${identity.id}`, "Its tokens will stop working immediately.", () =>
                request("DELETE", `${KEYS}/${identity.id}`),
              ),
            ),
          ]),
          "There are no federated identities.",
        ),
      ),
      idTokens && idTokenSection(app, idTokens, render),
      h(
        "section",
        {},
        h("h2", {}, "Console sessions"),
        table(
          ["User", "Role", "Created", "Expires", ""],
          sessions.map((/** @type {import("./types").Session} */ session) => [
            [
              session.owner,
              session.id === app.session.id && badge("you"),
              session.isLink && badge("unused link"),
              session.isOutage && badge("outage, this replica only"),
            ],
            roleName(session.role),
            relativeTime(session.createdAt),
            relativeTime(session.expiration),
            app.canWrite &&
              session.id !== app.session.id &&
              writeButton("Revoke", async () => {
                await request("DELETE", `/console/sessions/${session.id}`);
                await render();
              }),
          ]),
          "No active sessions.",
        ),
      ),
    );
  };
  await render();
  app.onLeave(onResync(render));
  return h("div", {}, h("h1", {}, "Keys"), container);
}

/**
 * Renders the page for members, who see only their own auth keys.
 * @param {import("./types").App} app
 */
async function ownKeys(app) {
  const container = h("div");
  const render = async () => {
    /** @type {{ preAuthKeys: import("./types").AuthKey[] }} */
    const { preAuthKeys } = await get("/preauthkey");
    show(
      container,
      table(
        ["Auth key", "Type", "Created", "Expires", ""],
        preAuthKeys.map((key) => [
          key.key,
          usage(key),
          relativeTime(key.createdAt),
          expiry(key.expiration),
          isUsable(key) && expireButton(key, render),
        ]),
        "You have no auth keys.",
      ),
    );
  };
  await render();
  app.onLeave(onResync(render));
  return h(
    "div",
    {},
    h("h1", {}, "Keys"),
    h(
      "p",
      { class: "soft" },
      "Anyone with one of these keys can add a machine as you. Create one under ",
      h("a", { href: "#/add" }, "Add a machine"),
      ".",
    ),
    container,
  );
}

/** @param {string | null} time */
function expiry(time) {
  return [
    relativeTime(time),
    time !== null && new Date(time).getTime() <= Date.now() && [" ", badge("expired", "bad")],
  ];
}

/** @param {import("./types").AuthKey} key */
function usage(key) {
  return [
    key.reusable ? "reusable" : key.used ? "used" : "single-use",
    key.ephemeral && "ephemeral",
    key.preapproved && "pre-approved",
  ]
    .filter(Boolean)
    .join(", ");
}

/**
 * @param {import("./types").AuthKey} key
 * @param {() => Promise<void>} render
 */
function expireButton(key, render) {
  return writeButton("Expire", async () => {
    await request("POST", "/preauthkey/expire", { id: key.id });
    notify(`Auth key ${key.key} has expired. Machines that joined with it are not affected.`);
    await render();
  });
}

/** @param {import("./types").AuthKey} key */
function isUsable(key) {
  return (key.reusable || !key.used) && key.expiration !== null && new Date(key.expiration).getTime() > Date.now();
}

/** @param {string | undefined} text */
const splitList = (text) => (text ?? "").split(/[\s,]+/).filter(Boolean);

/** @param {string | undefined} days */
const inDays = (days) => new Date(Date.now() + Number(days) * DAY).toISOString();

/**
 * @param {import("./types").User[]} users
 * @param {() => Promise<void>} render
 */
async function createAuthKey(users, render) {
  const tagged = "tags";
  const key = await form(
    "Create an auth key",
    [
      { name: "owner", label: "Owner", options: [...users.map((user) => user.name), tagged] },
      {
        name: "tags",
        label: "Tags",
        hint: `Used only if the owner is "${tagged}". Separate tags such as tag:server with spaces. The policy must define them.`,
      },
      { name: "reusable", label: "Reusable", type: "checkbox" },
      { name: "ephemeral", label: "Ephemeral (machines are deleted when offline)", type: "checkbox" },
      { name: "preapproved", label: "Pre-approved (machines skip device approval)", type: "checkbox" },
      { name: "days", label: "Expires in (days)", value: "1", type: "number", required: true },
    ],
    "Create",
    async ({ owner, tags, reusable, ephemeral, preapproved, days }) => {
      const isTagged = owner === tagged;
      if (isTagged && !splitList(tags).length) throw new Error("Enter at least one tag, such as tag:server.");
      return (
        await request("POST", "/preauthkey", {
          user: isTagged ? undefined : users.find((user) => user.name === owner)?.id,
          aclTags: isTagged ? splitList(tags) : [],
          reusable: reusable === "true",
          ephemeral: ephemeral === "true",
          preapproved: preapproved === "true",
          expiration: inDays(days),
        })
      ).preAuthKey.key;
    },
  );
  if (typeof key !== "string") return;
  await reveal(
    "Your new auth key",
    key,
    h(
      "p",
      {},
      h("a", { href: "#/add", onclick: () => document.querySelector("dialog")?.remove() }, "How to add a machine"),
    ),
  );
  await render();
}

/** @param {() => Promise<void>} render */
async function create(render) {
  const key = await form(
    "Create an API key",
    [
      { name: "owner", label: "Owner", hint: 'Shown in the audit log, such as "backup script"' },
      {
        name: "role",
        label: "Role",
        options: ["auditor", "network-admin", "admin"],
        hint: "An auditor can only read. A network admin can also change the policy, DNS, routes and addresses.",
      },
      { name: "days", label: "Expires in (days)", value: "90", type: "number", required: true },
    ],
    "Create",
    async ({ owner, role, days }) =>
      (await request("POST", "/apikey", { owner, role, expiration: inDays(days) })).apiKey,
  );
  if (typeof key !== "string") return;
  await reveal("Your new API key", key);
  await render();
}

/**
 * Returns the form fields that OAuth clients and federated identities share.
 * @param {import("./types").OauthClient | undefined} current
 * @param {string} defaultScopes
 */
const accessFields = (current, defaultScopes) => [
  { name: "description", label: "Description", value: current?.description, hint: 'Such as "Deployment pipeline"' },
  {
    name: "scopes",
    label: "Scopes, separated by spaces",
    value: current?.scopes?.join(" ") ?? defaultScopes,
    required: true,
    hint: "auth_keys, oauth_keys, federated_keys, devices:core, devices:routes, devices:posture_attributes, dns, policy_file, feature_settings, services, users, webhooks, log_streaming, logs:configuration:read or all. Append :read for read-only access.",
  },
  {
    name: "tags",
    label: "Tags",
    value: current?.tags?.join(" "),
    hint: "The tags that it may assign, such as tag:ci. Required for auth_keys and devices:core.",
  },
];

/** @param {Record<string, string | undefined>} values */
const accessOf = ({ description, scopes, tags }) => ({ description, scopes: splitList(scopes), tags: splitList(tags) });

/** @param {() => Promise<void>} render */
async function createClient(render) {
  const client = /** @type {{ id: string, key: string } | undefined} */ (
    await form("Create an OAuth client", accessFields(undefined, "auth_keys devices:core"), "Create", (values) =>
      request("POST", KEYS, { keyType: "client", ...accessOf(values) }),
    )
  );
  if (!client) return;
  await reveal("Your new OAuth client", client.key, h("p", {}, `The client ID is ${client.id}.`));
  await render();
}

/**
 * @param {import("./types").OauthClient} client
 * @param {() => Promise<void>} render
 */
async function editClient(client, render) {
  const saved = await form(`Edit OAuth client ${client.id}`, accessFields(client, ""), "Save", (values) =>
    request("PUT", `${KEYS}/${client.id}`, { keyType: "client", ...accessOf(values) }),
  );
  if (!saved) return;
  notify(`Updated OAuth client ${client.id}.`);
  await render();
}

/** @param {import("./types").OauthClient} identity */
function trustRules({ issuer, subject, audience, customClaimRules }) {
  const rules = [["iss", issuer], ["sub", subject], ["aud", audience], ...Object.entries(customClaimRules ?? {})];
  const acceptsAnyone = /^\*+$/.test(subject ?? "") && !Object.keys(customClaimRules ?? {}).length;
  return [
    ...rules.map(([claim, value]) => h("div", {}, h("span", { class: "soft" }, `${claim}: `), value)),
    acceptsAnyone && badge("accepts anyone at the issuer", "warn"),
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
 * @param {import("./types").OauthClient | undefined} identity
 * @param {() => Promise<void>} render
 */
async function editIdentity(identity, render) {
  const rules = identity?.customClaimRules ?? {};
  const fields = [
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
      hint: "A pattern for the sub claim, such as repo:acme/web:*. With only *, anyone with an account at the issuer is accepted.",
    },
    { name: "audience", label: "Audience", value: identity?.audience, hint: !identity ? "Generated if empty" : "" },
    {
      name: "rules",
      label: "Claim rules",
      value: Object.keys(rules).length ? JSON.stringify(rules) : "",
      hint: "Optional patterns for other claims, as NAME=PATTERN separated by spaces, or as a JSON object.",
    },
    ...accessFields(identity, "auth_keys"),
  ];
  const title = identity ? `Edit federated identity ${identity.id}` : "Create a federated identity";
  const saved = /** @type {import("./types").OauthClient | undefined} */ (
    await form(title, fields, identity ? "Save" : "Create", (values) => {
      const { issuer, subject, audience } = values;
      const customClaimRules = parseClaimRules(values.rules);
      const body = { keyType: "federated", issuer, subject, audience, customClaimRules, ...accessOf(values) };
      return identity ? request("PUT", `${KEYS}/${identity.id}`, body) : request("POST", KEYS, body);
    })
  );
  if (!saved) return;
  notify(`${identity ? "Updated" : "Created"} federated identity ${saved.id}.`);
  await render();
}

/**
 * @param {import("./types").App} app
 * @param {{ issuer: string, key?: { id: string, algorithm: string, createdAt: string } }} idTokens
 * @param {() => Promise<void>} render
 */
function idTokenSection(app, { issuer, key }, render) {
  const rotate = async () => {
    const text = "Services will reject the tokens that were signed with the current key.";
    if (!(await confirm({ title: "Rotate the signing key?", text, action: "Rotate" }))) return;
    await request("POST", "/id-tokens/rotate-key", {});
    notify("Rotated the signing key.");
    await render();
  };
  return h(
    "section",
    {},
    h("h2", {}, "ID tokens"),
    h(
      "p",
      { class: "soft" },
      `Machines use ID tokens to prove their identity to services such as Vault. The issuer is ${issuer}.`,
    ),
    table(
      ["Signing key", "Algorithm", "Created", ""],
      key ? [[key.id, key.algorithm, relativeTime(key.createdAt), app.canWrite && writeButton("Rotate", rotate)]] : [],
      "The signing key is created on first use.",
    ),
  );
}
