import { h } from "../../ui/dom.js";
import { pageHeader, tabs } from "../../ui/layout.js";
import { editTab } from "./edit.js";
import { historyTab } from "./history.js";
import { namesakeWarnings } from "./namesakes.js";
import { externalWarning } from "./review.js";
import { GROUPS, HOSTS, RULES, TAGS, tableTab } from "./tables.js";
import { testsTab } from "./tests.js";

/** @type {(table: import("./tables.js").Table) => import("./types").Tab} */
const asTab = (table) => (app) => tableTab(app, table);

const FIRST = { path: "", label: "Rules", open: asTab(RULES) };
const TABS = [
  FIRST,
  { path: "groups", label: "Groups", open: asTab(GROUPS) },
  { path: "tags", label: "Tags", open: asTab(TAGS) },
  { path: "hosts", label: "Hosts", open: asTab(HOSTS) },
  { path: "tests", label: "Tests", open: testsTab },
  { path: "edit", label: "Text editor", open: editTab },
  { path: "history", label: "History", open: historyTab },
];

/** @type {import("../../types").Page} */
export default async function policy(app) {
  const tab = TABS.find(({ path }) => path === app.path[0]) ?? FIRST;
  const [{ content, actions, onShown }, warning, namesakes] = await Promise.all([
    tab.open(app),
    externalWarning(),
    namesakeWarnings(app.canChangeNetwork),
  ]);
  if (onShown) requestAnimationFrame(onShown);
  return h(
    "div",
    {},
    pageHeader({
      title: "Access policy",
      description: "Control which users and machines can connect to each other.",
      manual: "guides/policy#set-the-policy",
      actions,
    }),
    warning,
    namesakes,
    tabs(
      "Access policy",
      TABS.map(({ path, label }) => ({ label, href: `#/policy${path && `/${path}`}`, current: path === tab.path })),
    ),
    content,
  );
}
