// The paged list of a machine's peers.

import { get } from "../../core/api.js";
import { searchBox } from "../../ui/controls.js";
import { h } from "../../ui/dom.js";
import { section } from "../../ui/layout.js";
import { pager, table } from "../../ui/table.js";
import { portButtons } from "./explain.js";
import { follow, loader, region } from "./live.js";

/** @typedef {import("../../types").Peers & { name: string, search: string, offset: number }} PeerPage */

const PAGE_SIZE = 10;
/** Any machine can become a peer, so the list follows all changes, but slowly. */
const RELOAD_INTERVAL = 10000;

/**
 * @param {import("../../types").App} app
 * @param {string} id
 * @param {() => string} name Returns the machine's current name.
 */
export function peerSection(app, id, name) {
  let position = { search: "", offset: 0 };
  /** @returns {Promise<PeerPage>} */
  const fetchPage = async () => {
    const { search, offset } = position;
    const page = await get(
      `/node/${id}/peers?limit=${PAGE_SIZE}&offset=${offset}&search=${encodeURIComponent(search)}`,
    );
    return { ...page, name: name(), search, offset };
  };
  /** @type {(search: string, offset: number) => Promise<void>} */
  const go = (search, offset) => {
    position = { search, offset };
    return data.refresh();
  };
  const view = region((/** @type {PeerPage} */ page) => [
    peerTable(page),
    pager({ ...page, limit: PAGE_SIZE, onPage: (offset) => go(page.search, offset) }),
  ]);
  const data = loader(app, fetchPage, (page) =>
    page.offset && !page.peers.length ? go(position.search, 0) : view.update(page),
  );
  follow(
    app,
    RELOAD_INTERVAL,
    ({ kinds }) => kinds.some((kind) => ["node", "policy", "user"].includes(kind)),
    data.refresh,
  );
  const heading = {
    id: "peers",
    title: "Peers",
    description: "The connections that the policy allows. Select a port to see the rule that opens it.",
    actions: searchBox({ label: "Search peers", onSearch: (search) => go(search, 0) }),
  };
  return { element: section(heading, data.problem, view.element), refresh: data.refresh };
}

/** @param {PeerPage} page */
function peerTable({ peers, name, search }) {
  const rows = peers.map((peer) => [
    h("a", { href: `#/machines/${peer.id}` }, peer.name),
    portButtons(peer.name, name, peer.inbound),
    portButtons(name, peer.name, peer.outbound),
  ]);
  const empty = search ? "No peers match the search." : "No connections to or from this machine are allowed.";
  return table(["Peer", "Inbound from peer", "Outbound to peer"], rows, empty);
}
