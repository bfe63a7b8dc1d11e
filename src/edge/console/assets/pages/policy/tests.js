// The Tests tab.

import { ApiError, request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { h } from "../../ui/dom.js";
import { callout, section, toolbar } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { testSummary } from "./review.js";
import { lineHref, showPolicy } from "./shown.js";
import { TESTS, tableTab } from "./tables.js";

/** @type {Record<string, string>} */
const EXPECTATIONS = { accept: "Allowed", deny: "Denied", check: "Allowed after a check" };

/** @type {import("./types").Tab} */
export async function testsTab(app) {
  const [table, results] = await Promise.all([tableTab(app, TESTS), showPolicy(app, runTests, { usesTailnet: true })]);
  return { content: [table.content, results.content], actions: [results.actions, table.actions] };
}

/** @param {import("./types").ShownPolicy} policy */
async function runTests({ text, isDraft, isInEditor }) {
  if (!text.trim()) return null;
  try {
    return report(await request("POST", "/policy/test", isDraft ? { policy: text } : {}), isInEditor);
  } catch (error) {
    if (!(error instanceof ApiError) || error.isTemporary) throw error;
    return callout("bad", "The tests could not run", h("p", {}, error.message));
  }
}

/**
 * @param {import("./types").PolicyTests} results
 * @param {boolean} isInEditor
 */
function report(results, isInEditor) {
  if (!results.tests.length) return null;
  const failuresFirst = results.tests.toSorted((a, b) => Number(a.passed) - Number(b.passed));
  const rows = failuresFirst.map(({ passed, source, what, expected, fault, line }) => [
    passed ? badge("Passed", "good") : badge("Failed", "bad"),
    h("span", { class: "mono" }, source),
    h("span", { class: "mono" }, what),
    cell(EXPECTATIONS[expected] ?? expected, fault),
    isInEditor ? h("a", { href: lineHref(line), class: "nowrap" }, `Line ${line}`) : `Line ${line}`,
  ]);
  return section(
    { title: "Results" },
    toolbar(
      testSummary(results),
      h("span", { class: "soft" }, "A policy cannot be saved while one of its tests fails."),
    ),
    pagedTable(["Result", "Source", "Destination or login", "Expected", "Location"], rows, ""),
  );
}
