// Creates the auth key with which a rebuilt machine takes the place of an existing one.

import { request } from "../../core/api.js";
import { copyable } from "../../ui/copy.js";
import { reveal } from "../../ui/dialog.js";
import { form } from "../../ui/form.js";
import { help } from "../../ui/layout.js";
import { loginServer, upCommand } from "../add/command.js";
import { inDays, lifetimeField } from "./shared.js";

/** @param {import("../../types").Machine} machine */
export async function createReplacementKey({ id, givenName }) {
  const url = await loginServer();
  const description = `The machine that joins with this single-use key becomes ${givenName}, with its owner or tags, addresses, routes and attributes. The current machine is disconnected at that moment.`;
  const key = await form(
    `Replace ${givenName}`,
    [lifetimeField(1)],
    "Create auth key",
    async ({ days }) =>
      (await request("POST", "/preauthkey", { replaces: id, expiration: inDays(days) })).preAuthKey.key,
    { description },
  );
  if (typeof key !== "string") return;
  await reveal(`Auth key that replaces ${givenName}`, key, [
    help("Run this command on the new machine.", "guides/adding-nodes#replace-a-node"),
    copyable(upCommand(url, {}, key)),
  ]);
}
