// Shows the users and services that have a name which the policy has bound to another, and rebinds such a name.

import { get, request, resync } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { callout } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { isNameOf } from "./names.js";

/** @typedef {import("../../../api").V1["Namesake"]} Namesake */

/**
 * A rate limit on this request must not keep an admin from changing the policy.
 * @returns {Promise<import("../../../api").V1["Namesakes"]>}
 */
const load = () => get("/policy/namesakes").catch(() => ({ namesakes: [], bindings: {} }));

/**
 * Returns a test for whether a name in the policy refers to a user.
 * @returns {Promise<(user: import("../../types").User, name: string) => boolean>}
 */
export async function loadMeanings() {
  const bindings = new Map(Object.entries((await load()).bindings));
  return (user, name) => {
    const id = bindings.get(name) ?? bindings.get(name.endsWith("@") ? name : name.toLowerCase());
    return id ? id === user.id : isNameOf(user, name);
  };
}

/**
 * Returns a warning for each reused name that a change adds, because it doesn't mean its current holder.
 * @param {string} before
 * @param {string} after
 */
export async function addedNamesakes(before, after) {
  /** @type {(text: string, name: string) => number} */
  const uses = (text, name) => text.toLowerCase().split(`"${name.toLowerCase()}`).length;
  const added = (await load()).namesakes.filter(({ name }) => uses(after, name) > uses(before, name));
  return added.map(({ text }) => callout("warn", "Reused name", `${text}. Rebind it on the Access policy page.`));
}

/** @param {Namesake} namesake */
async function rebind({ name, userId, text }) {
  const title = `Rebind ${name}?`;
  if (!(await confirm({ title, text: `${text}. Rebinding moves these rules to the namesake.`, action: "Rebind" })))
    return false;
  await request("POST", "/policy/rebind", { name, userId });
  notify(`Rebound ${name}.`);
  resync();
  return true;
}

/** @param {boolean} canRebind */
export async function namesakeWarnings(canRebind) {
  return (await load()).namesakes.map((namesake) => {
    const button = writeButton("Rebind the name", async () => {
      if (await rebind(namesake)) warning.remove();
    });
    const warning = callout("warn", "Reused name", h("p", {}, `${namesake.text}.`), canRebind && button);
    return warning;
  });
}
