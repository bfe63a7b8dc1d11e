// The applications that the signed-in user may open, and their tokens for scripts and mobile apps.

import { request, resync } from "../../core/api.js";
import { linkButton, writeButton } from "../../ui/buttons.js";
import { confirm, reveal } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { relativeTime } from "../../ui/format.js";
import { help, pageHeader, section } from "../../ui/layout.js";
import { cell, pagedTable } from "../../ui/table.js";
import { descriptionField, inDays, lifetimeField } from "../keys/shared.js";
import { live, ownRequests } from "./access.js";
import { getOptional } from "./optional.js";

/** @typedef {import("../../types").App} App */
/** @typedef {import("../../../api").V1["UserApp"]} UserApp */
/** @typedef {import("../../../api").V1["AppToken"]} AppToken */

const MANUAL = "reference/application-identity#tokens";

/**
 * The home page of a guest.
 * @type {import("../../types").Page}
 */
export default async function guestPage(app) {
  const header = pageHeader({ title: "My applications", description: "The web applications that you can open." });
  return h("div", {}, header, await Promise.all([ownApps(app), ownRequests(app)]));
}

/**
 * Returns an element that is empty for a member who has neither applications nor tokens.
 * @param {App} app
 */
export function ownApps(app) {
  const load = async () => {
    const [own, keys] = await Promise.all([getOptional("/account/apps"), getOptional("/account/app-tokens")]);
    return own && { ...own, tokens: keys?.tokens ?? [] };
  };
  return live(app, load, ({ apps, guest, tokens }) => [
    (apps.length > 0 || guest) && list(apps),
    tokens.length > 0 && tokenList(tokens),
  ]);
}

/** @param {UserApp[]} apps */
function list(apps) {
  const rows = apps.map((item) => [
    cell(item.title, new URL(item.url).host),
    h(
      "div",
      { class: "actions" },
      linkButton("Open", item.url, { class: "small main", "aria-label": `Open ${item.title}` }),
      writeButton("Create a token", () => createToken(item), { class: "small" }),
    ),
  ]);
  const empty = "You don't have access to an application yet. Ask the person who invited you.";
  return section({ title: "Your applications" }, pagedTable(["Application", "Actions"], rows, empty, 10));
}

/** @param {UserApp} item */
async function createToken({ name, title }) {
  const secret = await form(
    `Create a token for ${title}`,
    [descriptionField(), lifetimeField(365, 365)],
    "Create",
    async ({ description, days }) =>
      (await request("POST", "/account/app-tokens", { app: name, description, expiration: inDays(days) })).secret,
    { description: "A script or a mobile app can use the token to open this application as you." },
  );
  if (typeof secret !== "string") return;
  const usage = "Send it in the Quorumscale-Token header, as a bearer token, or as the password.";
  await reveal("Your new token", secret, help(usage, MANUAL));
  resync();
}

/** @param {AppToken[]} tokens */
function tokenList(tokens) {
  const rows = tokens.map((token) => [
    cell(token.description || token.id, token.app),
    relativeTime(token.expiresAt),
    writeButton("Revoke", () => revoke(token), { class: "small" }),
  ]);
  return section(
    { title: "Application tokens", manual: MANUAL },
    pagedTable(["Token", "Expires", "Actions"], rows, "", 10),
  );
}

/** @param {AppToken} token */
async function revoke({ id, description }) {
  const text = "Scripts and apps that use this token will stop working.";
  if (!(await confirm({ title: `Revoke ${description || id}?`, text, action: "Revoke" }))) return;
  await request("DELETE", `/account/app-tokens/${id}`);
  resync();
}
