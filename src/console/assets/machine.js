import { request, get, onChange } from "./api.js";
import { postureAttributes } from "./attributes.js";
import { healthSection, updateButton } from "./client.js";
import {
  badge,
  button,
  confirm,
  dialog,
  form,
  h,
  notify,
  onlineBadge,
  show,
  table,
  relativeTime,
  writeButton,
} from "./dom.js";
import { isExpired, owner, pendingRoutes } from "./machines.js";
import { peerConfig } from "./wireguard.js";

/** @typedef {import("./types").Machine} Machine */

const EXIT = ["0.0.0.0/0", "::/0"];
const PROTOCOLS = new Map([
  [1, "icmp"],
  [6, "tcp"],
  [17, "udp"],
  [132, "sctp"],
]);

/** @type {import("./types").Page} */
export default async function machine(app) {
  const id = encodeURIComponent(app.path[0] ?? "");
  const container = h("div");
  const health = healthSection(id);
  const render = async () => {
    // Members cannot use /api/v2.
    const [{ node }, connection, device, update] = await Promise.all([
      get(`/node/${id}`),
      get(`/node/${id}/connection`),
      app.isMember ? null : get(`/api/v2/device/${id}`),
      app.isMember ? null : get(`/api/v2/device/${id}/update-status`).catch(() => null),
    ]);
    if (node.online) health.load();
    show(
      container,
      ...view(app, node, connection, device && { ...device, isUpdating: update?.status === "updating" }, render),
      node.online && health.element,
      node.wireguard && !app.isMember && (await peerConfig(id)),
      !app.isMember && (await postureAttributes(app, node, render)),
      !app.isMember && [h("h2", {}, "Access"), peerTable(node, await get(`/node/${id}/peers`)), accessForm(node)],
    );
  };
  await render();
  app.onLeave(
    onChange((change) => {
      if (change.kinds.includes("node") && (change.nodes === null || change.nodes.includes(app.path[0] ?? ""))) {
        render().catch((error) => {
          if (error.status === 404)
            show(container, h("h1", {}, "This machine was deleted"), h("a", { href: "#/machines" }, "All machines"));
        });
      }
    }),
  );
  return container;
}

/**
 * @param {import("./types").App} app
 * @param {Machine} node
 * @param {import("./types").Connection} connection
 * @param {(import("./types").Device & { isUpdating: boolean }) | null} device
 * @param {() => Promise<void>} render
 */
