// The parts of the sign-in page for a cluster with several tailnets.

import { getFromHome } from "../../core/api.js";
import { consolePath, requestedTailnet } from "../../core/tailnet.js";
import { isShareLink } from "../../core/url.js";
import { h, show } from "../../ui/dom.js";
import { fieldGroup } from "../../ui/form.js";
import { callout } from "../../ui/layout.js";

/** @param {() => void} onLeave */
export function otherTailnetForm(onLeave) {
  const hint = "For the cluster's own tailnet, enter default.";
  const group = fieldGroup([{ name: "tailnet", label: "Tailnet name or domain", hint, required: true }]);
  const form = h("form", {}, group.element, h("button", {}, "Continue"));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    onLeave();
    const path = consolePath(group.values().tailnet ?? "");
    location.assign(path + (isShareLink() ? location.hash : ""));
  });
  return h("details", { class: "tailnets-other" }, h("summary", {}, "Sign in to another tailnet"), form);
}

/** Returns a notice that appears if the browser has a session for another tailnet. */
export function otherSessionNotice() {
  const element = h("div", { role: "status" });
  const link = h("a", { href: "/console/" }, "Return to it");
  const notice = callout("info", "You are signed in to another tailnet", "Signing in here signs you out there. ", link);
  if (requestedTailnet())
    getFromHome("/console/session").then(
      () => show(element, notice),
      () => {},
    );
  return element;
}
