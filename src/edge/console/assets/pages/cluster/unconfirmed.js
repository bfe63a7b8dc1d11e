// Confirms a restored or recovered cluster as production.

import { request } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { callout } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";

/**
 * @param {import("../../types").ClusterStatus} status
 * @param {import("./members.js").Context} context
 */
export function unconfirmedNotice({ unconfirmed, rehearsal }, { canWrite, refresh }) {
  if (!unconfirmed || rehearsal) return null;
  const text = h("p", {}, "It serves the machines that reach it, but does not act on other systems.");
  const action = canWrite && writeButton("Confirm as production", () => confirmCluster(refresh));
  return callout("warn", "This cluster is not confirmed as production", text, action);
}

/** @param {() => Promise<void>} refresh */
async function confirmCluster(refresh) {
  const text =
    "The cluster takes over the old cluster's DNS records, virtual IP and backup storage, and sends the webhooks and email that are waiting. This cannot be undone.";
  if (!(await confirm({ title: "Confirm this cluster as production?", text, action: "Confirm" }))) return;
  await request("POST", "/cluster/confirm");
  notify("The cluster was confirmed as production.");
  await refresh();
}
