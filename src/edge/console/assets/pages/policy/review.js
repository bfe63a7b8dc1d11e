// Shows what a change to the policy does: the changed lines, and who gains or loses access.

import { get, request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { markAsWrite } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";
import { callout } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { replacePolicy, skipIfLimited } from "./active.js";
import { lineDiff } from "./diff.js";
import { addedNamesakes } from "./namesakes.js";

/** @typedef {import("./types").DiffLine} DiffLine */

/** @typedef {{ title: string, action: string, before: string, after: string, hasConflict?: boolean }} Change */

/** More lines than this would make the dialog slow to open. */
const MAX_LINES = 5000;

/**
 * Previews the effects of a policy. Returns true if the user confirms them.
 * @param {Change} change
 * @param {Set<string>} [confirmed] The effects that the user has confirmed for this edit of an earlier version.
 */
export async function review({ title, action, before, after, hasConflict }, confirmed = new Set()) {
  const [warning, namesakes, results, comparison] = await Promise.all([
    externalWarning(),
    addedNamesakes(before, after),
    request("POST", "/policy/test", { policy: after }).catch(skipIfLimited),
    request("POST", "/policy/compare", { policy: after }).catch(skipIfLimited),
  ]);
  const effects = JSON.stringify({ ...comparison, warnings: comparison?.warnings?.map(({ message }) => message) });
  if (comparison?.complete && !comparison.more && confirmed.has(effects)) return true;
  const isConfirmed = await dialog(
    title,
    (close) => [
      warning,
      namesakes,
      confirmed.size > 0 &&
        callout("warn", "", "Someone else changed the policy. Review your change to their version."),
      hasConflict && callout("warn", "", "This replaces a version that someone else saved while you were editing."),
      warningList(comparison?.warnings ?? []),
      comparison
        ? accessChanges(comparison)
        : callout(
            "warn",
            "",
            "A rate limit prevents the preview of access changes. The policy is still checked when you save it.",
          ),
      heading("Changed lines", results && testSummary(results)),
      diffView(lineDiff(before, after)),
      h("p", { class: "soft" }, "The new rules take effect within a second. You can roll back from the History tab."),
      h(
        "div",
        { class: "actions" },
        h("button", { type: "button", onclick: () => close(false), autofocus: true }, "Cancel"),
        markAsWrite(h("button", { type: "button", class: "main", onclick: () => close(true) }, action)),
      ),
    ],
    { wide: true },
  );
  confirmed.add(effects);
  return Boolean(isConfirmed);
}

/**
 * Reviews a replacement of the whole policy, and calls `write` unless the user cancels or someone else saves first.
 * Returns true if it was saved.
 * @param {Change} change
 * @param {(headers: Record<string, string>) => Promise<unknown>} write
 */
export async function reviewAndReplace(change, write) {
  if (!(await review(change))) return false;
  if (await replacePolicy(change.before, write)) return true;
  notify("Nothing was saved, because someone else changed the policy during your review. Review it again.", true);
  return false;
}

/**
 * @param {string} title
 * @param {DiffLine[]} lines
 */
export function showChanges(title, lines) {
  return dialog(
    title,
    (close) => [
      diffView(lines),
      h("div", { class: "actions" }, h("button", { type: "button", onclick: () => close(), autofocus: true }, "Close")),
    ],
    { wide: true },
  );
}

/** @param {DiffLine[]} lines */
export function diffView(lines) {
  if (!lines.length) return h("p", { class: "soft" }, "No lines changed.");
  return h(
    "div",
    { class: "policy-diff", tabindex: "0", role: "group", "aria-label": "Policy text" },
    lines
      .slice(0, MAX_LINES)
      .map(({ kind, text, number }) =>
        kind === "@"
          ? h("hr")
          : h(
              kind === "+" ? "ins" : kind === "-" ? "del" : "div",
              {},
              h("span", {}, number),
              h("span", {}, kind),
              h("span", {}, text),
            ),
      ),
    lines.length > MAX_LINES && h("p", {}, `And ${count(lines.length - MAX_LINES, "more line")}.`),
  );
}

/** @param {import("./types").PolicyTests} results */
export function testSummary({ passed, failed }) {
  return [
    failed > 0 && badge(count(failed, "test fails", "tests fail"), "bad", { icon: "x" }),
    passed > 0 && badge(count(passed, "test passes", "tests pass"), "good", { icon: "check" }),
  ];
}

/**
 * @param {string} title
 * @param {import("../../types").Children} summary
 */
function heading(title, summary) {
  return h("div", { class: "policy-heading" }, h("h3", {}, title), summary);
}

/** @param {import("./types").PolicyComparison["warnings"]} warnings */
function warningList(warnings) {
  const items = warnings.map(({ message, line }) => h("li", {}, line ? `Line ${line}: ${message}` : message));
  return items.length > 0 && callout("warn", count(items.length, "warning"), h("ul", {}, items));
}

/** @param {import("./types").PolicyComparison} comparison */
function accessChanges({ changes, more, losingMachines, gainingMachines, complete }) {
  const title = "Who gains or loses access";
  if (!changes.length && !more) {
    return [
      heading(title, null),
      h("p", { class: "soft" }, complete ? "No changes in access." : "The policies are too large to compare."),
    ];
  }
  return [
    heading(title, [
      losingMachines > 0 && badge(`${count(losingMachines, "machine loses", "machines lose")} access`, "bad"),
      gainingMachines > 0 && badge(`${count(gainingMachines, "machine gains", "machines gain")} access`, "good"),
      losingMachines + gainingMachines === 0 &&
        changes.every(({ destinations }) => destinations.length) &&
        badge("No existing machines are affected"),
    ]),
    h(
      "ul",
      { class: "policy-access", tabindex: "0", "aria-label": title },
      changes.map(({ change, text }) => h("li", { class: change }, icon(change === "lost" ? "minus" : "plus"), text)),
      more > 0 && h("li", {}, `And ${count(more, "more change")}.`),
      !complete && h("li", {}, "The comparison is incomplete because the policies are too large."),
    ),
  ];
}

/** Returns a warning if the policy is managed by a tool that would overwrite changes from the console. */
export async function externalWarning() {
  const { settings } = await get("/settings");
  const value = (/** @type {string} */ key) => settings.find((setting) => setting.key === key)?.value;
  if (value("policy.managed_externally") !== true) return null;
  const link = String(value("policy.external_link") ?? "");
  return callout(
    "warn",
    "Managed externally",
    h(
      "p",
      {},
      "Another tool manages this policy, and may overwrite the changes that you save here. ",
      /^https?:\/\//.test(link) &&
        h("a", { href: link, target: "_blank", rel: "noreferrer" }, "View the policy source"),
    ),
  );
}
