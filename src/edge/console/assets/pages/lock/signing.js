// The instructions for signing machines and auth keys, which several pages show.

import { get } from "../../core/api.js";
import { copyable } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { callout, help } from "../../ui/layout.js";

/** @typedef {import("../machines/types").Machine} Machine */

/**
 * Returns false if the request fails, so that a missing hint never keeps the user from adding a machine.
 * @returns {Promise<boolean>}
 */
export const isLockEnabled = () =>
  get("/lock/enabled").then(
    ({ enabled }) => enabled,
    () => false,
  );

export const signingAdvice = () => [
  "A compromised server could show false keys, so compare them with ",
  h("code", {}, "tailscale lock status"),
  " on the machine itself. Then run the command on a signing machine.",
];

/** @param {Machine} machine */
export function signCommand(machine) {
  return [
    machine.funnelIngress &&
      help(
        [
          h("strong", {}, "Signing this ingress weakens the lock. "),
          "Anyone who compromises its replica gets a signed machine.",
        ],
        "guides/tailnet-lock#what-the-lock-doesnt-protect",
      ),
    machine.signCommand && copyable(machine.signCommand),
    !machine.lockKey &&
      !machine.wireguard &&
      help(
        "This machine has not reported its lock key. Restart Tailscale on it first, or the signature lasts only until its next login.",
        "guides/tailnet-lock#nodes-without-a-lock-key",
      ),
  ];
}

/** @param {Machine} machine */
export function signatureCallout(machine) {
  if (!machine.signCommand) return null;
  return callout(
    "warn",
    machine.lockedOut
      ? "This machine is locked out until it is signed"
      : "Sign this machine again, or it will be locked out at its next login",
    h("p", {}, signingAdvice()),
    signCommand(machine),
  );
}

/** @param {string} key */
export function authKeyHint(key) {
  return [
    help(
      "Tailnet lock is enabled. To avoid signing each machine, run this on a signing machine, and join with the key that it prints.",
      "guides/tailnet-lock#sign-an-auth-key",
    ),
    // The client recognizes an auth key only by Tailscale's prefix, which the server accepts too.
    copyable(`tailscale lock sign ${key.replace(/^hskey-/, "tskey-")}`),
  ];
}
