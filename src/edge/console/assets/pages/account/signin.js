// Signs in to a built-in account, or creates one from an invitation.

import { get, request } from "../../core/api.js";
import { storageKey } from "../../core/tailnet.js";
import { query } from "../../core/url.js";
import { button, whileBusy } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { fieldGroup, form } from "../../ui/form.js";
import { errorText } from "../../ui/format.js";
import { card, help } from "../../ui/layout.js";
import { CODE, PASSWORD, enroll } from "./enroll.js";
import { createPasskey, hasPasskeys, usePasskey } from "./passkeys.js";

/** @typedef {import("./types").Values} Values */

/** The storage key of the token that keeps other people's failed attempts from locking this browser out. */
const BROWSER = "quorumscale-known-browser";

export const NAME = { name: "name", label: "User name or email", autocomplete: "username", required: true };

/**
 * @param {string} step
 * @param {Values} body
 */
async function send(step, body) {
  return rememberBrowser(await request("POST", `/console/account/${step}`, body));
}

/**
 * Stores the token in a response, and returns the response.
 * @template {{ browser?: string | null }} T
 * @param {T} result
 */
export function rememberBrowser(result) {
  if (result.browser) localStorage.setItem(storageKey(BROWSER), result.browser);
  return result;
}

/**
 * Returns true unless the user cancels.
 * @param {Values} values
 */
async function withPassword(values) {
  /** @param {Values} more */
  const attempt = (more) =>
    send("signin", { ...values, ...more, browser: localStorage.getItem(storageKey(BROWSER)) ?? "" });
  const { next } = await attempt({});
  if (next === "enroll") return enroll(values.name ?? "", { app: true }, attempt);
  return (
    !next ||
    Boolean(await form("Enter your code", [{ ...CODE, hint: "A recovery code also works." }], "Verify", attempt))
  );
}

/**
 * @param {import("./types").AccountRules} rules
 * @param {string} notice
 * @param {() => unknown} done
 */
export function accountForm(rules, notice, done) {
  const [group, problem] = [fieldGroup([NAME, PASSWORD]), h("p", { class: "problem", role: "alert" }, notice)];
  const submit = h("button", { class: "main" }, "Sign in with a password");
  /** @param {unknown} error */
  const report = (error) => show(problem, errorText(error));
  const withPasskey = async () => send("signin", await usePasskey());
  const passkey = hasPasskeys(rules) && button("Sign in with a passkey", () => withPasskey().then(done, report));
  const element = h("form", {}, group.element, problem, submit, passkey);
  element.addEventListener("submit", (event) => {
    event.preventDefault();
    show(problem);
    whileBusy(submit, async () => (await withPassword(group.values())) && done()).catch(report);
  });
  return element;
}

/**
 * @param {string} key
 * @param {() => unknown} done
 */
export async function invitationPage(key, done) {
  const [invitation, rules] = await Promise.all([send("invitation", { key }), get("/console/signin")]);
  /** @param {Values} methods */
  const accept = (methods) => send("accept", { key, ...methods });
  const passkey = async () => accept(await createPasskey(invitation, "First passkey")).then(done);
  const password = async () =>
    (await enroll(invitation.name, { password: "new", app: rules.requiresSecondFactor }, accept)) && done();
  const panel = card(
    { class: "sign-in" },
    h("h1", { class: "wrap" }, `Welcome, ${invitation.name}`),
    help(`Choose how you will sign in to the tailnet at ${location.host}.`),
    h(
      "form",
      {},
      hasPasskeys(rules) && button("Create a passkey", passkey, { class: "main" }),
      button("Set a password", password, { class: hasPasskeys(rules) ? "" : "main" }),
    ),
  );
  show(document.body, h("main", { class: "alone" }, h("div", { class: "brand" }, "Quorumscale"), panel));
}

/** Signs in, and returns to the server's page that sent the visitor of an application here. */
export async function applicationPage() {
  const next = `/apps/signin?${query().toString()}&continued`;
  document.title = "Sign in - Quorumscale";
  const panel = card(
    { class: "sign-in" },
    h("h1", {}, "Sign in"),
    help(`Use your account at ${location.host} to open the application.`),
    accountForm(await get("/console/signin"), "", () => location.replace(next)),
  );
  show(document.body, h("main", { class: "alone" }, h("div", { class: "brand" }, "Quorumscale"), panel));
  panel.querySelector("input")?.focus();
}

/** Signs out, and returns to the current page after the next sign-in. */
export async function signInAgain() {
  await request("DELETE", "/console/session");
  location.reload();
}
