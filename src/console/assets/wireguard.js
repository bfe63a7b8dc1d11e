// Plain WireGuard peers: the form that adds one, and its part of a machine's page.

import { ask, get } from "./api.js";
import { copyable, form, h, writeButton } from "./dom.js";

/** @param {string | undefined} text */
const words = (text) => (text ?? "").split(/[\s,]+/).filter(Boolean);

export function addPeer() {
  return writeButton("Add a WireGuard peer", () =>
    form(
      "Add a WireGuard peer",
      [
        { name: "name", label: "Name", required: true },
        { name: "owner", label: "User or tags", hint: "alice, or tag:vpn", required: true },
        { name: "publicKey", label: "Public key", required: true },
        { name: "endpoints", label: "Endpoint", hint: "192.0.2.1:51820", required: true },
        { name: "routes", label: "Routes", hint: "The prefixes behind it. 0.0.0.0/0 makes it an exit node." },
        {
          name: "masquerade",
          label: "Masquerade addresses",
          hint: "The source that it expects: 10.64.0.2 for all machines, or laptop=10.64.0.2 for one",
        },
        { name: "dns", label: "Name servers, as an exit node" },
        { name: "countryCode", label: "Country code", hint: "Such as SE" },
        { name: "city", label: "City" },
        { name: "jailed", label: "Machines refuse connections from it", type: "checkbox" },
        { name: "replace", label: "Replace the peer with this name", type: "checkbox" },
      ],
      "Save the peer",
      async ({ owner, endpoints, routes, masquerade, dns, jailed, replace, ...texts }) => {
        const peer = {
          ...texts,
          ...(owner?.startsWith("tag:") ? { tags: words(owner) } : { user: owner }),
          endpoints: words(endpoints),
          routes: words(routes),
          masqueradeAddresses: words(masquerade),
          dns: words(dns),
          jailed: jailed === "true",
        };
        const { nodes } = await ask("POST", "/wireguard", { peers: [peer], replace: replace === "true" });
        location.hash = `#/machines/${nodes[0].id}`;
      },
    ),
  );
}

/** @param {string} id */
export async function peerConfig(id) {
  /** @type {{ config: string, publicKey: string }} */
  const { config, publicKey } = await get(`/node/${id}/wireguard`);
  return [
    h("h2", {}, "WireGuard configuration"),
    h("p", {}, "Its public key is ", h("code", {}, publicKey), "."),
    h("p", {}, "Add these clients to its configuration. A client has another key after each login."),
    copyable(config),
  ];
}
