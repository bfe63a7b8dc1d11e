// The icons, drawn as strokes on a 16 by 16 grid.

import { svg } from "./dom.js";

/** @type {(x: number, y: number, radius: number) => string} */
const circle = (x, y, r) => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

/** @type {(x: number, y: number, width: number, height: number) => string} */
const box = (x, y, width, height) =>
  `M${x + 1.5} ${y}h${width - 3}q1.5 0 1.5 1.5v${height - 3}q0 1.5-1.5 1.5h${3 - width}q-1.5 0-1.5-1.5v${3 - height}q0-1.5 1.5-1.5`;

const RING = circle(8, 8, 6.25);

const PATHS = {
  activity: "M1.5 8.5h2.7L6 3l4 10 1.8-4.5h2.7",
  "arrow-right": "M3 8h10M9 4l4 4-4 4",
  "arrow-up": "M8 13V3M4 7l4-4 4 4",
  book: "M8 4Q5.5 2 1.75 3v9.5Q5.5 11.5 8 13.5q2.5-2 6.25-1V3Q10.5 2 8 4v9.5",
  check: "M3 8.5 6.5 12 13 4.5",
  "check-circle": `${RING}M5.3 8.2l2 2 3.4-4`,
  "chevron-down": "M4 6l4 4 4-4",
  "chevron-left": "M10 4 6 8l4 4",
  "chevron-right": "M6 4l4 4-4 4",
  circle: RING,
  clock: `${RING}M8 4.5V8l2.3 1.5`,
  cluster: `${circle(8, 3.8, 2)}${circle(3.5, 12, 2)}${circle(12.5, 12, 2)}M7 5.6l-2.5 4.6M9 5.6l2.5 4.6M5.5 12h5`,
  code: "M5 4.5 1.5 8 5 11.5M11 4.5 14.5 8 11 11.5M9 3 7 13",
  copy: `${box(5.5, 5.5, 8.5, 8.5)}M3 10.5q-1-.3-1-1.5V3.5Q2 2 3.5 2H9q1.2 0 1.5 1`,
  database: "M2.5 4a5.5 2.2 0 1 0 11 0 5.5 2.2 0 1 0-11 0v8a5.5 2.2 0 0 0 11 0V4M2.5 8a5.5 2.2 0 0 0 11 0",
  download: "M8 2v8M4.8 7 8 10.2 11.2 7M2.5 11v2.5h11V11",
  edit: "M2.5 13.5 3 10l8-8 3 3-8 8zM9.3 3.7l3 3",
  exit: "M11.5 3.3a5.8 5.8 0 1 0 0 9.4M7 8h7.5M12.3 5.8 14.5 8l-2.2 2.2",
  filter: "M2 4h12M4.5 8h7M6.5 12h3",
  funnel:
    "M8 6.5v7.75M5.35 9.4a3.75 3.75 0 0 1 0-5.3m5.3 0a3.75 3.75 0 0 1 0 5.3M3.4 11.35a6.5 6.5 0 0 1 0-9.2m9.2 0a6.5 6.5 0 0 1 0 9.2",
  globe: `${RING}M1.75 8h12.5M8 1.75q-5.4 6.25 0 12.5 5.4-6.25 0-12.5`,
  inbox: "M1.75 9 4 3h8l2.25 6v4H1.75zM1.75 9H5.5l1 1.5h3l1-1.5h3.75",
  info: `${RING}M8 7.5V11M8 5v.1`,
  key: `${circle(5, 11, 3)}M7.2 8.8l6.3-6.3M12 4l2 2M9.8 6.2l1.5 1.5`,
  layers: "M8 2l6.25 3.25L8 8.5 1.75 5.25zM1.75 8.25 8 11.5l6.25-3.25M1.75 11 8 14.25 14.25 11",
  link: "M6 10l4-4M7 4.5l1.5-1.5a3.18 3.18 0 0 1 4.5 4.5L11.5 9M9 11.5 7.5 13A3.18 3.18 0 0 1 3 8.5L4.5 7",
  lock: `${box(3, 7, 10, 7)}M5.25 7V4.75a2.75 2.75 0 0 1 5.5 0V7`,
  log: `${box(2.75, 1.75, 10.5, 12.5)}M5.5 5.25h5M5.5 8h5M5.5 10.75H8`,
  machine: `${box(2.5, 3, 11, 7.5)}M1.25 13h13.5`,
  menu: "M2 4h12M2 8h12M2 12h12",
  minus: "M3 8h10",
  monitor: `${box(1.75, 2.5, 12.5, 8.5)}M8 11v2.75M5 13.75h6`,
  moon: "M6.5 2.2a6 6 0 1 0 7.3 7.3A5.5 5.5 0 0 1 6.5 2.2",
  more: circle(3, 8, 0.6) + circle(8, 8, 0.6) + circle(13, 8, 0.6),
  overview: box(2, 2, 12, 4.75) + box(2, 9.25, 4.75, 4.75) + box(9.25, 9.25, 4.75, 4.75),
  phone: `${box(4, 1.5, 8, 13)}M7.25 12h1.5`,
  plus: "M3 8h10M8 3v10",
  refresh: "M13.5 9.5a5.7 5.7 0 1 1-.4-4M13.5 2v3.7H9.8",
  route: `${circle(3.5, 8, 1.7)}M5.2 8H8M14 3.5H9.5Q8 3.5 8 5v6q0 1.5 1.5 1.5H14M8 8h6`,
  search: `${circle(7, 7, 4.75)}M10.5 10.5 14 14`,
  server: `${box(2, 2.5, 12, 11)}M2 8h12M4.7 5.25h1M4.7 10.75h1`,
  service: "M8 1.6l5.7 3.1v6.6L8 14.4l-5.7-3.1V4.7zM2.3 4.7 8 7.9l5.7-3.2M8 7.9v6.5",
  settings: `${circle(5.5, 4.5, 1.9)}${circle(10.5, 11.5, 1.9)}M2 4.5h1.6M7.4 4.5H14M2 11.5h6.6M12.4 11.5H14`,
  share: `${circle(3.75, 8, 1.9)}${circle(12, 3.6, 1.9)}${circle(12, 12.4, 1.9)}M5.5 7.1l4.8-2.6M5.5 8.9l4.8 2.6`,
  shield: "M8 1.6l5.3 2V8q0 4.3-5.3 6.4Q2.7 12.3 2.7 8V3.6zM5.8 7.9l1.6 1.6 2.8-3.2",
  "sign-out": "M6.5 2.5h-4v11h4M6.5 8H14M11 5l3 3-3 3",
  sort: "M4.5 6 8 2.5 11.5 6M4.5 10 8 13.5l3.5-3.5",
  star: "M8 1.8 9.9 5.8l4.3.6-3.1 3 .7 4.4L8 11.7l-3.8 2.1.7-4.4-3.1-3 4.3-.6z",
  sun: `${circle(8, 8, 2.8)}M8 1.3v1.3M8 13.4v1.3M1.3 8h1.3M13.4 8h1.3M3.3 3.3l.9.9M11.8 11.8l.9.9M3.3 12.7l.9-.9M11.8 4.2l.9-.9`,
  tag: `M2 2h5.7l6.5 6.5-5.7 5.7L2 7.7z${circle(5.3, 5.3, 0.4)}`,
  terminal: `${box(1.75, 2.5, 12.5, 11)}M4.7 6l2 2-2 2M8.7 10.3h2.6`,
  trash: "M2.5 4.25h11M6 4V2h4v2M3.75 4.5l.65 9.5h7.2l.65-9.5M6.7 7v4.3M9.3 7v4.3",
  tv: `${box(1.75, 5, 12.5, 8.75)}M5 2l3 3 3-3`,
  upload: "M8 10.2v-8M4.8 5.2 8 2l3.2 3.2M2.5 11v2.5h11V11",
  user: `${circle(8, 5, 2.8)}M2.8 14q.5-3.8 5.2-3.8t5.2 3.8`,
  users: `${circle(6, 5.2, 2.5)}M1.5 13.5Q2 10 6 10t4.5 3.5M11 2.9a2.5 2.5 0 0 1 0 4.6M12.4 10.3q1.9.9 2.2 3.2`,
  warning: "M8 2l6.5 11.5h-13zM8 6.5v2.7M8 11.3v.1",
  webhook: "M9 1.5 3 9.2h4.5L7 14.5l6-7.7H8.5z",
  x: "M4 4l8 8M12 4l-8 8",
  "x-circle": `${RING}M6 6l4 4M10 6l-4 4`,
};

/** @typedef {keyof typeof PATHS} IconName */

/**
 * Renders a decorative icon in the color of the surrounding text.
 * @param {IconName} name
 */
export function icon(name) {
  return svg("svg", { class: "icon", viewBox: "0 0 16 16", "aria-hidden": "true" }, svg("path", { d: PATHS[name] }));
}
