// The instructions for connecting each operating system.

import { withTailnet } from "../../core/tailnet.js";
import { copyable } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { errorText } from "../../ui/format.js";
import { callout } from "../../ui/layout.js";
import { authKeyHint } from "../lock/signing.js";
import { hasCommand, upCommand } from "./command.js";

/** @typedef {import("../../types").Children} Children */
/** @typedef {{ server: string, values: Record<string, string>, key?: import("../../types").AuthKey, isMember: boolean, isLocked: boolean }} Setup */

/** @type {(href: string, text: string) => Node} */
const newTab = (href, text) => h("a", { href, target: "_blank", rel: "noreferrer" }, text);

/** @type {(title: string, text: Children, content?: Children) => Node} */
export const step = (title, text, content) => h("li", {}, h("h3", {}, title), h("p", { class: "soft" }, text), content);

/** @param {Setup} setup */
export function steps(setup) {
  return [
    install(setup.values.system),
    hasCommand(setup.values) ? runCommand(setup) : configureApp(setup),
    setup.values.system === "Linux" && isRouter(setup.values) && enableForwarding(),
    approve(setup),
    setup.isLocked && sign(setup),
  ];
}

/** @param {string | undefined} system */
function install(system) {
  const store = { iOS: "the App Store", Android: "the Play Store or F-Droid" }[system ?? ""];
  return step("Install Tailscale", [
    ["Get the client from ", store ?? newTab("https://tailscale.com/download", "tailscale.com/download"), "."],
    system === "Windows" && [" See also the ", newTab(withTailnet("/windows"), "other setup options for Windows"), "."],
    system === "macOS" && [
      " For the App Store version, see the ",
      newTab(withTailnet("/apple"), "instructions for Apple devices"),
      ".",
    ],
  ]);
}

/** @param {Record<string, string>} values */
const isRouter = (values) => Boolean(values.subnets) || values["advertise-exit-node"] === "true";

function enableForwarding() {
  const file = "/etc/sysctl.d/99-tailscale.conf";
  const settings = "net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1";
  return step(
    "Turn on IP forwarding",
    "Without it, Linux drops the traffic that other machines send through this one.",
    copyable(`sudo sysctl -w ${settings} | sudo tee -a ${file}`),
  );
}

/** @param {Setup} setup */
function runCommand({ server, values, key }) {
  const title = "Connect to this server";
  try {
    const text = key
      ? "Copy this command now. Its auth key will not be shown again."
      : "Run this command on the machine.";
    return step(title, text, copyable(upCommand(server, values, key?.key)));
  } catch (error) {
    return step(title, "Correct the options to get the command.", callout("bad", "", errorText(error)));
  }
}

/** @param {Setup} setup */
function configureApp({ server, values }) {
  const text =
    values.system === "iOS"
      ? 'In the app, choose the account, then "Use a custom coordination server", and enter this URL.'
      : 'In the app, open Settings, then Accounts, choose "Use an alternate server", and enter this URL.';
  const src = `qr.svg?text=${encodeURIComponent(server)}`;
  const qrCode = h("img", { class: "add-qr", src, alt: `QR code for ${server}`, width: "160", height: "160" });
  return step("Connect to this server", text, [copyable(server), qrCode]);
}

/** @param {Setup} setup */
function sign({ values, key }) {
  const text = "The machine is locked out until a signing machine runs the command that is shown on its page.";
  return step("Sign the machine", text, key && hasCommand(values) && authKeyHint(key.key));
}

/** @param {Setup} setup */
function approve({ values, key, isMember }) {
  const routes = isRouter(values) && " Subnet routes and exit nodes need their own approval.";
  if (key && hasCommand(values))
    return step("Find the machine", [
      "It appears under ",
      h("a", { href: "#/machines" }, "Machines"),
      " without a login.",
      routes,
    ]);
  const inbox = !isMember && [", or find it under ", h("a", { href: "#/approve" }, "Approve")];
  return step("Approve the machine", ["Open the login URL that the machine shows", inbox, ".", routes]);
}
