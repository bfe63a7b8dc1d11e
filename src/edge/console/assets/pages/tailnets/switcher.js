// Lets a cluster operator open another tailnet's console.

import { getFromHome } from "../../core/api.js";
import { consolePath, currentTailnet } from "../../core/tailnet.js";
import { isShareLink } from "../../core/url.js";
import { openSearch } from "../../shell/search.js";
import { inList } from "../../shell/sources.js";

/** The switcher finds the others by name. */
const MAX_LISTED = 50;

/** @returns {Promise<import("./types").TailnetSummary[]>} */
export const loadTailnets = async () => (await getFromHome("/tailnets")).tailnets;

/** @returns {Promise<import("../../shell/sources.js").Result[]>} */
export async function listTailnets() {
  // Other pages refer to this tailnet's resources, but any tailnet can accept an invitation.
  const page = isShareLink() ? location.hash : "#/";
  return (await loadTailnets()).map(({ id, name, domain, isSuspended }) => ({
    title: name,
    detail: isSuspended ? `${domain} (suspended)` : domain,
    keywords: id,
    icon: id === currentTailnet()?.id ? "check" : "layers",
    href: consolePath(id) + page,
  }));
}

export function openSwitcher() {
  const manage = async () => [{ title: "Manage tailnets", href: "/console/#/tailnets" }];
  openSearch("Switch tailnet", "Find a tailnet by name or domain", [
    { title: "Tailnets", icon: "layers", find: inList(listTailnets, MAX_LISTED), isDefault: true },
    { title: "Cluster", icon: "settings", find: inList(manage), isDefault: true },
  ]);
}
