// The Keys page, with a tab for each kind of credential.

import { h } from "../../ui/dom.js";
import { emptyState, pageHeader, tabs } from "../../ui/layout.js";
import { apiKeys } from "./apikeys.js";
import { authKeys } from "./authkeylist.js";
import { federatedIdentities } from "./federated.js";
import { idTokens } from "./idtokens.js";
import { oauthClients } from "./oauth.js";
import { orphans } from "./orphans.js";
import { sessions } from "./sessions.js";

const TABS = [
  { path: "", label: "Auth keys", render: authKeys },
  { path: "api", label: "API keys", render: apiKeys },
  { path: "oauth", label: "OAuth clients", render: oauthClients },
  { path: "federated", label: "Federated identities", render: federatedIdentities },
  { path: "id-tokens", label: "ID tokens", render: idTokens },
  { path: "sessions", label: "Console sessions", render: sessions },
];

/** @type {import("../../types").Page} */
export default async function keys(app) {
  if (app.isMember) return h("div", { class: "keys" }, pageHeader({ title: "Keys" }), await authKeys(app));
  const current = TABS.find((tab) => tab.path === (app.path[0] ?? ""));
  const links = TABS.map((tab) => ({
    label: tab.label,
    href: `#/keys${tab.path && "/"}${tab.path}`,
    current: tab === current,
  }));
  return h(
    "div",
    { class: "keys" },
    pageHeader({ title: "Keys", description: "Credentials for machines, scripts and the console." }),
    await orphans(app),
    tabs("Kinds of keys", links),
    current ? await current.render(app) : emptyState({ icon: "key", title: "This tab does not exist" }),
  );
}
