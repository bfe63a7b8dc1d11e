// SSH session recording: the stored recordings, the recorders, the rules that use them, and recent failures.

import { get } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { href } from "../../core/url.js";
import { badge, badges, statusDot } from "../../ui/badges.js";
import { linkButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { callout, emptyState, help, manualLink, pageHeader, section } from "../../ui/layout.js";
import { cell, table } from "../../ui/table.js";
import { timeline } from "../audit/timeline.js";
import { playerPage } from "./player.js";
import { storedRecordings } from "./stored.js";

/** @typedef {import("./types").Recorder} Recorder */
/** @typedef {import("./types").RecordingRule} RecordingRule */
/** @typedef {Parameters<typeof timeline>[0]} Entries */
/** @typedef {Omit<import("./types").RecordingStatus, "failures"> & { failures: Entries }} RecordingStatus */

/** The minimum time between reloads, each of which scans the machines and the audit log. */
const RELOAD_INTERVAL = 3000;

/** @type {Record<Recorder["state"], [import("../../ui/types").Kind, string]>} */
const STATES = {
  online: ["good", "Online"],
  offline: ["bad", "Offline"],
  expired: ["warn", "Key expired"],
  unapproved: ["warn", "Needs approval"],
};

/** @type {import("../../types").Page} */
export default async function recordingPage(app) {
  if (app.path[0]) return playerPage(app, app.path[0]);
  const container = h("div");
  /** @type {() => Promise<RecordingStatus>} */
  const load = async () => {
    const status = await get("/session-recording");
    if (status.failures.length === 0) return { ...status, failures: [] };
    // Only the audit log's own entries have the values for their sentences.
    const { records } = await get(`/audit?action=recording.&limit=${status.failures.length}&summary=true`);
    return { ...status, failures: records };
  };
  await follow(app, load, (status) => show(container, content(status)), RELOAD_INTERVAL)();
  const header = pageHeader({
    title: "Session recording",
    description: "Record the output of Tailscale SSH sessions on a machine that you run.",
    manual: "guides/session-recording",
  });
  return h("div", {}, header, app.canWrite && storedRecordings(), container);
}

/** @param {RecordingStatus} status */
function content({ recorders, rules, failures }) {
  const recorded = rules.filter((rule) => rule.recorderTags.length > 0);
  if (recorded.length > 0)
    return [warning(recorded), recorderSection(recorders), ruleSection(rules), failureSection(failures)];
  const empty = emptyState({
    icon: "terminal",
    title: "No sessions are recorded",
    text: "Run a recorder on a tagged machine, then add its tag to an SSH rule.",
    manual: "guides/session-recording#start-a-recorder",
    actions: linkButton("Open the access policy", "#/policy"),
  });
  return [empty, failures.length > 0 && failureSection(failures)];
}

/** @param {RecordingRule[]} recorded */
function warning(recorded) {
  const affected = recorded.filter((rule) => rule.onlineRecorders === 0);
  if (affected.length === 0) return null;
  const title = `No recorder is online for ${count(affected.length, "rule")}`;
  return affected.some((rule) => rule.enforced)
    ? callout("bad", title, "Sessions that must be recorded are refused until a recorder is available.")
    : callout("warn", title, "Sessions are allowed, but they are not recorded.");
}

/** @param {Recorder[]} recorders */
function recorderSection(recorders) {
  const rows = recorders.map(({ id, name, addresses, tags, state }) => [
    cell(h("a", { href: `#/machines/${id}` }, name), addresses[0]),
    badges(tags.map((tag) => badge(tag))),
    statusDot(...STATES[state]),
  ]);
  const empty = emptyState({
    title: "No recorders",
    text: "No machine has a tag that the rules use as a recorder.",
    manual: "guides/session-recording#start-a-recorder",
  });
  const description = [
    "The status refers to the machine, not to the recorder's process. Recordings stay on the machine or in your bucket. ",
    manualLink("guides/session-recording#play-a-recording", "Play a recording"),
  ];
  return section({ title: "Recorders", description }, table(["Machine", "Tags", "Status"], rows, empty));
}

/** @param {RecordingRule[]} rules */
function ruleSection(rules) {
  const rows = rules.map((rule) => [
    cell(h("a", { href: "#/policy" }, rule.name), `Line ${rule.line}`),
    ...[rule.sources, rule.destinations, rule.users].map((names) => h("span", { class: "wrap" }, names.join(", "))),
    mode(rule),
  ]);
  const description = "The first matching rule decides whether a session is recorded. Check rules are evaluated first.";
  return section(
    { title: "SSH rules", description },
    table(["Rule", "Sources", "Destinations", "Logins", "Recording"], rows, "No SSH rules"),
  );
}

/** @param {RecordingRule} rule */
function mode({ recorderTags, enforced, onlineRecorders }) {
  if (recorderTags.length === 0) return statusDot("", "Not recorded");
  const status = statusDot(onlineRecorders > 0 ? "good" : "bad", enforced ? "Enforced" : "Best effort");
  return cell(status, `${recorderTags.join(", ")} · ${onlineRecorders} online`);
}

/** @param {RecordingStatus["failures"]} failures */
function failureSection(failures) {
  const title = "Recent failures";
  if (failures.length === 0) return section({ title }, help("No machine has reported a failure."));
  const actions = h("a", { href: href("audit", { action: "recording" }) }, "View all");
  return section({ title, actions }, timeline(failures));
}
