import { ask, get } from "./api.js";
import { copyable, h, show, writeButton } from "./dom.js";
import { addPeer } from "./wireguard.js";

/** What a machine may do beside connecting, by the flag for it. */
const OPTIONS = {
  "--accept-routes": "reaches the subnets behind others",
  "--advertise-exit-node": "lets others use its internet connection",
  "--ssh": "lets others log in with SSH, as the policy says",
};

/**
 * By system; `more` are the key and options for the command.
 * @type {Record<string, { install: string, steps: (server: string, more: string) => import("./types").Children[] }>}
 */
const SYSTEMS = {
  Linux: {
    install: "Install Tailscale's client from your distribution or from tailscale.com/download, then run:",
    steps: (server, more) => [copyable(`sudo tailscale up --login-server ${server}${more}`)],
  },
  Windows: {
    install: "Install Tailscale's client from tailscale.com/download. Then run this in a terminal:",
    steps: (server, more) => [
      copyable(`tailscale up --login-server ${server}${more}`),
      h("p", {}, h("a", { href: "/windows" }, "Other ways, for many machines")),
    ],
  },
  macOS: {
    install: "Install Tailscale's client from tailscale.com/download. Then run this in the terminal:",
    steps: (server, more) => [
      copyable(`tailscale up --login-server ${server}${more}`),
      h("p", {}, h("a", { href: "/apple" }, "The App Store's version, and profiles")),
    ],
  },
  iPhone: {
    install:
      'Install Tailscale from the App Store. In its menu, choose the account, then "Use a custom coordination server", and enter:',
    steps: (server) => [copyable(server), code(server)],
  },
  Android: {
    install:
      'Install Tailscale from the Play Store or F-Droid. Open the settings, then the accounts, "Use an alternate server", and enter:',
    steps: (server) => [copyable(server), code(server)],
  },
};

/** There one chooses in the app, without a command. */
const PHONES = ["iPhone", "Android"];

/** @type {import("./types").Page} */
export default async function add(app) {
  const [{ users }, status] = await Promise.all([get("/user"), app.isMember ? null : get("/cluster")]);
  // One replica may be open here by its own address, and machines need the one that all share.
  const server = status?.server_url.replace(/\/$/, "") ?? location.origin;
  const place = h("div");
  let key = "";
  let system = "Linux";
  const systems = h(
    "div",
    { class: "tabs", role: "group", "aria-label": "System" },
    Object.keys(SYSTEMS).map((name) =>
      h(
        "button",
        {
          type: "button",
          onclick: () => {
            system = name;
            draw();
          },
        },
        name,
      ),
    ),
  );
  const options = Object.entries(OPTIONS).map(([flag, label]) => {
    const box = h("input", { type: "checkbox", onchange: () => draw() });
    return { flag, box, label: h("label", { class: "check" }, box, ` It ${label}`) };
  });
  const routes = h("input", { id: "routes", placeholder: "192.168.1.0/24", oninput: () => draw() });
  // Nothing but prefixes gets into the command.
  const subnets = () =>
    routes.value
      .split(/[^0-9a-f.:/]+/i)
      .filter(Boolean)
      .join(",");
  const choices = h(
    "details",
    {},
    h("summary", {}, "What else the machine does"),
    options.map(({ label }) => label),
    h("div", { class: "bar" }, h("label", { for: "routes" }, "It connects these subnets"), routes),
    h("p", { class: "soft" }, "Subnets and exit nodes wait for an approval on the machine's page."),
  );
  const draw = () => {
    for (const tab of systems.children) tab.setAttribute("aria-pressed", String(tab.textContent === system));
    const chosen = SYSTEMS[system] ?? SYSTEMS.Linux;
    if (!chosen) return;
    const more = [
      key && `--authkey ${key}`,
      subnets() && `--advertise-routes ${subnets()}`,
      ...options.filter(({ box }) => box.checked).map(({ flag }) => flag),
    ].filter(Boolean);
    choices.hidden = PHONES.includes(system);
    show(
      place,
      h("p", {}, chosen.install),
      ...chosen.steps(server, more.map((part) => ` ${part}`).join("")),
      !key &&
        h(
          "p",
          {},
          app.isMember
            ? "Open the address that the machine then shows, and approve it."
            : [
                "The machine then waits for an approval: it appears under ",
                h("a", { href: "#/approve" }, "Approve"),
                ".",
              ],
        ),
    );
  };
  draw();
  const owner = h(
    "select",
    { id: "owner" },
    users.map((/** @type {import("./types").User} */ user) => h("option", { value: user.id }, user.name)),
    !app.isMember && h("option", { value: "tags" }, "tags"),
  );
  const tags = h("input", { id: "tags", placeholder: "tag:server", hidden: true, "aria-label": "Tags" });
  owner.addEventListener("change", () => {
    tags.hidden = owner.value !== "tags";
  });
  owner.dispatchEvent(new Event("change"));
  const reusable = h("input", { type: "checkbox", id: "reusable" });
  const ephemeral = h("input", { type: "checkbox", id: "ephemeral" });
  const create = writeButton("Create a key", async () => {
    const isTagged = owner.value === "tags";
    const { preAuthKey } = await ask("POST", "/preauthkey", {
      user: isTagged ? undefined : owner.value,
      aclTags: isTagged ? tags.value.split(/[\s,]+/).filter(Boolean) : [],
      reusable: reusable.checked,
      ephemeral: ephemeral.checked,
    });
    key = preAuthKey.key;
    draw();
  });
  return h(
    "div",
    {},
    h("h1", {}, "Add a machine"),
    systems,
    place,
    choices,
    (app.canWrite || app.isMember) &&
      h(
        "details",
        {},
        h("summary", {}, "Join without a login, with a key"),
        h("p", {}, "Whoever has the key can join. It is valid for one hour, and it is shown only now."),
        !users.length &&
          h("p", {}, "A key needs a user or a tag: ", h("a", { href: "#/users" }, "create a user"), " first."),
        h(
          "div",
          { class: "bar" },
          h("label", { for: "owner" }, "It joins as"),
          owner,
          tags,
          reusable,
          h("label", { for: "reusable" }, "for several machines"),
          ephemeral,
          h("label", { for: "ephemeral" }, "deleted when it is offline"),
          create,
        ),
      ),
    app.canWrite && [
      h("h2", {}, "Without Tailscale"),
      h("p", {}, "A router or the server of a VPN provider can join with plain WireGuard."),
      addPeer(),
    ],
  );
}

/**
 * The server's address for a phone's camera.
 * @param {string} text
 */
function code(text) {
  return h("img", {
    class: "qr",
    src: `qr.svg?text=${encodeURIComponent(text)}`,
    alt: `QR code with ${text}`,
    width: "200",
    height: "200",
  });
}
