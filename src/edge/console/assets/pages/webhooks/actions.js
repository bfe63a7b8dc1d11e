// The dialogs that create, inspect and change webhooks.

import { get, request } from "../../core/api.js";
import { merge, update } from "../../core/update.js";
import { statusDot } from "../../ui/badges.js";
import { button } from "../../ui/buttons.js";
import { confirm, dialog, reveal } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { editForm, form } from "../../ui/form.js";
import { count, relativeTime } from "../../ui/format.js";
import { manualLink } from "../../ui/layout.js";
import { cell, table } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { DEFAULT_EVENTS, selectedSubscriptions, subscriptionFields } from "./subscriptions.js";

/** @typedef {import("./types").Webhook} Webhook */

export const WEBHOOKS = "/api/v2/tailnet/-/webhooks";

export const PROVIDERS = [
  { value: "", label: "Generic (JSON)" },
  { value: "slack", label: "Slack" },
  { value: "mattermost", label: "Mattermost" },
  { value: "googlechat", label: "Google Chat" },
  { value: "discord", label: "Discord" },
];

const URL_FIELD = {
  name: "url",
  label: "Webhook URL",
  type: "url",
  placeholder: "https://example.com/hook",
  required: true,
};

/** @param {Webhook} webhook */
const pathOf = (webhook) => /** @type {const} */ (`/api/v2/webhooks/${webhook.endpointId}`);

/**
 * Returns the recent deliveries, newest first.
 * @param {Webhook} webhook
 * @returns {Promise<import("./types").Delivery[]>}
 */
export const deliveriesOf = async (webhook) => (await get(`${pathOf(webhook)}/deliveries`)).deliveries;

export async function createWebhook() {
  const fields = [
    URL_FIELD,
    {
      name: "provider",
      label: "Destination",
      options: PROVIDERS,
      hint: "Chat services receive messages in their own format.",
      manual: "guides/webhooks#post-to-a-chat-channel",
    },
    ...subscriptionFields(DEFAULT_EVENTS),
  ];
  const webhook = await form("Create a webhook", fields, "Create", (values) =>
    request("POST", WEBHOOKS, {
      endpointUrl: values.url,
      providerType: values.provider,
      subscriptions: selectedSubscriptions(values),
    }),
  );
  if (webhook) await revealSecret(/** @type {Webhook} */ (webhook));
}

/** @param {Webhook} webhook */
function revealSecret({ secret = "" }) {
  const hint =
    "Your service can use it to verify the Tailscale-Webhook-Signature header. Chat services don't need it. ";
  return reveal(
    "Your new webhook secret",
    secret,
    h("p", { class: "soft" }, hint, manualLink("guides/webhooks#verify-the-signature")),
  );
}

/** @param {Webhook} webhook */
export async function showDeliveries(webhook) {
  const rows = (await deliveriesOf(webhook)).map(({ time, eventCount, eventTypes, durationMs, error }) => [
    relativeTime(time),
    cell(count(eventCount, "event"), eventTypes.join(", ")),
    `${durationMs} ms`,
    cell(error ? statusDot("bad", "Failed") : statusDot("good", "Delivered"), error),
  ]);
  const list = table(["Time", "Events", "Duration", "Result"], rows, "Nothing has been sent yet.");
  await dialog(
    `Recent deliveries of webhook ${webhook.endpointId}`,
    (close) => [
      list,
      h(
        "div",
        { class: "actions" },
        button("Close", () => close()),
      ),
    ],
    { wide: true },
  );
}

/** @param {Webhook} webhook */
export async function sendTest(webhook) {
  await request("POST", `${pathOf(webhook)}/test`);
  notify("The test event was queued.");
}

/** @param {Webhook} webhook */
export function editWebhook(webhook) {
  const fields = [
    { ...URL_FIELD, value: webhook.endpointUrl, hint: "Undelivered events go to the new URL." },
    ...subscriptionFields(webhook.subscriptions),
  ];
  return editForm(`Edit webhook ${webhook.endpointId}`, fields, "Save", async ({ url, ...values }) => {
    const entered = {
      ...(url !== webhook.endpointUrl && { endpointUrl: url }),
      subscriptions: selectedSubscriptions(values),
    };
    await update(pathOf(webhook), (current, headers) =>
      request("PATCH", pathOf(webhook), merge(webhook, current, entered), headers),
    );
    notify(`Saved webhook ${webhook.endpointId}.`);
  });
}

/** @param {Webhook} webhook */
export async function rotateSecret(webhook) {
  const title = `Rotate the secret of webhook ${webhook.endpointId}?`;
  const text = "Requests are signed with the new secret immediately. Update the receiver, or it will reject them.";
  if (!(await confirm({ title, text, action: "Rotate" }))) return;
  await revealSecret(await request("POST", `${pathOf(webhook)}/rotate`));
}

/** @param {Webhook} webhook */
export async function deleteWebhook(webhook) {
  const text = "Undelivered events will be discarded.";
  if (!(await confirm({ title: `Delete webhook ${webhook.endpointId}?`, text, action: "Delete" }))) return;
  await request("DELETE", pathOf(webhook));
  notify(`Deleted webhook ${webhook.endpointId}.`);
}
