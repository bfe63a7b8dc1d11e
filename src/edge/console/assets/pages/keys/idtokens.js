// The issuer and the signing key of ID tokens.

import { get, request } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { copyValue } from "../../ui/copy.js";
import { date } from "../../ui/format.js";
import { card, definitions, section } from "../../ui/layout.js";
import { confirmedItem, reloadable } from "./shared.js";

/** @param {import("../../types").App} app */
export function idTokens(app) {
  return reloadable(app, async (reload) => {
    const { issuer, key } = await get("/id-tokens");
    const text = "Services will reject the tokens that were signed with the current key.";
    const rotate = confirmedItem(
      { verb: "Rotate", name: "the signing key", text },
      () => request("POST", "/id-tokens/rotate-key", {}),
      reload,
    );
    const facts = definitions([
      ["Issuer", copyValue(issuer)],
      ["Signing key", key ? copyValue(key.id) : "Created on first use"],
      key && ["Algorithm", key.algorithm],
      key && ["Created", date(key.createdAt)],
    ]);
    return section(
      {
        title: "ID tokens",
        description: "Machines use ID tokens to prove their identity to services such as Vault.",
        manual: "guides/ci#id-tokens",
        actions: app.canWrite && key && writeButton("Rotate the signing key", rotate.action, { icon: rotate.icon }),
      },
      card({}, facts),
    );
  });
}
