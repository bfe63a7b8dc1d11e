// The list of webhooks, with the status of their deliveries.

import { get } from "../../core/api.js";
import { badge, badges, statusDot } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { breakable, count, relativeTime } from "../../ui/format.js";
import { emptyState, pageHeader } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, table } from "../../ui/table.js";
import { follow } from "../../core/follow.js";
import {
  PROVIDERS,
  WEBHOOKS,
  createWebhook,
  deleteWebhook,
  deliveriesOf,
  editWebhook,
  rotateSecret,
  sendTest,
  showDeliveries,
} from "./actions.js";
import { eventLabel } from "./subscriptions.js";

/** @typedef {import("./types").Webhook} Webhook */

/** The minimum time between reloads, each of which takes one request per webhook. */
const RELOAD_INTERVAL = 3000;

/** @type {import("../../types").Page} */
export default async function webhooksPage(app) {
  const container = h("div", { class: "webhooks-list" });
  const empty = emptyState({
    icon: "webhook",
    title: "No webhooks yet",
    text: "Get a message when a machine needs approval, a key is about to expire or the policy changes.",
  });
  /** @param {Awaited<ReturnType<typeof load>>} webhooks */
  const render = (webhooks) => {
    const rows = webhooks.map(({ webhook, last }) => [
      endpoint(webhook),
      events(webhook),
      status(webhook, last),
      rowMenu(webhook, app.canWrite, reload),
    ]);
    show(container, table(["Endpoint", "Events", "Status", ""], rows, empty));
  };
  const reload = follow(app, load, render, RELOAD_INTERVAL);
  await reload();
  const header = pageHeader({
    title: "Webhooks",
    description: "Notify your own service or a chat channel when the tailnet changes.",
    manual: "guides/webhooks",
    actions:
      app.canWrite &&
      writeButton("Create a webhook", () => createWebhook().then(reload), { class: "main", icon: "plus" }),
  });
  return h("div", {}, header, container);
}

async function load() {
  const { webhooks } = await get(WEBHOOKS);
  return Promise.all(webhooks.map(async (webhook) => ({ webhook, last: (await deliveriesOf(webhook))[0] })));
}

/** @param {Webhook} webhook */
function endpoint({ endpointId, endpointUrl, providerType }) {
  const provider = PROVIDERS.find(({ value }) => value === providerType)?.label ?? providerType;
  return cell(h("span", { class: "wrap" }, breakable(endpointUrl)), `Webhook ${endpointId} · ${provider}`);
}

/** @param {Webhook} webhook */
function events({ subscriptions }) {
  return badges(subscriptions.map((name) => badge(eventLabel(name), "", { title: name })));
}

/**
 * @param {Webhook} webhook
 * @param {import("./types").Delivery | undefined} last
 */
function status(webhook, last) {
  const { pendingEvents, droppedEvents, lastDroppedAt, consecutiveFailures, nextAttemptAt } = webhook.status;
  const queue = [
    pendingEvents > 0 &&
      h(
        "div",
        {},
        `${count(pendingEvents, "event")} pending`,
        nextAttemptAt && [", next attempt ", relativeTime(nextAttemptAt)],
      ),
    lastDroppedAt &&
      h("div", {}, badge(`${count(droppedEvents, "event")} dropped`, "warn"), " ", relativeTime(lastDroppedAt)),
  ];
  if (consecutiveFailures)
    return cell(statusDot("bad", "Failing"), [`The last request failed: ${last?.error ?? ""}`, queue]);
  if (!last) return cell(statusDot("", "No deliveries yet"), queue);
  return cell(statusDot("good", "Healthy"), ["Last delivery ", relativeTime(last.time), queue]);
}

/**
 * @param {Webhook} webhook
 * @param {boolean} canWrite
 * @param {() => Promise<void>} reload
 */
function rowMenu(webhook, canWrite, reload) {
  /** @param {(webhook: Webhook) => Promise<unknown>} change */
  const write = (change) => ({ writes: true, action: () => change(webhook).then(reload) });
  return menu(`Actions for webhook ${webhook.endpointId}`, [
    { label: "View recent deliveries", icon: "clock", action: () => showDeliveries(webhook) },
    canWrite && { label: "Send a test event", icon: "arrow-right", ...write(sendTest) },
    canWrite && { label: "Edit", icon: "edit", ...write(editWebhook) },
    canWrite && { label: "Rotate secret", icon: "refresh", ...write(rotateSecret) },
    canWrite && "separator",
    canWrite && { label: "Delete", icon: "trash", danger: true, ...write(deleteWebhook) },
  ]);
}
