// Console sessions and sign-in links.

import { get, request } from "../../core/api.js";
import { badge, badges } from "../../ui/badges.js";
import { relativeTime } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { cell, sortableTable } from "../../ui/table.js";
import { roleLabel } from "./apikeys.js";
import { confirmedItem, identifier, reloadable } from "./shared.js";

/** @typedef {import("../../types").Session} Session */

/** @param {import("../../types").App} app */
export function sessions(app) {
  return reloadable(app, async (reload) => {
    const all = (await get("/console/sessions")).sessions;
    all.sort((a, b) => Date.parse(b.createdAt) - Date.parse(a.createdAt));
    const rows = all.map((session) => [
      holder(session, session.id === app.session.id),
      roleLabel(session.role),
      relativeTime(session.createdAt),
      relativeTime(session.expiration),
      app.canWrite && session.id !== app.session.id && sessionMenu(session, reload),
    ]);
    return section(
      {
        title: "Console sessions",
        description: "Signed-in browsers and unused sign-in links.",
        manual: "guides/console#sign-in",
      },
      sortableTable(["User", "Role", "Created", "Expires", ""], rows, "No active sessions."),
    );
  });
}

/**
 * @param {Session} session
 * @param {boolean} isOwn
 */
function holder({ id, owner, isLink, isOutage }, isOwn) {
  const marks = [
    isOwn && badge("You", "info"),
    isLink && badge("Unused link"),
    isOutage && badge("Outage, this replica only", "warn"),
  ];
  return cell(badges(owner, marks), identifier(id));
}

/**
 * @param {Session} session
 * @param {import("./shared.js").Reload} reload
 */
function sessionMenu({ id, owner, isLink }, reload) {
  const name = `${isLink ? "link" : "session"} ${id}${owner && ` (${owner})`}`;
  const text = isLink ? "The link can no longer be used to sign in." : "The browser will be signed out immediately.";
  return menu(`Actions for ${name}`, [
    confirmedItem(
      { verb: "Revoke", name, text, target: `session:${id}` },
      () => request("DELETE", `/console/sessions/${id}`),
      reload,
    ),
  ]);
}
