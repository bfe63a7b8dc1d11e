// Loads the cluster's summary for the shell, and shows the current tailnet if there are several.

import { get } from "../core/api.js";
import { currentTailnet, hasApps, setHasApps, setTailnet } from "../core/tailnet.js";
import { button } from "../ui/buttons.js";
import { h } from "../ui/dom.js";
import { icon } from "../ui/icons.js";
import { explainFailedImport } from "./upgrade.js";

export const suspension = h(
  "div",
  { id: "suspension", role: "status", hidden: true },
  h(
    "p",
    {},
    h("strong", {}, "This tailnet is suspended."),
    " Its machines are disconnected, and its users cannot sign in. ",
    h("a", { href: "/console/#/tailnets" }, "Manage tailnets"),
  ),
);

/** The fields of the tailnet that the sidebar depends on. */
const SHOWN = ["id", "name", "isOperator"];

let [requested, applied] = [0, 0];

/** Returns the cluster's status, and dispatches `tailnet-changed` if the shell is out of date. */
export async function loadCluster() {
  const sequence = (requested += 1);
  const status = await get("/cluster");
  const tailnet = status.tailnet ?? null;
  if (sequence < applied) return status;
  applied = sequence;
  const [before, hadApps] = [currentTailnet(), hasApps()];
  setTailnet(tailnet);
  setHasApps(Boolean(status.has_apps));
  suspension.hidden = !tailnet?.isSuspended;
  if (JSON.stringify(before, SHOWN) !== JSON.stringify(tailnet, SHOWN) || hadApps !== hasApps())
    document.dispatchEvent(new CustomEvent("tailnet-changed"));
  return status;
}

/** Discards the previous session's tailnet, including any response that is still on its way. */
export function forgetTailnet() {
  applied = requested += 1;
  suspension.hidden = true;
  setTailnet(null);
  setHasApps(false);
}

export const loadSwitcher = () => import("../pages/tailnets/switcher.js").catch(explainFailedImport);

/** Renders the tailnet's name, which opens the switcher for a cluster operator. */
export function tailnetLabel() {
  const tailnet = currentTailnet();
  if (!tailnet) return null;
  const content = [
    icon("layers"),
    h("span", { class: "sr-only" }, tailnet.isOperator ? "Switch tailnet: " : "Tailnet: "),
    h("span", { class: "truncate" }, tailnet.name),
  ];
  const props = { id: "tailnet", title: tailnet.name };
  if (!tailnet.isOperator) return h("div", props, content);
  const open = async () => (await loadSwitcher()).openSwitcher();
  return button([content, icon("sort")], open, { ...props, "aria-haspopup": "dialog" });
}