function view(app, node, connection, device, render) {
  const path = `/node/${node.id}`;
  /** @param {string} done @param {() => Promise<unknown>} action */
  const change = (done, action) => async () => {
    await action();
    notify(done);
    await render();
  };
  const approve = (/** @type {string[]} */ routes) => request("POST", `${path}/approve_routes`, { routes });
  const canManage = app.canWrite || app.isMember;
  const isExit = node.availableRoutes.some((route) => EXIT.includes(route));
  return [
    h("p", {}, h("a", { href: "#/machines" }, "All machines")),
    h(
      "h1",
      {},
      node.givenName,
      " ",
      node.online ? onlineBadge() : badge(node.wireguard ? "WireGuard" : "offline"),
      isExpired(node) && badge("expired", "bad"),
      node.user?.disabled && badge("user disabled", "bad"),
      node.awaitsApproval && badge("needs approval", "warn"),
      device?.isUpdating && badge("updating client"),
    ),
    h(
      "div",
      { class: "bar" },
      app.canWrite &&
        node.awaitsApproval &&
        writeButton(
          "Grant access",
          change(`${node.givenName} was approved.`, () => request("POST", `${path}/approve`, {})),
          { class: "main" },
        ),
      canManage &&
        writeButton("Rename", () =>
          form(
            `Rename ${node.givenName}`,
            [
              {
                name: "name",
                label: "New name",
                value: node.givenName,
                hint: "Letters, digits and dashes. This is the machine's DNS name. Leave it empty to follow the host name.",
              },
            ],
            "Rename",
            async ({ name }) => {
              await request("POST", name ? `${path}/rename/${encodeURIComponent(name)}` : `${path}/reset_name`);
              await render();
            },
          ),
        ),
      app.canWrite &&
        writeButton("Tags", () =>
          form(
            `Edit tags for ${node.givenName}`,
            [
              {
                name: "tags",
                label: "Tags, separated by spaces",
                value: node.tags.join(" "),
                hint: "For example, tag:server. Tags must be defined in the policy. Tagged machines have no user.",
              },
            ],
            "Save",
            async ({ tags }) => {
              await request("POST", `${path}/tags`, { tags: (tags ?? "").split(/[\s,]+/).filter(Boolean) });
              await render();
            },
          ),
        ),
      app.canChangeNetwork &&
        writeButton("Addresses", () =>
          form(
            `Edit addresses for ${node.givenName}`,
            [
              {
                name: "ipv4",
                label: "IPv4",
                value: node.ipAddresses.find((address) => !address.includes(":")) ?? "",
                hint: "Existing connections to the old address will break.",
              },
              { name: "ipv6", label: "IPv6", value: node.ipAddresses.find((address) => address.includes(":")) ?? "" },
            ],
            "Save",
            async (values) => {
              await request("POST", `${path}/ip`, values);
              await render();
            },
          ),
        ),
      app.canWrite && writeButton("Key expiry", () => expiry(node, render)),
      app.canWrite && node.online && updateButton(node, render),
      app.canWrite &&
        !node.awaitsApproval &&
        writeButton("Revoke access", async () => {
          if (
            await confirm({
              title: `Revoke access for ${node.givenName}?`,
              text: "The machine stays logged in, but cannot reach other machines until an admin approves it again.",
              action: `Revoke ${node.givenName}`,
            })
          ) {
            await change(`Revoked access for ${node.givenName}.`, () =>
              request("POST", `${path}/approve`, { revoke: true }),
            )();
          }
        }),
      canManage &&
        !node.wireguard &&
        writeButton("Log out", async () => {
          if (
            await confirm({
              title: `Log out ${node.givenName}?`,
              text: "The machine is disconnected until it logs in again. It keeps its name and addresses.",
              action: `Log out ${node.givenName}`,
            })
          ) {
            await change(`${node.givenName} was logged out.`, () => request("POST", `${path}/expire`, {}))();
          }
        }),
      canManage &&
        writeButton(
          "Delete",
          async () => {
            if (
              await confirm({
                title: `Delete ${node.givenName}?`,
                text: `The machine is disconnected and loses its address ${node.ipAddresses[0]}. To rejoin, it must register again.`,
                action: `Delete ${node.givenName}`,
              })
            ) {
              await request("DELETE", path);
              location.hash = "#/machines";
            }
          },
          { class: "danger" },
        ),
    ),
    h(
      "dl",
      {},
      ...definition("Owner", owner(node)),
      ...definition("Addresses", node.ipAddresses.join(", ")),
      ...definition("Host name", node.name),
      ...(device
        ? [...definition("System", device.os || "unknown"), ...definition("Client", device.clientVersion || "unknown")]
        : []),
      ...definition("Replica", connection.replicas.join(", ") || "not connected"),
      ...definition(
        "Home relay",
        connection.relay ? connection.relay.name || `region ${connection.relay.region}` : "none yet",
      ),
      ...definition("Endpoints", connection.endpoints.join(", ") || "none yet"),
      ...(connection.messages.length
        ? definition(
            "Client messages",
            connection.messages.map((message) => h("div", {}, message)),
          )
        : []),
      ...definition("Last seen", node.online ? onlineBadge() : relativeTime(node.lastSeen)),
      ...definition("Joined", relativeTime(node.createdAt)),
      ...definition("Key expires", relativeTime(node.expiry)),
    ),
    connection.warnings?.map((warning) => h("p", { class: "problem" }, `Warning: ${warning}`)),
    h("h2", {}, "Routes"),
    table(
      ["Route", "State", ""],
      node.availableRoutes.map((route) => {
        const isApproved = node.approvedRoutes.includes(route);
        // The IPv4 and IPv6 exit routes are always approved together.
        const affected = EXIT.includes(route) ? EXIT : [route];
        const rest = node.approvedRoutes.filter((other) => !affected.includes(other));
        return [
          EXIT.includes(route) ? `${route} (exit node)` : route,
          badge(
            isApproved ? (node.subnetRoutes.includes(route) ? "in use" : "approved, not in use") : "needs approval",
            isApproved ? "good" : "warn",
          ),
          app.canChangeNetwork &&
            (isApproved
              ? writeButton(
                  "Revoke",
                  change("The route's approval was revoked.", () => approve(rest)),
                )
              : writeButton(
                  "Approve",
                  change("The route was approved.", () => approve([...rest, ...affected])),
                  { class: "main" },
                )),
        ];
      }),
      "This machine does not advertise any routes.",
    ),
    app.canChangeNetwork &&
      pendingRoutes(node).length > 1 &&
      writeButton(
        "Approve all",
        change("All routes were approved.", () =>
          approve([...new Set([...node.approvedRoutes, ...node.availableRoutes])]),
        ),
      ),
    isExit && h("p", { class: "soft" }, "Other machines can route their internet traffic through an exit node."),
  ];
}

/**
 * @param {Machine} node
 * @param {() => Promise<void>} render
 */
