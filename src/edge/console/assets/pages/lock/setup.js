// The steps that enable the lock.

import { get, request } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { copyable } from "../../ui/copy.js";
import { h, show } from "../../ui/dom.js";
import { field, form } from "../../ui/form.js";
import { dateTime } from "../../ui/format.js";
import { callout, card, help, manualLink } from "../../ui/layout.js";
import { step } from "../add/steps.js";
import { region } from "../machines/live.js";
import { machineLink } from "./links.js";

/** @typedef {import("./types").Consent} Consent */
/** @typedef {import("./types").Reload} Reload */

/** Matches a key with optional votes, or a disablement value. */
const INIT_ARGUMENT = /^(tlpub:[0-9a-f]{64}(\?[1-9]\d*)?|disablement:[0-9a-f]{64})$/;

/**
 * @param {boolean} canWrite
 * @param {Reload} reload
 */
export function setupSteps(canWrite, reload) {
  // The keys are pasted instead of selected, so that they come from the machines and not from the server.
  const keys = h("textarea", { id: "lock-keys", class: "mono", rows: 3, spellcheck: "false", placeholder: "tlpub:…" });
  const command = h("div", { "aria-live": "polite" }, initCommand(""));
  keys.addEventListener("input", () => show(command, initCommand(keys.value)));
  const consent = region((/** @type {Consent | null} */ current) => consentControls(current, canWrite, reload));
  const steps = [
    step("Review your machines", [
      "Every existing machine will be signed, including unapproved machines and Funnel ingresses. Delete any ",
      h("a", { href: "#/machines" }, "machines"),
      " that you don't trust.",
    ]),
    step("Choose at least two signing machines", "Don't use the replicas. Run this on each machine to get its key.", [
      copyable("tailscale lock status"),
      field({ label: "Keys of the signing machines, one per line" }, keys),
    ]),
    step(
      "Allow initialization",
      "An admin's consent lets one machine enable the lock within an hour.",
      consent.element,
    ),
    step(
      "Enable the lock",
      [
        "Run the command on that machine, and save the disablement secrets that it prints. Nothing else can turn the lock off, so also ",
        manualLink("guides/tailnet-lock#create-a-disablement-secret", "create a secret in advance"),
        " in case the command is interrupted.",
      ],
      command,
    ),
  ];
  return {
    element: card({ title: "Set up the lock" }, h("ol", { class: "add-steps" }, steps)),
    update: consent.update,
  };
}

/** @param {string} text */
function initCommand(text) {
  const words = text.match(/\S+/g) ?? [];
  const invalid = words.findIndex((word) => !INIT_ARGUMENT.test(word));
  if (invalid >= 0)
    return callout("bad", "", `Entry ${invalid + 1} is not a key. A key is "tlpub:" followed by 64 hex digits.`);
  if (!words.length) return callout("", "", "Enter the keys in step 2 to get the command.");
  const quoted = [...new Set(words)].map((word) => (word.includes("?") ? `"${word}"` : word));
  return copyable(`tailscale lock init --confirm --gen-disablements 2 ${quoted.join(" ")}`);
}

/**
 * @param {Consent | null} consent
 * @param {boolean} canWrite
 * @param {Reload} reload
 */
function consentControls(consent, canWrite, reload) {
  if (!consent && !canWrite) return help("Only an admin can give this consent.");
  if (!consent) return writeButton("Allow initialization", () => allow().then(reload), { class: "main" });
  const holder = consent.node ? machineLink(consent.node) : "Any machine";
  return [
    callout(
      consent.node ? "good" : "warn",
      [holder, " may enable the lock until ", dateTime(consent.expiration)],
      `Allowed by ${consent.allowedBy}.`,
      consent.started && " The machine has started, but has not finished.",
    ),
    canWrite && writeButton("Withdraw consent", () => request("DELETE", "/lock/consent").then(reload)),
  ];
}

function allow() {
  const hint = "The name or address of one of your signing machines. It chooses the trusted keys.";
  const fields = [{ name: "machine", label: "Machine", required: true, maxlength: 253, hint }];
  return form("Allow initialization", fields, "Allow", async ({ machine: name = "" }) => {
    // An empty filter would match every machine.
    const found = name && (await get(`/machines?${new URLSearchParams({ name })}`)).machines[0];
    if (!found) throw new Error(`No machine has the name or address "${name}". Enter it as shown under Machines.`);
    await request("POST", "/lock/consent", { node: found.id });
  });
}
