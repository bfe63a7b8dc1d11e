// The details of plain WireGuard peers that other pages show.

import { get } from "../../core/api.js";
import { copyValue, copyable } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { card } from "../../ui/layout.js";

/** @param {string} id */
export async function peerConfig(id) {
  const { config, publicKey } = await get(`/node/${id}/wireguard`);
  const description =
    "Add these clients to the peer's configuration, or register their public keys with the VPN provider, without a preshared key. A client's key changes each time it logs in.";
  return card(
    { title: "WireGuard configuration", description, manual: "guides/routing#wireguard-peers" },
    h("p", {}, "The peer's public key is ", copyValue(publicKey, "Copy the public key")),
    copyable(config),
  );
}
