// The parts of an application that both the list and its own page show.

import { statusDot } from "../../ui/badges.js";
import { h } from "../../ui/dom.js";
import { breakable } from "../../ui/format.js";
import { cell } from "../../ui/table.js";
import { nameList } from "../policy/tables.js";

/** @typedef {import("./types").Application} Application */

/** @param {{ url: string }} application */
export const publicLink = ({ url }) =>
  h("a", { href: url, target: "_blank", rel: "noopener" }, breakable(new URL(url).host));

/** @param {Application} application */
export const targets = (application) =>
  application.targets.map(({ target, problem }) => cell(problem ? statusDot("bad", target) : target, problem));

/** @param {Application} application */
export const allowed = ({ allow }) => (allow.length ? nameList(allow) : h("span", { class: "soft" }, "Nobody"));
