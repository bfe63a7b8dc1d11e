// The list of stored recordings. Each load reads the storage, so it is not refreshed automatically.

import { get } from "../../core/api.js";
import { query, setQuery } from "../../core/url.js";
import { statusDot } from "../../ui/badges.js";
import { linkButton } from "../../ui/buttons.js";
import { searchBox } from "../../ui/controls.js";
import { h, show } from "../../ui/dom.js";
import { dateTime, errorText } from "../../ui/format.js";
import { callout, help, section, toolbar } from "../../ui/layout.js";
import { cell, pager, table } from "../../ui/table.js";

/** @typedef {import("./types").StoredRecording} StoredRecording */

const PAGE_SIZE = 10;
const MANUAL = "guides/session-recording#play-a-recording";

/** @type {Record<StoredRecording["state"], [import("../../ui/types").Kind, string]>} */
const STATES = { active: ["info", "In progress"], partial: ["warn", "Incomplete"], complete: ["good", "Complete"] };

export function storedRecordings() {
  const list = h("div", {}, h("p", { class: "loading soft" }, "Loading recordings…"));
  let latest = 0;
  /** @param {number} offset */
  const load = async (offset) => {
    const turn = (latest += 1);
    const filter = new URLSearchParams(["node", "until"].map((name) => [name, query().get(name) ?? ""]));
    const page = await get(`/session-recording/recordings?${filter}&limit=${PAGE_SIZE}&offset=${offset}`).catch(
      (error) => new Error(errorText(error)),
    );
    if (turn !== latest) return;
    controls.hidden = !(page instanceof Error || page.hasStorage);
    if (page instanceof Error) show(list, callout("bad", "The recordings cannot be listed", page.message));
    else if (!page.hasStorage) show(list, noStorage());
    else show(list, rows(page.recordings), pager({ offset, limit: PAGE_SIZE, total: page.total, onPage: load }));
  };
  const controls = filters((filter) => {
    setQuery(filter);
    return load(0);
  });
  controls.hidden = true;
  void load(0);
  const description = "Only admins can play recordings, and each viewing is added to the audit log.";
  return section({ title: "Recordings", description, manual: MANUAL }, controls, list);
}

/** @param {(filter: Record<string, string>) => unknown} onChange */
function filters(onChange) {
  const until = h("input", { type: "date", value: query().get("until") ?? new Date().toISOString().slice(0, 10) });
  until.addEventListener("change", () => onChange({ until: until.value }));
  return toolbar(
    searchBox({
      label: "Search by machine",
      value: query().get("node") ?? "",
      delay: 400,
      onSearch: (node) => onChange({ node }),
    }),
    h("label", { class: "recording-until" }, "Seven days up to", until),
  );
}

/** @param {StoredRecording[]} recordings */
function rows(recordings) {
  const cells = recordings.map(({ id, node, localUser, user, source, command, startedAt, state, isDamaged }) => [
    cell(h("strong", {}, node), localUser && `as ${localUser}`),
    cell(user, source && `from ${source}`),
    command ? h("span", { class: "mono wrap" }, command) : h("span", { class: "soft" }, "Shell"),
    dateTime(startedAt),
    isDamaged ? statusDot("bad", "Damaged") : statusDot(...STATES[state]),
    linkButton("Play", `#/recording/${id}`, { class: "small", "aria-label": `Play ${id}` }),
  ]);
  return table(["Machine", "User", "Command", "Started", "Status", ""], cells, "No recordings in these seven days.");
}

function noStorage() {
  const link = h(
    "a",
    { href: "#/settings/recordings.s3.url" },
    "give the replicas access to their bucket or directory",
  );
  return help(["To play recordings here, ", link, "."]);
}
