import { get } from "../../core/api.js";
import { h } from "../../ui/dom.js";
import { callout, pageHeader, tabs } from "../../ui/layout.js";
import { editTab } from "./edit.js";
import { historyTab } from "./history.js";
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
  const [{ content, actions, onShown }, warning] = await Promise.all([tab.open(app), externalWarning()]);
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
    tabs(
      "Access policy",
      TABS.map(({ path, label }) => ({ label, href: `#/policy${path && `/${path}`}`, current: path === tab.path })),
    ),
    content,
  );
}

/** Returns a warning if the policy is managed by a tool that would overwrite changes from the console. */
async function externalWarning() {
  const { settings } = await get("/settings");
  const value = (/** @type {string} */ key) => settings.find((setting) => setting.key === key)?.value;
  if (value("policy.managed_externally") !== true) return null;
  const link = String(value("policy.external_link") ?? "");
  return callout(
    "warn",
    "Managed externally",
    h(
      "p",
      {},
      "Another tool manages this policy, and may overwrite the changes that you save here. ",
      /^https?:\/\//.test(link) &&
        h("a", { href: link, target: "_blank", rel: "noreferrer" }, "View the policy source"),
    ),
  );
}
