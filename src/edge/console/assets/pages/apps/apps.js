// `#/apps` lists the published applications, and `#/apps/NAME` shows one.

import { get } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { emptyState, pageHeader } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { appMenu, publishApp } from "./actions.js";
import { appPage } from "./details.js";
import { allowed, publicLink, targets } from "./labels.js";

/** @type {import("../../types").Page} */
export default async function applications(app) {
  if (app.path[0]) return appPage(app, app.path[0]);
  const list = h("div");
  const empty = () =>
    emptyState({
      icon: "globe",
      title: "No applications yet",
      text: "Visitors need only a browser. They sign in, and the access policy decides who gets in.",
    });
  /** @type {import("./types").Reload} */
  const reload = follow(
    app,
    () => get("/apps"),
    ({ apps }) => {
      const rows = apps.map((it) => [
        cell(h("a", { href: `#/apps/${it.name}` }, it.name), it.title),
        publicLink(it),
        targets(it),
        allowed(it),
        appMenu(it, app.canWrite, reload),
      ]);
      show(list, pagedTable(["Application", "Address", "Targets", "Allowed", ""], rows, empty()));
    },
  );
  await reload();
  const header = pageHeader({
    title: "Applications",
    description: "Publish a web application on the internet, behind the tailnet's login.",
    manual: "guides/applications",
    actions: app.canWrite && writeButton("Publish an application", publishApp, { class: "main", icon: "plus" }),
  });
  return h("div", {}, header, list);
}
