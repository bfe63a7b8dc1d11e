// Accepts another tailnet's invitation, from its link or from a pasted code.

import { request, resync } from "../../core/api.js";
import { currentTailnet } from "../../core/tailnet.js";
import { linkButton, markAsWrite, whileBusy } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { fieldGroup, form } from "../../ui/form.js";
import { errorText } from "../../ui/format.js";
import { callout, card, definitions, pageHeader } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { ownerChoice } from "../approve/owner.js";

const EFFECT =
  "The user's untagged machines can connect to the shared machine, which cannot connect back. The other tailnet sees the user's name and those machines.";

/**
 * @param {string} code
 * @param {import("../../types").User} user
 */
async function accept(code, user) {
  const received = await request("POST", "/shares/accept", { code, userId: user.id });
  notify(`${received.user} can now reach ${received.node}.`);
}

export async function pasteCode() {
  const choice = await ownerChoice("User");
  const fields = [{ name: "code", label: "Invitation code or link", required: true }, ...choice.fields];
  /** @param {Record<string, string>} values */
  const save = async (values) => accept(values.code ?? "", await choice.resolve(values)).then(resync);
  await form("Accept an invitation", fields, "Accept", save, { description: EFFECT });
}

/**
 * `#/shares/accept/CODE` is the page that an invitation's link opens.
 * @param {import("../../types").App} app
 * @param {string} code
 */
export async function acceptPage(app, code) {
  const header = pageHeader({ title: "Accept an invitation" });
  if (!app.canWrite) {
    const text = "Send this page's link to an admin of your tailnet, who can accept it for you.";
    return h("div", {}, header, callout("info", "Only admins can accept an invitation", text));
  }
  const offer = await request("POST", "/shares/preview", { code }).catch(errorText);
  if (typeof offer === "string")
    return h("div", {}, header, callout("bad", "This invitation cannot be accepted", offer));
  const facts = definitions([
    ["Machine", offer.node],
    ["Shared by", `${offer.sender || "An admin"} of ${offer.tailnet}`],
    ["Ports", offer.ports.join(", ") || "As the sender's policy allows"],
    offer.allowsExitNode && ["Exit node", "Allowed"],
  ]);
  const choice = await ownerChoice("User");
  const [group, problem] = [fieldGroup(choice.fields), h("p", { class: "problem", role: "alert" })];
  const submit = markAsWrite(h("button", { class: "main" }, "Accept"));
  const actions = h("div", { class: "actions" }, submit, linkButton("Cancel", "#/shares"));
  const controls = h("form", {}, group.element, problem, actions);
  const save = async () => {
    await accept(code, await choice.resolve(group.values()));
    // Keep a reusable code out of the browser history.
    location.replace("#/shares");
  };
  controls.addEventListener("submit", (event) => {
    event.preventDefault();
    show(problem);
    whileBusy(submit, save).catch((error) => show(problem, errorText(error)));
  });
  const title = `Add ${offer.node} to ${currentTailnet()?.name ?? "this tailnet"}?`;
  return h("div", { class: "shares-accept" }, header, card({ title, description: EFFECT }, facts, controls));
}
