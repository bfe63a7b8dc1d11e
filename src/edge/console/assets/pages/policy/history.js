// The History tab.

import { get, request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { linkButton } from "../../ui/buttons.js";
import { saveFile } from "../../ui/csv.js";
import { h, show } from "../../ui/dom.js";
import { dateTime, relativeTime } from "../../ui/format.js";
import { emptyState } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, pagedTable } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { activePolicy, followPolicy } from "./active.js";
import { lineDiff, parseUnified } from "./diff.js";
import { normalize } from "./hujson.js";
import { reviewAndReplace, showChanges } from "./review.js";

/** @typedef {import("./types").PolicyVersion} PolicyVersion */

/** @type {import("./types").Tab} */
export async function historyTab(app) {
  const content = h("div");
  const empty = emptyState({
    icon: "clock",
    title: "No policy has been saved yet",
    text: "Each version that you save appears here, and can be restored.",
    actions: linkButton("Open the policy", "#/policy"),
  });
  const render = async () => {
    const { versions } = await get("/policy/history");
    const rows = versions.map((entry, n) => row(entry, n < versions.length - 1, app.canChangeNetwork));
    show(content, pagedTable(["Version", "Saved", "Author", "Changes", ""], rows, empty));
  };
  await render();
  followPolicy(app, render);
  return { content };
}

/**
 * @param {PolicyVersion} entry
 * @param {boolean} hasPrevious Whether the history still has the version before this one.
 * @param {boolean} canRestore
 */
function row({ version, inForce, updatedAt, author, summary }, hasPrevious, canRestore) {
  const download = async () => saveFile(`policy-${version}.hujson`, new Blob([await textOf(version)]));
  return [
    h("span", { class: "row" }, h("strong", {}, `Version ${version}`), inForce && badge("Active", "good")),
    cell(relativeTime(updatedAt), dateTime(updatedAt)),
    author,
    summary,
    menu(`Actions for version ${version}`, [
      (hasPrevious || version === "1") && { label: "Show changes", icon: "code", action: () => compare(version) },
      { label: "Download", icon: "download", action: download },
      canRestore && !inForce && { label: "Restore", icon: "refresh", writes: true, action: () => restore(version) },
    ]),
  ];
}

/**
 * @param {string} version
 * @returns {Promise<string>}
 */
async function textOf(version) {
  return normalize((await get(`/policy/history/${version}`)).policy);
}

/** @param {string} version */
async function compare(version) {
  const lines =
    version === "1"
      ? lineDiff("", await textOf(version))
      : parseUnified((await get(`/policy/diff?to=${version}`)).diff);
  await showChanges(`Changes in version ${version}`, lines);
}

/** @param {string} version */
async function restore(version) {
  const [before, after] = await Promise.all([activePolicy(), textOf(version)]);
  const change = { title: `Restore version ${version}?`, action: "Restore", before, after };
  if (!(await reviewAndReplace(change, (headers) => request("POST", "/policy/rollback", { version }, headers)))) return;
  notify(`Version ${version} was restored.`);
}
