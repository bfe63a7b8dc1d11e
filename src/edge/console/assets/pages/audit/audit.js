// The audit log: `#/audit` lists the entries, and `#/audit/stream` configures log streaming.

import { button } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { pageHeader, tabs } from "../../ui/layout.js";
import { entries } from "./entries.js";
import { exportMenu } from "./export.js";
import { logStream, streamWarning } from "./logstream.js";

/** @type {import("../../types").Page} */
export default async function audit(app) {
  if (app.path[0] === "stream") return h("div", {}, header(true, null), await logStream(app));
  const [list, warning] = await Promise.all([entries(app), streamWarning()]);
  const actions = [button("Refresh", list.reload, { icon: "refresh" }), exportMenu()];
  return h("div", {}, header(false, actions), warning, list.element);
}

/**
 * @param {boolean} isStream
 * @param {import("../../types").Children} actions
 */
function header(isStream, actions) {
  const description = "See who changed the tailnet or the cluster, when, and from where.";
  return [
    pageHeader({ title: "Audit log", description, manual: "guides/audit-log", actions }),
    tabs("Audit log sections", [
      { label: "Entries", href: "#/audit", current: !isStream },
      { label: "Log streaming", href: "#/audit/stream", current: isStream },
    ]),
  ];
}