function expiry(node, render) {
  const [never, onDate, asBefore] = ["never", "on a date", "as before it was disabled"];
  const day = node.expiry && !isExpired(node) ? node.expiry.slice(0, 10) : "";
  return form(
    `Key expiry for ${node.givenName}`,
    [
      {
        name: "when",
        label: "Expires",
        options: node.expiry ? [never, onDate] : [never, onDate, asBefore],
        value: day ? onDate : never,
        hint: "When the key expires, the machine must log in again. Expiry is often disabled for servers. If an earlier expiry time has passed, restoring it logs the machine out.",
      },
      { name: "day", label: "Date", type: "date", value: day },
    ],
    "Save",
    async ({ when: choice, day: chosen }) => {
      if (choice === onDate && !chosen) throw new Error("Choose an expiry date.");
      const body = choice === never ? { disableExpiry: true } : { expiry: `${chosen}T00:00:00Z` };
      if (choice === asBefore) await request("POST", `/node/${node.id}/enable_expiry`);
      else await request("POST", `/node/${node.id}/expire`, body);
      await render();
    },
  );
}

/**
 * @param {string} name
 * @param {import("./types").Children} value
 */
function definition(name, value) {
  return [h("dt", {}, name), h("dd", {}, value)];
}

/** @param {Machine} node */
function accessForm(node) {
  const output = h("div", { role: "status" });
  const other = h("input", { id: "other", placeholder: "alice@, tag:server, another machine", required: true });
  const port = h("input", { id: "port", value: "443", inputmode: "numeric", required: true });
  const direction = h(
    "select",
    { "aria-label": "Direction" },
    h("option", { value: "to" }, "can reach this machine"),
    h("option", { value: "from" }, "can be reached from this machine"),
  );
  const element = h(
    "form",
    { class: "bar" },
    h("label", { for: "other" }, "Check whether"),
    other,
    direction,
    h("label", { for: "port" }, "on port"),
    port,
    h("button", {}, "Explain"),
  );
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    const [source, target] = direction.value === "to" ? [other.value, node.givenName] : [node.givenName, other.value];
    try {
      const explanation = await request("POST", "/policy/explain/access", {
        source,
        destination: `${target}:${port.value}`,
      });
      show(output, ...renderExplanation(explanation));
    } catch (error) {
      show(output, h("p", { class: "problem" }, error instanceof Error ? error.message : String(error)));
    }
  });
  return h("div", {}, element, output);
}

/**
 * Renders the result of `policy explain`.
 * @param {{ access: import("./types").AccessExplanation }} explanation
 */
function renderExplanation({ access }) {
  const verdicts = {
    allowed: "Yes.",
    partly: `For ${access.allowed} of ${access.asked} pairs of machines.`,
    denied: "No.",
  };
  return [
    h("p", {}, h("strong", {}, verdicts[access.verdict])),
    ...access.rules.map(({ rule }) => h("p", {}, `Line ${rule.line} allows it: `, h("code", {}, rule.text))),
    ...access.nearMisses.map(({ rule, why: reason }) =>
      h("p", { class: "soft" }, `Line ${rule.line} does not apply: ${reason}`),
    ),
    ...access.notes.map((note) => h("p", { class: "soft" }, note)),
  ];
}

/**
 * @param {Machine} node
 * @param {import("./types").Peers} result
 */
function peerTable(node, { peers, total }) {
  return [
    table(
      ["Machine", `Inbound to ${node.givenName}`, `Outbound from ${node.givenName}`],
      peers.map(({ id, name, inbound, outbound }) => [
        h("a", { href: `#/machines/${id}` }, name),
        portButtons(name, node.givenName, inbound),
        portButtons(node.givenName, name, outbound),
      ]),
      "The policy does not allow any connections to or from this machine.",
    ),
    total > 0 &&
      h(
        "p",
        { class: "soft" },
        total > peers.length && `Showing the first ${peers.length} of ${total} machines. `,
        "Select a port to see the rule that opens it.",
      ),
  ];
}

/**
 * @param {string} source
 * @param {string} target
 * @param {import("./types").OpenPorts[]} open
 */
function portButtons(source, target, open) {
  if (!open.length) return h("span", { class: "soft" }, "no ports");
  return open.map(({ protocol: number, first, last }) => {
    const protocol = number === null ? undefined : (PROTOCOLS.get(number) ?? String(number));
    const ports = last - first === 65535 ? "all ports" : [...new Set([first, last])].join("-");
    return [
      button(`${protocol ?? ""} ${ports}`.trim(), async () => {
        const explanation = await request("POST", "/policy/explain/access", {
          source,
          destination: `${target}:${last}`,
          protocol,
        });
        await dialog(`Can ${source} reach ${target}?`, (close) => [
          renderExplanation(explanation),
          h("div", { class: "actions" }, button("Close", close)),
        ]);
      }),
      " ",
    ];
  });
}
