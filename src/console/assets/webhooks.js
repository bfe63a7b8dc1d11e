import { get, onResync, request } from "./api.js";
import { badge, confirm, count, form, h, notify, relativeTime, reveal, show, table, writeButton } from "./dom.js";

/**
 * @typedef {object} Webhook
 * @property {string} endpointId
 * @property {string} endpointUrl
 * @property {string} providerType
 * @property {string[]} subscriptions
 * @property {string[]} [inactiveSubscriptions]
 * @property {string} [secret]
 * @property {{ pendingEvents: number, droppedEvents: number, lastDroppedAt?: string, consecutiveFailures: number, nextAttemptAt?: string }} status
 */
/** @typedef {{ time: string, durationMs: number, eventCount: number, eventTypes: string[], error?: string }} Delivery */

const WEBHOOKS = "/api/v2/tailnet/-/webhooks";

/** Deliveries are not in the stream of changes, so the page polls for them. */
const POLL_INTERVAL = 3000;

/** The label of each `providerType`. */
const PROVIDERS = new Map([
  ["", "None (JSON events)"],
  ["slack", "Slack"],
  ["mattermost", "Mattermost"],
  ["googlechat", "Google Chat"],
  ["discord", "Discord"],
]);

const SUBSCRIPTIONS = new Map([
  ["categoryTailnetManagement", "All machine, user and policy events"],
  ["nodeCreated", "Machine added"],
  ["nodeNeedsApproval", "Machine needs approval"],
  ["nodeApproved", "Machine approved"],
  ["nodeKeyExpiringInOneDay", "Machine key expires within a day"],
  ["nodeKeyExpired", "Machine key expired"],
  ["nodeDeleted", "Machine deleted"],
  ["policyUpdate", "Policy updated"],
  ["userCreated", "User created"],
  ["userSuspended", "User disabled"],
  ["userRestored", "User enabled"],
  ["userRoleUpdated", "User role changed"],
  ["userDeleted", "User deleted"],
  ["categoryDeviceMisconfigurations", "All misconfiguration events"],
  ["subnetIPForwardingNotEnabled", "Subnet router has IP forwarding turned off"],
  ["exitNodeIPForwardingNotEnabled", "Exit node has IP forwarding turned off"],
]);

/** @param {Webhook} webhook */
const pathOf = (webhook) => `/api/v2/webhooks/${webhook.endpointId}`;

/** @type {import("./types").Page} */
export default async function webhooks(app) {
  const container = h("div");
  let shown = "";
  const render = async () => {
    /** @type {{ webhooks: Webhook[] }} */
    const response = await get(WEBHOOKS);
    /** @type {{ deliveries: Delivery[] }[]} */
    const histories = await Promise.all(response.webhooks.map((webhook) => get(`${pathOf(webhook)}/deliveries`)));
    // Rendering again would move the keyboard focus.
    const data = JSON.stringify([response, histories]);
    if (data === shown) return;
    shown = data;
    const expanded = [...container.querySelectorAll("details[open]")].map((details) => details.id);
    show(
      container,
      response.webhooks.map((webhook, n) =>
        section(webhook, histories[n]?.deliveries ?? [], app.canWrite && actions(webhook, render)),
      ),
      !response.webhooks.length && h("p", { class: "empty" }, "There are no webhooks."),
    );
    for (const details of container.querySelectorAll("details")) details.open = expanded.includes(details.id);
  };
  await render();
  app.onLeave(onResync(render));
  const timer = setInterval(() => {
    if (!document.hidden) render().catch(() => {});
  }, POLL_INTERVAL);
  app.onLeave(() => clearInterval(timer));
  return h(
    "div",
    {},
    h("h1", {}, "Webhooks"),
    h("p", { class: "soft" }, "Webhooks notify your own service or a chat channel when the tailnet changes."),
    app.canWrite && writeButton("Create a webhook", () => create(render)),
    container,
  );
}

/**
 * @param {Webhook} webhook
 * @param {Delivery[]} deliveries
 * @param {import("./types").Children} controls
 */
