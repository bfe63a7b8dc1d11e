// The sidebar, which becomes a top bar with a menu on phones.

import { roleName } from "../core/api.js";
import { avatar, badge } from "../ui/badges.js";
import { iconButton } from "../ui/buttons.js";
import { h, show } from "../ui/dom.js";
import { number } from "../ui/format.js";
import { icon } from "../ui/icons.js";
import { findRoute, routesFor } from "./routes.js";
import { searchButton } from "./search.js";
import { tailnetLabel } from "./tailnet.js";
import { themeSwitch } from "./theme.js";

const OPENED = "quorumscale-opened-";

export const sidebar = h("header", { class: "sidebar" });
/** The pages that share the current entry of the sidebar. */
export const relatedPages = h("nav", { class: "related-pages", "aria-label": "Related pages" });
const pending = h("span", { class: "count" });

/**
 * @param {import("../types").Session} session
 * @param {() => unknown} signOut
 */
export function renderSidebar(session, signOut) {
  const role = session.isOutage ? "read-only" : session.isGuest ? "guest" : roleName(session.role);
  const routes = routesFor(session);
  const links = routes
    .filter(({ parent }) => !parent)
    .map((route) =>
      h("a", { href: `#/${route.path}` }, icon(route.icon), route.title, route.path === "approve" && pending),
    );
  const account = routes.some(({ path, parent }) => path === "account" && parent) && [
    " · ",
    h("a", { href: "#/account" }, "My account"),
  ];
  const manual = h("a", { href: "/console/manual/", target: "_blank" }, icon("book"), "Manual");
  const who = h(
    "div",
    { class: "who" },
    h("div", { class: "truncate", title: session.owner }, session.owner),
    h("small", {}, role, account),
  );
  const own = session.isGuest ? "pages" : "your machines, keys";
  const scope = session.role === "member" ? own : "machines, users, keys, settings";
  show(
    sidebar,
    h("a", { class: "brand", href: "#/" }, "Quorumscale"),
    tailnetLabel(),
    role !== "admin" && badge(role),
    searchButton(`Search ${scope} and the manual`, async () => (await import("./sources.js")).consoleSources(session)),
    menuToggle(),
    h("nav", { id: "menu", "aria-label": "Pages", onclick: closeMenu }, links),
    h(
      "div",
      { class: "sidebar-footer" },
      h("div", {}, manual, themeSwitch()),
      h("div", {}, avatar(session.owner), who, iconButton("sign-out", "Sign out", signOut)),
    ),
  );
}

/** Creates the button that opens the menu on a phone. */
export function menuToggle() {
  const flip = () => {
    toggle.ariaExpanded = String(toggle.ariaExpanded !== "true");
  };
  const toggle = iconButton("menu", "Menu", flip, { id: "toggle", "aria-expanded": "false", "aria-controls": "menu" });
  return toggle;
}

/** @param {import("../types").Session} session */
export function markCurrent(session) {
  closeMenu();
  const current = findRoute(session);
  const entry = current?.parent ?? current?.path;
  for (const link of sidebar.querySelectorAll("#menu a"))
    link.ariaCurrent = link.getAttribute("href") === `#/${entry}` ? "page" : null;
  const pages = routesFor(session).filter(({ path, parent = path, isUnlisted }) => parent === entry && !isUnlisted);
  relatedPages.hidden = pages.length < 2 || Boolean(current?.isUnlisted);
  if (current?.isOptional) localStorage.setItem(OPENED + current.path, "1");
  const more = h("span");
  const unused = pages.filter(({ path, isOptional }) => isOptional && !localStorage.getItem(OPENED + path));
  show(
    relatedPages,
    pages
      .filter((page) => !unused.includes(page))
      .map((page) => h("a", { href: `#/${page.path}`, "aria-current": page === current && "page" }, page.title)),
    more,
  );
  if (unused.length)
    import("../ui/menu.js").then(
      ({ menu }) =>
        show(
          more,
          menu(
            "More pages",
            unused.map((page) => ({ label: page.title, icon: page.icon, href: `#/${page.path}` })),
          ),
        ),
      () => {},
    );
}

/** @param {number} requests The number of pending approvals. */
export function showPending(requests) {
  pending.hidden = !requests;
  pending.textContent = requests ? number(requests) : "";
}

function closeMenu() {
  sidebar.querySelector("#toggle")?.setAttribute("aria-expanded", "false");
}
