// `#/recording/ID` plays a recording.

import { ApiError, download, readText } from "../../core/api.js";
import { isHosted } from "../../core/tailnet.js";
import { button, linkButton } from "../../ui/buttons.js";
import { select } from "../../ui/controls.js";
import { saveFile } from "../../ui/csv.js";
import { h, show } from "../../ui/dom.js";
import { count, dateTime, errorText } from "../../ui/format.js";
import { callout, card, definitions, help, pageHeader } from "../../ui/layout.js";
import { Screen } from "./screen.js";

/** @typedef {import("./types").Cast} Cast */

/** A recording can have gigabytes, which would exhaust the tab's memory. */
const MAX_CHARACTERS = 16_000_000;
/** The longest pause in seconds. */
const MAX_PAUSE = 2;
const TICK = 40;
const SPEEDS = ["0.5", "1", "2", "4", "8"].map((value) => ({ value, label: `${value}×` }));

/**
 * @param {import("../../types").App} app
 * @param {string} id
 */
export async function playerPage(app, id) {
  const path = `/session-recording/recordings/${encodeURIComponent(id)}`;
  const heading = { title: "SSH recording", back: { label: "Session recording", href: "#/recording" } };
  /** @type {Cast} */
  let cast;
  try {
    cast = parse(await readText(path, MAX_CHARACTERS));
  } catch (error) {
    const reason =
      error instanceof ApiError && error.status === 403 ? "Only admins can play recordings." : errorText(error);
    return h("div", {}, pageHeader(heading), callout("warn", "This recording cannot be played", reason));
  }
  // A link streams to the disk, but cannot send the header that selects a tailnet.
  const save = isHosted()
    ? button("Download", async () => saveFile(`${id}.cast`, await download(path)), { icon: "download" })
    : linkButton("Download", `/api/v1${path}`, { icon: "download", download: `${id}.cast` });
  return h(
    "div",
    { class: "stack" },
    pageHeader({ ...heading, description: "This viewing was added to the audit log.", actions: save }),
    cast.isTruncated && callout("warn", "Only the first 16 MB are played", "Download the recording to see the rest."),
    cast.damagedLines > 0 &&
      callout(
        "bad",
        "This recording is damaged",
        `${count(cast.damagedLines, "line")} cannot be read, so output may be missing. Download the file to inspect it.`,
      ),
    cast.events.length ? player(app, cast) : !cast.damagedLines && callout("info", "", "No output was recorded."),
    card({ title: "Session" }, facts(id, cast.header)),
  );
}

/**
 * @param {{ text: string, isTruncated: boolean }} file
 * @returns {Cast}
 */
function parse({ text, isTruncated }) {
  const rows = text.split("\n");
  // The last line is empty, or was cut off at the size limit.
  if (isTruncated || !rows.at(-1)) rows.pop();
  const [header, ...lines] = rows.map((line) => {
    try {
      return JSON.parse(line);
    } catch {
      return null;
    }
  });
  const events = [];
  let [time, recorded] = [0, 0];
  const valid = lines.filter(
    (line) => Array.isArray(line) && line.length === 3 && Number.isFinite(line[0]) && typeof line[2] === "string",
  );
  const damagedLines = lines.length - valid.length + (header?.version === 2 ? 0 : 1);
  for (const [at, kind, output] of valid) {
    if (kind !== "o") continue;
    time += Math.min(Math.max(at - recorded, 0), MAX_PAUSE);
    recorded = at;
    events.push({ time, text: output });
  }
  return { header: header ?? {}, events, isTruncated, damagedLines };
}

/**
 * @param {import("../../types").App} app
 * @param {Cast} cast
 */
function player(app, { header, events }) {
  const duration = events.at(-1)?.time ?? 0;
  const output = h("pre", { class: "recording-screen", tabindex: "0", role: "group", "aria-label": "Terminal output" });
  const slider = h("input", { type: "range", min: 0, max: duration, step: "any", "aria-label": "Position" });
  const clock = h("span", { class: "mono nowrap" });
  const blank = () => new Screen(Number(header.width), Number(header.height));
  let [screen, next, position, speed, isPlaying] = [blank(), 0, 0, 1, true];
  /** @param {number} time */
  const seek = (time) => {
    const before = time < position ? -1 : next;
    // The screen depends on all earlier output.
    if (time < position) [screen, next] = [blank(), 0];
    position = Math.min(time, duration);
    for (let event = events[next]; event && event.time <= position; event = events[(next += 1)])
      screen.write(event.text);
    if (next !== before || !output.firstChild) show(output, screen.render());
    isPlaying &&= position < duration;
    slider.value = String(position);
    show(clock, `${minutes(position)} / ${minutes(duration)}`);
    const label = isPlaying ? "Pause" : "Play";
    // Replacing the text during a click would swallow it.
    if (toggle.textContent !== label) show(toggle, label);
  };
  const toggle = button(
    "Pause",
    () => {
      isPlaying = !isPlaying;
      seek(position < duration ? position : 0);
    },
    { class: "main" },
  );
  // The slider rounds its maximum.
  slider.addEventListener("input", () =>
    seek(slider.valueAsNumber > duration - 0.001 ? duration : slider.valueAsNumber),
  );
  const timer = setInterval(() => isPlaying && seek(position + (speed * TICK) / 1000), TICK);
  app.onLeave(() => clearInterval(timer));
  seek(0);
  const speeds = select("Speed", SPEEDS, "1", (value) => (speed = Number(value)));
  return h(
    "div",
    {},
    output,
    h("div", { class: "recording-controls" }, toggle, slider, clock, speeds),
    help(
      "Pauses are shortened to two seconds. Output that a session erased or scrolled past quickly is in the download.",
    ),
  );
}

/** @param {number} seconds */
const minutes = (seconds) => `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, "0")}`;

/**
 * @param {string} id
 * @param {Cast["header"]} header
 */
function facts(id, header) {
  const text = (/** @type {unknown} */ value) =>
    [value]
      .flat()
      .filter((item) => typeof item === "string")
      .join(", ");
  const started = id.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z.*/, "$1-$2-$3T$4:$5:$6Z");
  return definitions([
    ["Machine", text(header.dstNode)],
    ["Login", text(header.localUser)],
    ["User", text(header.srcNodeTags) || text(header.srcNodeUser)],
    ["From", text(header.srcNode)],
    ["Command", h("span", { class: "mono wrap" }, text(header.command) || "(shell)")],
    ["Started", dateTime(started)],
  ]);
}
