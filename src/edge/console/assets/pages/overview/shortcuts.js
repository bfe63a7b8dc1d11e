// The next steps that the Overview page offers in every tailnet.

import { get } from "../../core/api.js";
import { isVisiting } from "../../core/tailnet.js";
import { linkButton } from "../../ui/buttons.js";
import { count } from "../../ui/format.js";
import { accountOffer, adminOffer } from "../users/invites.js";

/**
 * @param {import("../../types").App} app
 * @param {import("../../types").ClusterStatus} status
 */
export function shortcuts(app, { inbox: pending }) {
  return [
    pending > 0 && linkButton(count(pending, "pending approval"), "#/approve", { icon: "inbox" }),
    app.canWrite && linkButton("Add a machine", "#/add", { class: "main", icon: "plus" }),
  ];
}

/** @param {import("../../types").App} app */
export async function firstAccount(app) {
  const methods = app.session.role === "admin" ? await get("/console/signin").catch(() => null) : null;
  return methods?.hasAccounts === false && !methods.provider && (isVisiting() ? adminOffer() : accountOffer());
}
