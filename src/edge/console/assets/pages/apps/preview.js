// Describes what a change to an application opens, and to whom.

import { h } from "../../ui/dom.js";
import { number } from "../../ui/format.js";
import { callout, definitions } from "../../ui/layout.js";
import { targets } from "./labels.js";

const MAX_NAMED = 20;

/** @param {string[]} names */
const users = (names) =>
  names.slice(0, MAX_NAMED).join(", ") +
  (names.length > MAX_NAMED ? ` and ${number(names.length - MAX_NAMED)} more` : "");

/** @param {import("../../../api").V1["AppResult"]} preview */
export const effects = ({ app, grant, gains, losses, warnings }) => [
  warnings.map((warning) => callout("warn", "", warning)),
  definitions([
    ["Address", app.url],
    ["Forwards to", targets(app)],
    app.publicPaths.length > 0 && ["Open to anyone", app.publicPaths.join(", ")],
    gains.length > 0 && ["Gain access", users(gains)],
    losses.length > 0 && ["Lose access", users(losses)],
    grant !== "" && ["New grant", h("code", {}, grant)],
  ]),
];
