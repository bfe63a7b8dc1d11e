// The status of the log stream.

import { ApiError, get, onResync } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { breakable, count, number, relativeTime, size } from "../../ui/format.js";
import { callout, card, definitions, emptyState } from "../../ui/layout.js";
import { STREAM, editStream, stopStream } from "./destination.js";

/** @typedef {import("./types").StreamConfig} StreamConfig */
/** @typedef {import("./types").StreamStatus} StreamStatus */

/** Deliveries produce no change events, so the status is polled. */
const POLL_INTERVAL = 3000;

/**
 * Renders the stream's status, and the controls for admins.
 * @param {import("../../types").App} app
 */
export async function logStream(app) {
  const [container, details] = [h("div"), h("div")];
  /** @type {StreamConfig | undefined} */
  let config;
  const edit = () => editStream(config).then(load);
  const inactive = emptyState({
    icon: "upload",
    title: "Log streaming is off",
    text: "Old entries are evicted from the log. To keep them, stream the log to a collector or to S3.",
    manual: "guides/audit-log#stream-the-log",
    actions: app.canWrite && writeButton("Start streaming", edit, { class: "main" }),
  });
  const actions = app.canWrite && [
    writeButton("Edit stream", edit),
    writeButton("Stop streaming", () => stopStream().then(load), { class: "danger" }),
  ];
  const description = "New entries are sent to this destination.";
  const active = card(
    { title: "Log stream", description, manual: "guides/audit-log#stream-the-log", actions },
    details,
  );
  async function load() {
    const stream = await fetchStream();
    config = stream?.config;
    show(details, stream && describe(stream.config, stream.status));
    // Replacing the buttons on every poll would take the keyboard focus away.
    const view = stream ? active : inactive;
    if (!container.contains(view)) show(container, view);
  }
  await load();
  const timer = setInterval(() => {
    if (!document.hidden) load().catch(() => {});
  }, POLL_INTERVAL);
  app.onLeave(() => clearInterval(timer));
  app.onLeave(onResync(load));
  return container;
}

/** Returns a warning if the stream's last request failed. */
export async function streamWarning() {
  const error = (await fetchStream())?.status.lastError;
  return error && callout("warn", "Log streaming is failing", `The last request failed: ${error}`);
}

/** @returns {Promise<{ config: StreamConfig, status: StreamStatus } | null>} */
async function fetchStream() {
  try {
    return { config: await get(STREAM), status: await get(`${STREAM}/status`) };
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  }
}

/**
 * @param {StreamConfig} config
 * @param {StreamStatus} status
 */
function describe(config, status) {
  const bucket = `s3://${config.s3Bucket}/${config.s3KeyPrefix ?? ""}`;
  const place = config.url ? `at ${config.url}` : `in ${config.s3Region}`;
  const entries = (/** @type {number} */ n) => count(n, "entry", "entries");
  const evicted = `${entries(status.numEntriesEvicted)} evicted from the log before delivery`;
  return definitions([
    ["Destination", breakable(config.destinationType === "s3" ? `${bucket} ${place}` : (config.url ?? ""))],
    ["Status", [health(status), " ", status.lastError]],
    ["Last request", relativeTime(status.lastActivity)],
    ["Sent", `${entries(status.numEntriesSent)} (${size(status.numBytesSent)})`],
    ["Pending", number(status.numEntriesPending)],
    status.numEntriesEvicted > 0 && ["Lost", h("span", { class: "problem" }, evicted)],
  ]);
}

/** @param {StreamStatus} status */
function health(status) {
  if (status.lastError) return badge("Failing", "bad");
  return status.numEntriesPending ? badge("Entries pending") : badge("Up to date", "good");
}
