// The pages of the console, in the order of the sidebar. Their modules are loaded on demand.

import { currentTailnet, hasApps, isHosted, isVisiting } from "../core/tailnet.js";
import { isShareLink, pathSegments } from "../core/url.js";

/**
 * @typedef {object} Route
 * @property {string} path
 * @property {string} title
 * @property {import("../ui/types").IconName} icon
 * @property {() => Promise<{ default: import("../types").Page }>} load
 * @property {string} [parent] The sidebar entry for a subpage.
 * @property {boolean} [isOptional] True if it is listed under "More" until it has been opened in this browser.
 * @property {boolean} [isUnlisted] True if only a button or a link leads to it.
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
    path: "machines",
    title: "Machines",
    icon: "machine",
    keywords: "devices exit nodes subnets",
    load: () => import("../pages/machines/machines.js"),
  },
  {
    path: "add",
    parent: "machines",
    isUnlisted: true,
    title: "Add a machine",
    icon: "plus",
    keywords: "install connect wireguard",
    load: () => import("../pages/add/add.js"),
  },
  {
    path: "services",
    parent: "machines",
    title: "Services",
    icon: "service",
    keywords: "hosts",
    load: () => import("../pages/services/services.js"),
  },
  {
    path: "apps",
    parent: "machines",
    get isUnlisted() {
      return !hasApps();
    },
    title: "Applications",
    icon: "globe",
    keywords: "publish an application web public login reverse proxy guests",
    when: () => !isHosted(),
    load: () => import("../pages/apps/apps.js"),
  },
  {
    path: "shares",
    isOptional: true,
    parent: "machines",
    title: "Shares",
    icon: "share",
    keywords: "sharing invitations external tailnets",
    when: () => currentTailnet() !== null,
    load: () => import("../pages/shares/shares.js"),
  },
  {
    path: "funnel",
    isOptional: true,
    parent: "machines",
    title: "Funnel",
    icon: "funnel",
    keywords: "public internet publish ingress",
    when: () => !isHosted(),
    load: () => import("../pages/funnel/funnel.js"),
  },
  {
    path: "trash",
    parent: "machines",
    title: "Trash",
    icon: "trash",
    keywords: "deleted undo restore",
    load: () => import("../pages/trash/trash.js"),
  },
  {
    path: "users",
    title: "Users",
    icon: "users",
    keywords: "create new add people roles invite invitations offboard scim",
    load: () => import("../pages/users/users.js"),
  },
  {
    path: "groups",
    parent: "users",
    title: "Groups",
    icon: "users",
    keywords: "teams members",
    load: () => import("../pages/users/group.js"),
  },
  {
    path: "account",
    parent: "users",
    isUnlisted: true,
    title: "My account",
    icon: "user",
    keywords: "password passkey authenticator",
    when: () => !isVisiting(),
    load: () => import("../pages/account/account.js"),
  },
  {
    path: "policy",
    title: "Access policy",
    icon: "shield",
    keywords: "acls grants rules tags groups ssh",
    load: () => import("../pages/policy/policy.js"),
  },
  {
    path: "diagnose",
    parent: "policy",
    title: "Diagnose",
    icon: "activity",
    keywords: "check access preview diagram why troubleshoot ping connection slow unreachable relayed nat",
    load: () => import("../pages/diagnose/diagnose.js"),
  },
  {
    path: "recording",
    isOptional: true,
    parent: "policy",
    title: "Session recording",
    icon: "terminal",
    keywords: "ssh recorders recordings asciinema",
    load: () => import("../pages/recording/recording.js"),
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
    isOptional: true,
    parent: "keys",
    title: "Tailnet lock",
    icon: "lock",
    keywords: "signing signatures trusted locked out",
    load: () => import("../pages/lock/lock.js"),
  },
  {
    path: "network",
    title: "DNS and relays",
    icon: "globe",
    keywords: "magicdns records nameservers derp addresses https certificates",
    load: () => import("../pages/network/network.js"),
  },
  {
    path: "audit",
    title: "Audit log",
    icon: "log",
    keywords: "history changes streaming",
    load: () => import("../pages/audit/audit.js"),
  },
  {
    path: "cluster",
    title: "Cluster",
    icon: "cluster",
    keywords: "replicas leader backups invite events",
    when: () => !isHosted(),
    load: () => import("../pages/cluster/cluster.js"),
  },
  {
    path: "tailnets",
    isOptional: true,
    parent: "cluster",
    title: "Tailnets",
    icon: "layers",
    keywords: "hosted tenants organizations quotas",
    when: ({ role }) => currentTailnet() !== null && !isHosted() && role !== "network-admin",
    load: () => import("../pages/tailnets/tailnets.js"),
  },
  {
    path: "settings",
    title: "Settings",
    icon: "settings",
    keywords: "configuration",
    load: () => import("../pages/settings/settings.js"),
  },
  {
    path: "webhooks",
    isOptional: true,
    parent: "settings",
    title: "Webhooks",
    icon: "webhook",
    keywords: "notifications",
    load: () => import("../pages/webhooks/webhooks.js"),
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
  .map((route) => ({ ...route, parent: undefined, title: route.path === "machines" ? "My machines" : route.title }));

/** @type {Route[]} */
const GUEST_ROUTES = [
  {
    path: "my-apps",
    title: "My applications",
    icon: "globe",
    keywords: "open tokens",
    load: () => import("../pages/account/apps.js"),
  },
  ...MEMBER_ROUTES.filter(({ path }) => path === "account"),
];

/**
 * Returns the pages that a session can open, starting with its home page.
 * @param {import("../types").Session} session
 * @returns {Route[]}
 */
export function routesFor(session) {
  if (session.role !== "member") return ROUTES.filter((route) => route.when?.(session) ?? true);
  return session.isGuest ? GUEST_ROUTES : MEMBER_ROUTES;
}

/**
 * Returns the page that the URL names, or the session's home page. Anyone can receive a link to a shared machine.
 * @param {import("../types").Session} session
 */
export function findRoute(session) {
  const routes = isShareLink() ? ROUTES : routesFor(session);
  return routes.find(({ path }) => path === pathSegments()[0]) ?? routes[0];
}
