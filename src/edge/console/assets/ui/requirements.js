// A list of requirements and their results.

import { badge } from "./badges.js";
import { h } from "./dom.js";
import { help } from "./layout.js";

/**
 * Renders each requirement, with a link to the manual unless it is met.
 * @param {{ title: string, message: string, manual: string,
 *   result: [label: string, kind: import("./types").Kind, icon: import("./types").IconName] }[]} items
 */
export function requirementList(items) {
  const rows = items.map(({ title, message, manual, result: [label, kind, icon] }) =>
    h("li", {}, h("h3", {}, title), help(message, kind === "good" ? undefined : manual), badge(label, kind, { icon })),
  );
  return h("ul", { class: "card requirements" }, rows);
}
