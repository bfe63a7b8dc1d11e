// Shows the users and services that have a name which the policy has bound to another, and rebinds such a name.

import { get, request, resync } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { callout } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";

/** @typedef {import("../../../api").V1["Namesake"]} Namesake */

/**
 * Returns an empty list for a role that may not read the policy.
 * @returns {Promise<Namesake[]>}
 */
const namesakes = () =>
  get("/policy/namesakes").then(
    ({ namesakes }) => namesakes,
    () => [],
  );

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
  return (await namesakes()).map((namesake) => {
    const button = writeButton("Rebind the name", async () => {
      if (await rebind(namesake)) warning.remove();
    });
    const warning = callout("warn", "Reused name", h("p", {}, `${namesake.text}.`), canRebind && button);
    return warning;
  });
}
