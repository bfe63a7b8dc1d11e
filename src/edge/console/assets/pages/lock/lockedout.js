// The locked-out machines, one page at a time.

import { get } from "../../core/api.js";
import { href } from "../../core/url.js";
import { badges } from "../../ui/badges.js";
import { linkButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { dateTime } from "../../ui/format.js";
import { callout, section } from "../../ui/layout.js";
import { pager } from "../../ui/table.js";
import { machineBadges, osName, ownerLinks } from "../machines/labels.js";
import { region } from "../machines/live.js";
import { machineLink } from "./links.js";
import { signCommand, signingAdvice } from "./signing.js";

/** @typedef {import("../machines/types").Machine} Machine */
/** @typedef {{ machines: Machine[], total: number, offset: number }} Page */

const PAGE_SIZE = 10;

/** @param {import("./types").Reload} reload */
export function lockedOutSection(reload) {
  let requested = 0;
  /** @type {(total: number) => Promise<Page>} */
  const load = async (total) => {
    if (!total) return { machines: [], total, offset: 0 };
    // Signing machines can empty the requested page.
    const offset = Math.min(requested, Math.floor((total - 1) / PAGE_SIZE) * PAGE_SIZE);
    return { ...(await get(`/machines?status=locked-out&sort=id&limit=${PAGE_SIZE}&offset=${offset}`)), offset };
  };
  /** @param {number} offset */
  const onPage = (offset) => {
    requested = offset;
    return reload();
  };
  return { load, ...region((/** @type {Page} */ page) => list(page, onPage)) };
}

/**
 * @param {Page} page
 * @param {(offset: number) => unknown} onPage
 */
function list({ machines, total, offset }, onPage) {
  if (!total) return callout("good", "All machines are signed", "New machines appear here until you sign them.");
  return section(
    {
      title: "Locked-out machines",
      description: signingAdvice(),
      manual: "guides/tailnet-lock#sign-a-node",
      actions: linkButton("View in Machines", href("machines", { status: "locked-out" })),
    },
    h("ul", { class: "card lock-machines" }, machines.map(entry)),
    pager({ offset, limit: PAGE_SIZE, total, onPage }),
  );
}

/** @param {Machine} machine */
function entry(machine) {
  const heading = h(
    "div",
    { class: "lock-machine" },
    h("strong", {}, machineLink({ id: machine.id, name: machine.givenName })),
    badges(machineBadges(machine)),
    ownerLinks(machine),
    h("span", { class: "soft" }, machine.os && `${osName(machine.os)}, `, "added ", dateTime(machine.createdAt)),
  );
  return h("li", {}, heading, signCommand(machine));
}
