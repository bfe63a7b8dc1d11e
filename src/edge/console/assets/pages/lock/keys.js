// The table of trusted keys.

import { badge } from "../../ui/badges.js";
import { copyValue } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { number } from "../../ui/format.js";
import { callout, section } from "../../ui/layout.js";
import { pagedTable } from "../../ui/table.js";
import { machineLinks } from "./links.js";

/** @typedef {import("./types").TrustedKey} TrustedKey */

/** @param {TrustedKey[]} keys */
export function trustedKeys(keys) {
  const rows = keys.map((key) => [
    holder(key),
    h("span", { class: "lock-value" }, copyValue(key.key)),
    number(key.votes),
    number(key.signedNodes),
  ]);
  return section(
    {
      title: "Trusted keys",
      description: "Each of these keys can sign machines. A signing machine can also add or remove keys.",
      manual: "guides/tailnet-lock#change-the-signing-nodes",
    },
    keys.filter((key) => key.holders.total > 0).length < 2 &&
      callout(
        "warn",
        "Fewer than two signing machines",
        "If you lose the last one, you cannot add machines until you disable the lock.",
      ),
    pagedTable(["Held by", "Key", "Votes", "Signed machines"], rows, ""),
  );
}

/** @param {TrustedKey} key */
function holder({ holders, forAuthKey, authKeyId }) {
  if (holders.total) return machineLinks(holders);
  if (authKeyId) return badge(`Auth key ${authKeyId}`, "", { icon: "key" });
  return badge(forAuthKey ? "Unknown or deleted auth key" : "No known machine", "warn");
}
