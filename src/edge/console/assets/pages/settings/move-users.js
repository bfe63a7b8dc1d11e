// Moves users to another identity provider, after a preview.

import { request } from "../../core/api.js";
import { form } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { cell, table } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";

/** @param {string} [issuer] The old issuer. */
export function moveUsers(issuer) {
  const fields = [
    { name: "from", label: "Old issuer URL", value: issuer, required: true },
    { name: "to", label: "New issuer URL", placeholder: "Optional", hint: "Needed only with several providers." },
    {
      name: "same",
      label: "Only the provider's URL has changed",
      type: "checkbox",
      hint: "Otherwise, people are recognized by their verified email addresses.",
    },
  ];
  const description = "People keep their machines and keys. Until you move them, a login creates a second user.";
  return form("Move users to the new provider", fields, "Preview", preview, { description });
}

/** @param {Record<string, string>} values */
async function preview({ from, to, same }) {
  const move = { from, to: to || undefined, sameSubjects: same === "true" };
  const plan = await request("POST", "/user/move-provider", { ...move, dryRun: true });
  const rows = plan.users.map(({ name, nodes, detail }) => [cell(name, count(nodes, "machine")), detail]);
  const description = table(["User", "Plan"], rows, "No users.");
  const submit = async () => {
    const { users } = await request("POST", "/user/move-provider", move);
    notify(`Moved ${users.filter(({ step }) => step !== "skip").length} of ${count(users.length, "user")}.`);
  };
  setTimeout(() => form(`Move to ${plan.to}?`, [], "Move users", submit, { description }));
}
