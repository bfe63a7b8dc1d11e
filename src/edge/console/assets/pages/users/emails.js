// The state of outgoing email.

import { get } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { statusDot } from "../../ui/badges.js";
import { h, show } from "../../ui/dom.js";
import { relativeTime } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";

/** @type {Record<string, import("../../ui/types").Kind>} */
const KINDS = { sent: "good", retrying: "warn", failed: "bad" };

/** @type {(state?: string | null, error?: string | null) => HTMLElement} */
export const deliveryState = (state, error) => cell(statusDot(KINDS[state ?? ""] ?? "", state ?? "not emailed"), error);

/** @param {import("../../types").App} app */
export async function emailLog(app) {
  const element = h("div");
  await follow(
    app,
    () => get("/emails"),
    ({ emails }) => {
      const rows = emails.map(({ to, subject, state, error, time }) => [
        cell(to, subject),
        deliveryState(state, error),
        relativeTime(time),
      ]);
      show(
        element,
        rows.length > 0 &&
          section(
            { title: "Recent email", manual: "guides/accounts#email" },
            pagedTable(["Message", "State", "Last or next attempt"], rows, "", 10),
          ),
      );
    },
    2000,
  )();
  return element;
}
