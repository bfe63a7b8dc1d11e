// Draws the policy, with sources on the left, destinations on the right, and a line for each allowed connection.

import { h, show, svg } from "./dom.js";
import { rules } from "./hujson.js";

/** @typedef {import("./hujson.js").Rule} Rule */
/** @typedef {{ from: string, to: string, rules: Rule[], ports: Set<string> }} Edge */

/** The maximum number of names shown on each side. Users can filter to see the rest. */
const MAX_NAMES = 40;
const ROW = 34;
/** The space reserved for the column titles. */
const TOP = 26;
/** Widths in SVG units, and the maximum lengths of names and port lists in characters. */
const WIDE = { width: 900, boxWidth: 260, nameLength: 30, portsLength: 24 };
const NARROW = { width: 390, boxWidth: 140, nameLength: 17, portsLength: 14 };

/** @param {string} text */
export function diagram(text) {
  const all = rules(text);
  const names = new Set(all.flatMap((rule) => [...rule.sources, ...rule.targets.map((target) => target.name)]));
  const search = h("input", { type: "search", placeholder: "Filter: group:dev", "aria-label": "Filter the diagram" });
  const container = h("div");
  const rule = h("div", { role: "status", class: "chosen" });
  const render = () => {
    const query = search.value.trim().toLowerCase();
    const matches = (/** @type {string} */ name) => name.toLowerCase().includes(query);
    /** @type {Map<string, Edge>} */
    const edges = new Map();
    for (const entry of all) {
      for (const from of entry.sources) {
        for (const to of entry.targets) {
          if (query && !matches(from) && !matches(to.name)) continue;
          const key = JSON.stringify([from, to.name]);
          const edge = edges.get(key) ?? { from, to: to.name, rules: [], ports: new Set() };
          edge.rules.push(entry);
          edge.ports.add(to.ports);
          edges.set(key, edge);
        }
      }
    }
    show(
      container,
      renderGraph([...edges.values()], (edge) => {
        show(
          rule,
          h("p", {}, `${edge.from} can reach ${edge.to} on ${[...edge.ports].join(", ")}:`),
          edge.rules.slice(0, 10).map((entry) => h("p", {}, `Line ${entry.line} `, h("code", {}, entry.text))),
          isService(edge.to) &&
            h("p", { class: "soft" }, "Access to a service does not include the machines that host it."),
        );
      }),
    );
  };
  search.addEventListener("input", render);
  render();
  if (!all.length)
    return h(
      "p",
      { class: "empty" },
      'This policy has no rules. Without an "acls" or "grants" section, all traffic is allowed.',
    );
  return h(
    "div",
    {},
    h("p", { class: "soft" }, `${all.length} rules between ${names.size} names. Select a line to see its rule.`),
    search,
    container,
    rule,
  );
}

/**
 * @param {Edge[]} edges
 * @param {(edge: Edge) => void} onSelect
 */
function renderGraph(edges, onSelect) {
  const layout = matchMedia("(max-width: 48rem)").matches ? NARROW : WIDE;
  const { width, boxWidth, nameLength, portsLength } = layout;
  const count = (/** @type {(edge: Edge) => string} */ side) => {
    /** @type {Map<string, number>} */
    const counts = new Map();
    for (const edge of edges) counts.set(side(edge), (counts.get(side(edge)) ?? 0) + 1);
    return [...counts].sort((a, b) => b[1] - a[1]).map(([name]) => name);
  };
  const [sources, targets] = [count((edge) => edge.from), count((edge) => edge.to)];
  const [left, right] = [sources.slice(0, MAX_NAMES), targets.slice(0, MAX_NAMES)];
  const shown = edges.filter((edge) => left.includes(edge.from) && right.includes(edge.to));
  const height = Math.max(left.length, right.length) * ROW + TOP + 5;
  const y = (/** @type {string[]} */ side, /** @type {string} */ name) => side.indexOf(name) * ROW + ROW / 2 + TOP;
  const lines = shown.map((edge) => {
    const [a, b] = [y(left, edge.from), y(right, edge.to)];
    const label = `${edge.from} can reach ${edge.to} on ${[...edge.ports].join(", ")}`;
    const line = svg(
      "path",
      {
        d: `M${boxWidth} ${a} C${width / 2} ${a} ${width / 2} ${b} ${width - boxWidth} ${b}`,
        tabindex: "0",
        role: "button",
        "aria-label": label,
        onclick: () => onSelect(edge),
        onkeydown: (/** @type {KeyboardEvent} */ event) => {
          if (event.key === "Enter" || event.key === " ") {
            event.preventDefault();
            onSelect(edge);
          }
        },
      },
      svg("title", {}, label),
    );
    return line;
  });
  // Stagger the labels along their lines, so that they do not overlap where lines cross.
  const labels =
    shown.length <= 12
      ? shown.map((edge, n) => {
          const part = layout === NARROW ? 0.45 : 0.25 + 0.5 * (n / Math.max(1, shown.length - 1));
          const rest = 1 - part;
          const [a, b] = [y(left, edge.from), y(right, edge.to)];
          const x = boxWidth * rest ** 3 + (width / 2) * 3 * part * rest + (width - boxWidth) * part ** 3;
          const middle = a * (rest ** 3 + 3 * part * rest ** 2) + b * (part ** 3 + 3 * part ** 2 * rest);
          return svg(
            "text",
            { x, y: middle - 4, "text-anchor": "middle", class: "ports" },
            truncate([...edge.ports].join(", "), portsLength),
          );
        })
      : [];
  const box = (/** @type {string} */ name, /** @type {number} */ x, /** @type {number} */ middle) =>
    svg(
      "g",
      {},
      svg("rect", { x, y: middle - 13, width: boxWidth, height: 26, rx: isService(name) ? 13 : 6 }),
      svg("text", { x: x + 10, y: middle + 5 }, truncate(name, nameLength), svg("title", {}, name)),
    );
  const titles = [
    svg("text", { x: 0, y: 16, class: "ports" }, "From"),
    svg("text", { x: width - boxWidth, y: 16, class: "ports" }, "To"),
  ];
  // All lines to a destination end at the same point, and share one arrowhead.
  const arrows = [...new Set(shown.map((edge) => y(right, edge.to)))].map((middle) =>
    svg("polygon", {
      points: `${width - boxWidth},${middle} ${width - boxWidth - 9},${middle - 5} ${width - boxWidth - 9},${middle + 5}`,
    }),
  );
  const hidden = sources.length - left.length + targets.length - right.length;
  return h(
    "div",
    { class: "diagram", tabindex: "0", role: "region", "aria-label": "Diagram of the policy" },
    svg(
      "svg",
      { viewBox: `0 0 ${width} ${height}` },
      titles,
      lines,
      arrows,
      left.map((name) => box(name, 0, y(left, name))),
      right.map((name) => box(name, width - boxWidth, y(right, name))),
      labels,
    ),
    hidden > 0 && h("p", { class: "soft" }, `${hidden} more names are hidden. Filter the diagram to see them.`),
  );
}

/**
 * @param {string} text
 * @param {number} maxLength
 */
function truncate(text, maxLength) {
  return text.length > maxLength ? `${text.slice(0, maxLength - 1)}…` : text;
}

/** @param {string} name */
function isService(name) {
  return name.startsWith("svc:");
}
