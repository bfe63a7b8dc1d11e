// The "Add a machine" page.

import { button, writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { fieldGroup } from "../../ui/form.js";
import { card, help, pageHeader } from "../../ui/layout.js";
import { createAuthKey } from "../keys/authkey.js";
import { isLockEnabled } from "../lock/signing.js";
import { arrivals } from "./arrivals.js";
import { OPTIONS, hasCommand, loginServer } from "./command.js";
import { addPeer } from "./peer.js";
import { addPeersFromFile } from "./peerfile.js";
import { steps } from "./steps.js";

/** @type {import("../../types").Page} */
export default async function add(app) {
  // The console may be open at one replica's address, but machines must use the shared URL.
  const [server, isLocked] = await Promise.all([loginServer(), isLockEnabled()]);
  const options = fieldGroup(OPTIONS);
  const instructions = h("ol", { class: "add-steps" });
  const authKey = authKeyOption(app, () => {
    render();
    // On a phone, the command is below the options.
    instructions.scrollIntoView({ block: "nearest" });
  });
  function render() {
    const values = options.values();
    authKey.element.hidden = !hasCommand(values);
    show(instructions, steps({ server, values, key: authKey.current(), isMember: app.isMember, isLocked }));
  }
  options.element.addEventListener("input", render);
  render();
  return h(
    "div",
    {},
    pageHeader({
      title: "Add a machine",
      description: "Connect a computer, server or phone with the Tailscale client.",
      manual: "guides/adding-nodes#connect-a-client",
    }),
    h(
      "div",
      { class: "columns" },
      card({ title: "Options" }, options.element, (app.canWrite || app.isMember) && authKey.element),
      card({ title: "Instructions" }, instructions, arrivals(app)),
    ),
    app.canWrite &&
      card({
        title: "Plain WireGuard",
        description: "Connect a router or a VPN provider that doesn't run Tailscale.",
        manual: "guides/routing#wireguard-peers",
        actions: [
          writeButton("Add a WireGuard peer", addPeer, { icon: "plus" }),
          writeButton("Add peers from a file", addPeersFromFile, { icon: "upload" }),
        ],
      }),
  );
}

/**
 * Creates the buttons that add an auth key to the command, and remove it again.
 * @param {import("../../types").App} app
 * @param {() => void} onChange
 */
function authKeyOption(app, onChange) {
  /** @type {import("../../types").AuthKey | undefined} */
  let key;
  const use = (/** @type {typeof key} */ chosen) => {
    key = chosen;
    remove.hidden = !key;
    create.focus();
    onChange();
  };
  const create = writeButton("Create an auth key", async () => use((await createAuthKey(app)) ?? key), { icon: "key" });
  const remove = button("Log in instead", () => use(undefined), { class: "ghost", hidden: true });
  const element = h(
    "div",
    { class: "add-key" },
    h("h3", {}, "Auth key"),
    help("Add a server without logging in.", "guides/adding-nodes#use-an-auth-key"),
    h("div", { class: "actions" }, create, remove),
  );
  return { element, current: () => key };
}
