// The sign-in page.

import { request, get } from "../core/api.js";
import {
  consoleCommand,
  currentTailnet,
  hostedTailnet,
  isHosted,
  requestedTailnet,
  withTailnet,
} from "../core/tailnet.js";
import { isShareLink } from "../core/url.js";
import { linkButton, whileBusy } from "../ui/buttons.js";
import { copyable } from "../ui/copy.js";
import { h, show } from "../ui/dom.js";
import { errorText } from "../ui/format.js";
import { callout, card, help, manualLink } from "../ui/layout.js";
import { themeSwitch } from "./theme.js";

/** The storage key of the page to return to after signing in, even in another tab or through the identity provider. */
const RETURN_PAGE_KEY = "wanted-page";
/** Matches the lifetime of a pending login, which the page may refer to. */
const RETURN_PAGE_TTL = 15 * 60 * 1000;

const QUORUM_INTERVAL = 3000;

/** Remembers the requested page. */
export function rememberPage() {
  if (location.hash.length > 2 && !/^#(signin|invite)=/.test(location.hash)) {
    const page = { hash: location.hash, at: Date.now(), tailnet: hostedTailnet() };
    localStorage.setItem(RETURN_PAGE_KEY, JSON.stringify(page));
  }
}

const forgetPage = () => localStorage.removeItem(RETURN_PAGE_KEY);

/** Returns to the remembered page, unless it is another tailnet's or the URL names another one. */
export function resume() {
  const { hash, at, tailnet = "" } = JSON.parse(localStorage.getItem(RETURN_PAGE_KEY) ?? "{}");
  forgetPage();
  const isOwn = tailnet === hostedTailnet() || tailnet === currentTailnet()?.name;
  if (isOwn && location.hash.length <= 2 && Date.now() - at < RETURN_PAGE_TTL) history.replaceState(null, "", hash);
}

/**
 * @param {string} problem
 * @param {() => Promise<void>} start
 */
export async function signIn(problem, start) {
  rememberPage();
  const form = keyForm(problem, start);
  const provider = h("div");
  const forAdmins = h(
    "div",
    {},
    form,
    divider(),
    help(
      isHosted()
        ? "A cluster operator can run this for a sign-in link:"
        : "Run this on a server and open the link that it prints:",
    ),
    copyable(consoleCommand()),
  );
  const outage = outageNotice();
  const panel = card({ class: "sign-in" }, h("h1", {}, "Sign in"), help(purpose()), provider, forAdmins);
  const footer = h(
    "div",
    { class: "actions" },
    manualLink("guides/console#sign-in", "Help with signing in"),
    themeSwitch(),
  );
  document.title = "Quorumscale";
  show(
    document.body,
    h("main", { class: "alone" }, h("div", { class: "brand" }, "Quorumscale"), outage, panel, footer),
  );
  /** @type {import("../../api").Responses["GET /console/signin"]} */
  const methods = await get("/console/signin").catch(() => ({ provider: false }));
  outage.hidden = methods.quorum !== false;
  if (methods.provider) {
    show(
      provider,
      linkButton("Sign in with single sign-on", withTailnet("/console/login"), { class: "main" }),
      divider(),
    );
    form.querySelector("button")?.classList.remove("main");
  }
  if (methods.hasAccounts) {
    const { accountForm } = await import("../pages/account/signin.js");
    form.querySelector(".problem")?.replaceChildren();
    const more = h("details", {}, h("summary", {}, "Use an API key or a link"), forAdmins);
    provider.after(accountForm(methods, problem, start), divider(), more);
  }
  if (!methods.provider) panel.querySelector("input")?.focus();
  if (methods.hasTailnets || requestedTailnet()) {
    const { otherSessionNotice, otherTailnetForm } = await import("../pages/tailnets/signin.js");
    panel.before(otherSessionNotice());
    panel.append(otherTailnetForm(forgetPage));
  }
}

function purpose() {
  if (/^#\/approve(\/|$)/.test(location.hash)) return "Sign in to review the request.";
  const tailnet = /^\d*$/.test(hostedTailnet()) ? "your tailnet" : `the tailnet ${hostedTailnet()}`;
  return isShareLink() ? `Sign in to ${tailnet} to accept the invitation.` : `Manage ${tailnet} at ${location.host}.`;
}

const divider = () => h("div", { class: "sign-in-or" }, "or");

/**
 * @param {string} problem
 * @param {() => Promise<void>} start
 */
function keyForm(problem, start) {
  const key = h("input", { id: "key", type: "password", autocomplete: "current-password", required: true });
  const message = h("p", { class: "problem", role: "alert" }, problem);
  const submit = h("button", { class: "main" }, "Sign in");
  const form = h("form", {}, h("div", { class: "field" }, h("label", { for: "key" }, "API key"), key), message, submit);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    whileBusy(submit, () => request("POST", "/console/signin", { key: key.value }).then(start)).catch((error) => {
      message.textContent = errorText(error);
      key.select();
    });
  });
  return form;
}

/** Creates a notice that is visible while the cluster has no quorum. */
function outageNotice() {
  const text =
    "Accounts, API keys and single sign-on do not work until a majority of the replicas is running. For a read-only session, run this on a surviving replica and open the link:";
  const steps = isHosted()
    ? "You can sign in again when a majority of the replicas is running."
    : [h("p", {}, text), copyable("quorumscale console")];
  const notice = h("div", { role: "status", hidden: true }, callout("bad", "No quorum", steps));
  const timer = setInterval(async () => {
    if (!notice.isConnected) {
      clearInterval(timer);
      return;
    }
    const methods = await get("/console/signin").catch(() => null);
    if (methods) notice.hidden = methods.quorum !== false;
  }, QUORUM_INTERVAL);
  return notice;
}
