// The signed-in user's sign-in methods and sessions.

import { get, request, resync } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { badge } from "../../ui/badges.js";
import { button, writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { count, date, relativeTime } from "../../ui/format.js";
import { callout, help, pageHeader, section } from "../../ui/layout.js";
import { cell, table } from "../../ui/table.js";
import { accountOffer } from "../users/invites.js";
import { ownRequests } from "./access.js";
import { ownApps } from "./apps.js";
import { CODE, PASSWORD, enroll } from "./enroll.js";
import { getOptional } from "./optional.js";
import { createPasskey, hasPasskeys, usePasskey } from "./passkeys.js";
import { NAME, rememberBrowser, signInAgain } from "./signin.js";

/** @typedef {import("./types").Account} Account */
/** @typedef {import("./types").AccountRules} AccountRules */

/** @type {(label: string, action: () => Promise<unknown>) => HTMLElement} */
const small = (label, action) => writeButton(label, () => action().then(resync), { class: "small" });
/** @type {import("./types").Submit} */
const add = (values) => request("POST", "/account/methods", values).then(rememberBrowser);

/** @type {import("../../types").Page} */
export default async function accountPage(app) {
  const [container, rules] = [h("div"), await get("/console/signin")];
  /** @param {Account | null} account */
  const render = (account) => {
    if (!account)
      return show(
        container,
        h("p", {}, "You signed in with an API key or a link, which has no account."),
        app.canWrite && accountOffer(),
      );
    const again = callout(
      "info",
      "",
      h("p", {}, "To make changes, confirm that it's you."),
      button("Sign in again", signInAgain),
    );
    const deadline =
      account.confirmationDeadline &&
      h(
        "p",
        {},
        "Your identity provider has confirmed you until ",
        date(account.confirmationDeadline),
        ". If that date gets close, sign in through the provider again to keep your machines and keys working.",
      );
    const list = account.handle ? methods(account, rules) : linking(rules);
    show(
      container,
      section({ title: "Sign-in methods" }, !account.hasRecentSignIn && again, list, deadline),
      sessions(account, app.session.id),
    );
  };
  await follow(app, () => getOptional("/account"), render)();
  const header = pageHeader({
    title: "My account",
    description: "Your sign-in methods, sessions and temporary access.",
    manual: "guides/accounts#sign-in-methods",
  });
  return h("div", {}, header, !app.isMember && (await ownApps(app)), container, await ownRequests(app));
}

/**
 * @param {Account} account
 * @param {AccountRules} rules
 */
function methods(account, rules) {
  const { name, hasPassword, recoveryCodes, passkeys } = account;
  const hasApp = recoveryCodes !== null;
  /** @type {(...buttons: import("../../types").Children[]) => HTMLElement | false} */
  const actions = (...buttons) => account.hasRecentSignIn && h("div", { class: "actions" }, buttons);
  const setPassword = () =>
    enroll(name, hasPassword ? { password: "replace" } : { password: "new", app: rules.requiresSecondFactor }, add);
  const field = { name: "label", label: "Name", placeholder: "Work laptop", required: true, maxlength: 50 };
  const addPasskey = () =>
    form("Add a passkey", [field], "Continue", async ({ label = "" }) => add(await createPasskey(account, label)));
  const appRow = [
    cell("Authenticator app", hasApp ? `${count(recoveryCodes, "recovery code")} left` : "Not set up"),
    actions(
      small(hasApp ? "Replace app" : "Set up app", () => enroll(name, { app: true }, add)),
      hasApp && remover("totp", "the authenticator app"),
    ),
  ];
  const rows = [
    ...passkeys.map((key) => [
      cell(key.name, ["Passkey, added ", date(key.createdAt)]),
      actions(remover(key.id, key.name)),
    ]),
    [
      cell("Password", !hasPassword && "Not set"),
      actions(
        small(hasPassword ? "Change password" : "Set a password", setPassword),
        hasPassword && remover("password", "your password"),
      ),
    ],
    ...(hasPassword ? [appRow] : []),
  ];
  return [
    table(["Method", "Actions"], rows, ""),
    hasPasskeys(rules)
      ? actions(small("Add a passkey", addPasskey))
      : help("Passkeys only work at the server's URL, with HTTPS and a DNS name."),
  ];
}

/**
 * @param {string} id
 * @param {string} name
 */
function remover(id, name) {
  const question = { title: `Remove ${name}?`, text: "This also signs you out of other browsers.", action: "Remove" };
  return small("Remove", async () => (await confirm(question)) && request("DELETE", `/account/methods/${id}`));
}

/** @param {AccountRules} rules */
function linking(rules) {
  if (!rules.hasAccounts) return help("You sign in with single sign-on.");
  /** @param {import("./types").Values} proof */
  const link = (proof) => request("POST", "/account/link", proof).then(() => location.reload());
  const withPassword = () => form("Link your account", [NAME, PASSWORD, { ...CODE, required: false }], "Link", link);
  return [
    help(
      "You sign in with single sign-on. If you also have a built-in account, link the two and sign in again. You keep that account's name and your current role.",
    ),
    h(
      "div",
      { class: "actions" },
      small("Link with a password", withPassword),
      hasPasskeys(rules) && small("Link with a passkey", () => usePasskey().then(link)),
    ),
  ];
}

/**
 * @param {Account} account
 * @param {string} current
 */
function sessions(account, current) {
  const rows = account.sessions.map(({ id, createdAt, expiration }) => [
    relativeTime(createdAt),
    relativeTime(expiration),
    id === current ? badge("This browser") : small("End session", () => request("DELETE", `/account/sessions/${id}`)),
  ]);
  return section({ title: "Sessions" }, table(["Signed in", "Expires", "Actions"], rows, ""));
}
