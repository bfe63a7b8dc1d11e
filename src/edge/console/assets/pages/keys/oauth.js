// OAuth clients.

import { request } from "../../core/api.js";
import { merge, update } from "../../core/update.js";
import { copyValue } from "../../ui/copy.js";
import { reveal } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { date } from "../../ui/format.js";
import { emptyState, section } from "../../ui/layout.js";
import { sortableTable } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { KEYS, accessCells, accessFields, accessOf, clientMenu, loadClients, nameCell } from "./access.js";
import { createButton, reloadable } from "./shared.js";

/** @typedef {import("./shared.js").Reload} Reload */

/** @param {import("../../types").App} app */
export function oauthClients(app) {
  return reloadable(app, async (reload) => {
    const rows = (await loadClients("client")).map((client) => [
      nameCell(client),
      ...accessCells(client),
      date(client.created),
      app.canWrite && clientMenu("OAuth client", client, () => edit(client, reload), reload),
    ]);
    return section(
      {
        title: "OAuth clients",
        description: "Issue short-lived tokens to tools such as Terraform and the Kubernetes operator.",
        manual: "guides/ci#oauth-clients",
        actions: app.canWrite && createButton("Create an OAuth client", () => create(reload)),
      },
      sortableTable(
        ["Client", "Scopes", "Tags", "Created", ""],
        rows,
        emptyState({ icon: "lock", title: "No OAuth clients yet" }),
      ),
    );
  });
}

/** @param {Reload} reload */
async function create(reload) {
  const fields = await accessFields(undefined, "auth_keys devices:core");
  const client = /** @type {{ id: string, key: string } | undefined} */ (
    await form("Create an OAuth client", fields, "Create", (values) =>
      request("POST", KEYS, { keyType: "client", ...accessOf(values) }),
    )
  );
  if (!client) return;
  await Promise.all([
    reveal("Your new OAuth client secret", client.key, h("p", {}, "Client ID: ", copyValue(client.id))),
    reload(),
  ]);
}

/**
 * @param {import("./access.js").Client} client
 * @param {Reload} reload
 */
async function edit(client, reload) {
  const saved = await form(`Edit OAuth client ${client.id}`, await accessFields(client, ""), "Save", (values) =>
    update(`${KEYS}/${client.id}`, (current, headers) =>
      request(
        "PUT",
        `${KEYS}/${client.id}`,
        { keyType: "client", ...merge(client, current, accessOf(values)) },
        headers,
      ),
    ),
  );
  if (!saved) return;
  notify(`Updated OAuth client ${client.id}.`);
  await reload();
}