function section(webhook, deliveries, controls) {
  const { pendingEvents, droppedEvents, lastDroppedAt, consecutiveFailures, nextAttemptAt } = webhook.status;
  const events = webhook.subscriptions.map((name) =>
    webhook.inactiveSubscriptions?.includes(name) ? `${name} (never sent)` : name,
  );
  return h(
    "section",
    {},
    h(
      "h2",
      {},
      `Webhook ${webhook.endpointId} `,
      consecutiveFailures ? badge("failing", "bad") : deliveries.length > 0 && badge("healthy", "good"),
    ),
    table(
      ["URL", "Provider", "Events", "Pending", "Dropped"],
      [
        [
          h("code", {}, webhook.endpointUrl),
          PROVIDERS.get(webhook.providerType),
          events.join(", "),
          [pendingEvents, nextAttemptAt && h("div", { class: "soft" }, "next attempt ", relativeTime(nextAttemptAt))],
          lastDroppedAt
            ? [badge(String(droppedEvents), "warn"), h("div", { class: "soft" }, "last ", relativeTime(lastDroppedAt))]
            : 0,
        ],
      ],
      "",
    ),
    consecutiveFailures > 0 && h("p", { class: "problem" }, `The last request failed: ${deliveries[0]?.error ?? ""}`),
    controls,
    h(
      "details",
      { id: `deliveries-${webhook.endpointId}` },
      h("summary", {}, "Recent deliveries"),
      table(
        ["Time", "Events", "Duration", "Result"],
        deliveries.map((delivery) => [
          relativeTime(delivery.time),
          `${count(delivery.eventCount, "event")}: ${delivery.eventTypes.join(", ")}`,
          `${delivery.durationMs} ms`,
          delivery.error ? [badge("failed", "bad"), " ", delivery.error] : badge("delivered", "good"),
        ]),
        "Nothing has been sent yet.",
      ),
    ),
  );
}

/**
 * @param {Webhook} webhook
 * @param {() => Promise<void>} render
 */
function actions(webhook, render) {
  const path = pathOf(webhook);
  const test = async () => {
    await request("POST", `${path}/test`);
    notify("The test event was queued.");
    await render();
  };
  const edit = async () => {
    await form("Edit events", subscriptionFields(webhook.subscriptions), "Save", (values) =>
      request("PATCH", path, { subscriptions: selected(values) }),
    );
    await render();
  };
  const rotate = async () => {
    const text = "Requests are signed with the new secret immediately. Update the receiver, or it will reject them.";
    if (!(await confirm({ title: `Rotate the secret of webhook ${webhook.endpointId}?`, text, action: "Rotate" })))
      return;
    await reveal("Your new webhook secret", (await request("POST", `${path}/rotate`)).secret);
    await render();
  };
  const remove = async () => {
    const text = "Undelivered events will be discarded.";
    if (!(await confirm({ title: `Delete webhook ${webhook.endpointId}?`, text, action: "Delete" }))) return;
    await request("DELETE", path);
    notify(`Deleted webhook ${webhook.endpointId}.`);
    await render();
  };
  return h(
    "div",
    { class: "actions" },
    writeButton("Send a test event", test),
    writeButton("Edit events", edit),
    writeButton("Rotate secret", rotate),
    writeButton("Delete", remove, { class: "danger" }),
  );
}

/** @param {() => Promise<void>} render */
async function create(render) {
  const webhook = /** @type {Webhook | undefined} */ (
    await form(
      "Create a webhook",
      [
        { name: "url", label: "URL", type: "url", required: true },
        { name: "provider", label: "Provider", options: [...PROVIDERS.values()] },
        ...subscriptionFields([]),
      ],
      "Create",
      (values) =>
        request("POST", WEBHOOKS, {
          endpointUrl: values.url,
          providerType: [...PROVIDERS].find(([, label]) => label === values.provider)?.[0],
          subscriptions: selected(values),
        }),
    )
  );
  if (!webhook?.secret) return;
  const hint = "Your service can use it to verify the Tailscale-Webhook-Signature header. Chat services don't need it.";
  await reveal("Your new webhook secret", webhook.secret, h("p", {}, hint));
  await render();
}

/**
 * Returns a checkbox for each event, including subscribed events that the console doesn't offer.
 * @param {string[]} current
 */
function subscriptionFields(current) {
  return [...new Set([...SUBSCRIPTIONS.keys(), ...current])].map((name, n) => ({
    heading: n === 0 ? "Events" : undefined,
    name: `on-${name}`,
    label: SUBSCRIPTIONS.has(name) ? `${SUBSCRIPTIONS.get(name)} (${name})` : name,
    type: "checkbox",
    checked: current.includes(name),
  }));
}

/** @param {Record<string, string>} values */
function selected(values) {
  const checked = Object.keys(values).filter((name) => name.startsWith("on-") && values[name] === "true");
  if (!checked.length) throw new Error("Select at least one event.");
  return checked.map((name) => name.slice("on-".length));
}
