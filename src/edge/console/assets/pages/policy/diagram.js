// The Diagram tab: filters and pages the rules, and describes the one that the user selects.

import { query, setQuery } from "../../core/url.js";
import { badge, badges } from "../../ui/badges.js";
import { linkButton } from "../../ui/buttons.js";
import { searchBox } from "../../ui/controls.js";
import { dialog } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { callout, definitions, emptyState, segmented, toolbar } from "../../ui/layout.js";
import { pager } from "../../ui/table.js";
import { graph } from "./graph.js";
import { parse } from "./hujson.js";
import { diffView } from "./review.js";
import { isUnrestricted, rules } from "./rules.js";
import { lineHref, showPolicy } from "./shown.js";
import { indentAt, lineNumber, withLineFeeds } from "./text.js";

/** @typedef {import("./types").Rule} Rule */
/** @typedef {import("./types").ShownPolicy} ShownPolicy */

/** With more rules than this, the lines become too hard to follow. */
const PAGE_SIZE = 25;

const KINDS = [
  { value: "", label: "All" },
  { value: "network", label: "Network" },
  { value: "ssh", label: "SSH" },
];

/** @type {import("./types").Tab} */
export function diagramTab(app) {
  return showPolicy(app, async (policy) => {
    const actions = linkButton("Open the policy", "#/policy");
    if (policy.isDraft && !parse(policy.text))
      return emptyState({ icon: "warning", title: "Your draft has a syntax error", actions });
    const all = rules(policy.text);
    const note = isUnrestricted(policy.text) && 'Without an "acls" or "grants" section, all traffic is allowed.';
    if (all.length) return [note && callout("info", "", note), explorer(policy, all)];
    return emptyState({
      icon: "shield",
      title: "This policy has no rules",
      text: note || "All traffic is denied.",
      actions,
    });
  });
}

/**
 * @param {ShownPolicy} policy
 * @param {Rule[]} all
 */
function explorer(policy, all) {
  const filter = {
    q: query().get("q") ?? "",
    kind: KINDS.find(({ value }) => value === query().get("kind"))?.value ?? "",
  };
  const [output, total] = [h("div"), h("span", { class: "soft push", role: "status" })];
  const change = (/** @type {Partial<typeof filter>} */ changes) => {
    setQuery(Object.assign(filter, changes));
    render(0);
  };
  const search = searchBox({
    label: "Filter the diagram",
    placeholder: "Filter by name or port",
    value: filter.q,
    onSearch: (q) => change({ q }),
  });
  const onName = (/** @type {string} */ name) => {
    change({ q: name === filter.q ? "" : name });
    for (const input of search.querySelectorAll("input")) input.value = filter.q;
    output.querySelector("button")?.focus();
  };
  const render = (/** @type {number} */ offset) => {
    const matches = all
      .filter(({ kind }) => !filter.kind || kind === filter.kind)
      .flatMap((rule) => narrow(rule, filter.q));
    const page = matches.slice(offset, offset + PAGE_SIZE);
    show(total, summary(matches));
    show(
      output,
      page.length
        ? graph(page, { onName, onRule: (rule) => describe(policy, rule) })
        : emptyState({ icon: "search", title: "No rules match the filter" }),
      pager({ offset, limit: PAGE_SIZE, total: matches.length, onPage: render }),
    );
  };
  render(0);
  return [
    toolbar(
      search,
      segmented("Rule type", KINDS, filter.kind, (kind) => change({ kind })),
      total,
    ),
    output,
  ];
}

/**
 * Returns the part of a rule that matches a filter, if any.
 * @param {Rule} rule
 * @param {string} filter
 */
function narrow(rule, filter) {
  const matches = (/** @type {string} */ text) => text.toLowerCase().includes(filter.trim().toLowerCase());
  const [sources, destinations] = [rule.sources.filter(matches), rule.destinations.filter(matches)];
  if ([rule.access, ...rule.conditions].some(matches) || (sources.length && destinations.length)) return [rule];
  if (sources.length) return [{ ...rule, sources }];
  return destinations.length ? [{ ...rule, destinations }] : [];
}

/** @param {Rule[]} matches */
function summary(matches) {
  const names = new Set(matches.flatMap(({ sources, destinations }) => [...sources, ...destinations]));
  return `${count(new Set(matches.map(({ span }) => span)).size, "rule")} between ${count(names.size, "name")}`;
}

/**
 * @param {ShownPolicy} policy
 * @param {Rule} rule
 */
function describe({ text, isInEditor }, { kind, sources, destinations, access, conditions, span }) {
  const line = lineNumber(text, span.from);
  const source = withLineFeeds(indentAt(text, span.from) + text.slice(span.from, span.to)).split("\n");
  return dialog(
    `${kind === "ssh" ? "SSH rule" : "Rule"} on line ${line}`,
    (close) => [
      definitions([
        ["Sources", badges(sources.map((name) => badge(name)))],
        ["Destinations", badges(destinations.map((name) => badge(name)))],
        ["Access", access],
        conditions.length > 0 && ["Conditions", conditions.join(", ")],
      ]),
      diffView(source.map((content, n) => ({ kind: " ", text: content, number: line + n }))),
      kind === "ssh" && h("p", { class: "soft" }, "The sources also need network access to TCP port 22."),
      destinations.some((name) => name.startsWith("svc:")) &&
        h("p", { class: "soft" }, "Access to a service does not include the machines that host it."),
      h(
        "div",
        { class: "actions" },
        h("button", { type: "button", onclick: () => close(), autofocus: true }, "Close"),
        isInEditor && linkButton("Show in the editor", lineHref(line), { class: "main", onclick: () => close() }),
      ),
    ],
    { wide: true },
  );
}
