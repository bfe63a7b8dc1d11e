import { get } from "../../core/api.js";
import { h } from "../../ui/dom.js";
import { callout, pageHeader, tabs } from "../../ui/layout.js";
import { diagramTab } from "./diagram.js";
import { editTab } from "./edit.js";
import { historyTab } from "./history.js";
import { testsTab } from "./tests.js";

const EDIT = { path: "", label: "Edit", open: editTab };
const TABS = [
  EDIT,
  { path: "diagram", label: "Diagram", open: diagramTab },
  { path: "tests", label: "Tests", open: testsTab },
  { path: "history", label: "History", open: historyTab },
];

/** @type {import("../../types").Page} */
export default async function policy(app) {
  const tab = TABS.find(({ path }) => path === app.path[0]) ?? EDIT;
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
