// Invites a pasted list of people.

import { get, request, resync } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { copy } from "../../ui/copy.js";
import { downloadCsv } from "../../ui/csv.js";
import { dialog } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { errorText } from "../../ui/format.js";
import { pagedTable } from "../../ui/table.js";
import { parseAddresses } from "./address-list.js";

const MAX_PEOPLE = 500;

/** @param {string} text */
function parse(text) {
  const addresses = parseAddresses(text);
  if (!addresses.length || addresses.length > MAX_PEOPLE)
    throw new Error(`Enter 1 to ${MAX_PEOPLE} addresses, not ${addresses.length}.`);
  return addresses;
}

export async function inviteMany() {
  const progress = h("span", { role: "status" }, "Each becomes a member, named after their address.");
  const field = { name: "emails", label: "Email addresses", type: "textarea", required: true, hint: progress };
  /** @type {{ email: string, result: string, url: string }[]} */
  const results = [];
  await form("Invite many people", [field], "Invite", async ({ emails = "" }) => {
    const addresses = parse(emails);
    // An invitation for an existing name would let its recipient sign in as that user.
    const taken = new Set(
      (await get("/user")).users.flatMap(({ name, email }) => [name.toLowerCase(), email.toLowerCase()]),
    );
    for (const email of addresses) {
      if (!progress.isConnected) break;
      show(progress, `Inviting ${results.length + 1} of ${addresses.length}…`);
      const isRefused = taken.has(email) && !(await isUnusedMember(email));
      results.push({ email, ...(isRefused ? { result: "Already a user", url: "" } : await invite(email)) });
    }
  });
  if (!results.length) return;
  resync();
  const rows = results.map(({ email, result, url }) => [
    email,
    result,
    url && button("Copy link", () => copy(url), { class: "small" }),
  ]);
  const download = () =>
    downloadCsv(
      "invitations.csv",
      ["email", "result", "link"],
      results.map(({ email, result, url }) => [email, result, url]),
    );
  await dialog(
    `Invited ${results.filter(({ url }) => url).length} of ${results.length}`,
    (close) => [
      h("div", { "data-shown-once": "true" }, pagedTable(["Address", "Result", "Link"], rows, "", 8)),
      h(
        "div",
        { class: "actions" },
        button("Download the links", download, { icon: "download" }),
        button("Done", close, { class: "main" }),
      ),
    ],
    { wide: true },
  );
}

/**
 * Returns true if an address belongs to a member who never signed up, such as one whose invitation was revoked.
 * @param {string} address
 */
async function isUnusedMember(address) {
  const { users } = await get(`/user/search?limit=1000&q=${encodeURIComponent(address)}`).catch(() => ({ users: [] }));
  const same = users.filter(({ user }) => [user.name, user.email].some((label) => label.toLowerCase() === address));
  return same.length > 0 && same.every(({ status, access }) => status === "not-signed-up" && access.role === "member");
}

/** @param {string} email */
const invite = (email) =>
  request("POST", "/invites", { name: email, email }).then(
    ({ url = "", emailState, emailError }) => ({
      url,
      result: emailError || (emailState ? `Email ${emailState}` : "Send them the link"),
    }),
    (error) => ({ url: "", result: errorText(error) }),
  );
