// The pages of the console, in the order of the sidebar. Their modules are loaded on demand.

import { currentTailnet, isHosted, isVisiting } from "../core/tailnet.js";
import { isShareLink, pathSegments } from "../core/url.js";

/**
 * @typedef {object} Route
 * @property {string} path
 * @property {string} title
 * @property {import("../ui/types").IconName} icon
 * @property {() => Promise<{ default: import("../types").Page }>} load
 * @property {string} [group] The heading that precedes this page in the sidebar, unless it already appears above.
 * @property {string} keywords Other terms that the search finds this page by.
 * @property {(session: import("../types").Session) => boolean} [when] Whether this tailnet and role have the page.
 */

/** @type {Route[]} */
const ROUTES = [
  {
    path: "",
    title: "Overview",
    icon: "overview",
    keywords: "home dashboard health",
    load: () => import("../pages/overview/overview.js"),
  },
  {
    path: "approve",
    title: "Approve",
    icon: "inbox",
    keywords: "inbox pending approvals logins routes ssh",
    load: () => import("../pages/approve/approve.js"),
  },
  {
    group: "Network",
    path: "machines",
    title: "Machines",
    icon: "machine",
    keywords: "devices exit nodes subnets",
    load: () => import("../pages/machines/machines.js"),
  },
  {
    path: "add",
    title: "Add a machine",
    icon: "plus",
    keywords: "install connect wireguard",
    load: () => import("../pages/add/add.js"),
  },
  {
    path: "diagnose",
    title: "Diagnose",
    icon: "activity",
    keywords: "troubleshoot ping connection slow unreachable relayed nat",
    load: () => import("../pages/diagnose/diagnose.js"),
  },
  {
    path: "services",
    title: "Services",
    icon: "service",
    keywords: "hosts",
    load: () => import("../pages/services/services.js"),
  },
  {
    path: "funnel",
    title: "Funnel",
    icon: "funnel",
    keywords: "public internet publish ingress",
    when: () => !isHosted(),
    load: () => import("../pages/funnel/funnel.js"),
  },
  {
    path: "shares",
    title: "Shares",
    icon: "share",
    keywords: "sharing invitations external tailnets",
    when: () => currentTailnet() !== null,
    load: () => import("../pages/shares/shares.js"),
  },
  {
    path: "network",
    title: "DNS and relays",
    icon: "globe",
    keywords: "magicdns records nameservers derp addresses",
    load: () => import("../pages/network/network.js"),
  },
  {
    group: "Access",
    path: "policy",
    title: "Access policy",
    icon: "shield",
    keywords: "acls grants rules tags groups ssh",
    load: () => import("../pages/policy/policy.js"),
  },
  {
    path: "users",
    title: "Users",
    icon: "users",
    keywords: "create new add people roles",
    load: () => import("../pages/users/users.js"),
  },
  {
    path: "keys",
    title: "Keys",
    icon: "key",
    keywords: "create new auth preauth api oauth tokens sessions",
    load: () => import("../pages/keys/keys.js"),
  },
  {
    path: "lock",
    title: "Tailnet lock",
    icon: "lock",
    keywords: "signing signatures trusted locked out",
    load: () => import("../pages/lock/lock.js"),
  },
  {
    path: "recording",
    title: "Session recording",
    icon: "terminal",
    keywords: "ssh recorders recordings asciinema",
    load: () => import("../pages/recording/recording.js"),
  },
  {
    group: "System",
    path: "cluster",
    title: "Cluster",
    icon: "cluster",
    keywords: "replicas leader backups invite events",
    when: () => !isHosted(),
    load: () => import("../pages/cluster/cluster.js"),
  },
  {
    group: "System",
    path: "tailnets",
    title: "Tailnets",
    icon: "layers",
    keywords: "hosted tenants organizations quotas",
    when: ({ role }) => currentTailnet() !== null && !isHosted() && role !== "network-admin",
    load: () => import("../pages/tailnets/tailnets.js"),
  },
  {
    group: "System",
    path: "settings",
    title: "Settings",
    icon: "settings",
    keywords: "configuration",
    load: () => import("../pages/settings/settings.js"),
  },
  {
    path: "webhooks",
    title: "Webhooks",
    icon: "webhook",
    keywords: "notifications",
    load: () => import("../pages/webhooks/webhooks.js"),
  },
  {
    path: "trash",
    title: "Trash",
    icon: "trash",
    keywords: "deleted undo restore",
    load: () => import("../pages/trash/trash.js"),
  },
  {
    path: "audit",
    title: "Audit log",
    icon: "log",
    keywords: "history changes streaming",
    load: () => import("../pages/audit/audit.js"),
  },
  {
    path: "account",
    title: "My account",
    icon: "user",
    keywords: "password passkey authenticator",
    when: () => !isVisiting(),
    load: () => import("../pages/account/account.js"),
  },
];

/**
 * Loads a page's modules while the session is still being checked. A failure is reported when the page opens.
 * @param {string | undefined} path
 */
export function preload(path) {
  const route = ROUTES.find((candidate) => candidate.path === path);
  route?.load().catch(() => {});
}

const MEMBER_ROUTES = ["machines", "approve", "add", "diagnose", "keys", "account"]
  .flatMap((path) => ROUTES.filter((route) => route.path === path))
  .map((route) => ({ ...route, group: undefined, title: route.path === "machines" ? "My machines" : route.title }));

/**
 * Returns the pages that a session can open, starting with its home page.
 * @param {import("../types").Session} session
 * @returns {Route[]}
 */
export const routesFor = (session) =>
  session.role === "member" ? MEMBER_ROUTES : ROUTES.filter((route) => route.when?.(session) ?? true);

/**
 * Returns the page that the URL names, or the session's home page. Anyone can receive a link to a shared machine.
 * @param {import("../types").Session} session
 */
export function findRoute(session) {
  const routes = isShareLink() ? ROUTES : routesFor(session);
  return routes.find(({ path }) => path === pathSegments()[0]) ?? routes[0];
}
