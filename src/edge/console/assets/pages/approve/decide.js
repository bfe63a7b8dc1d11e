// Approves and rejects requests.

import { ApiError, request } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { count, errorText } from "../../ui/format.js";
import { notify } from "../../ui/toast.js";
import { KINDS, subject } from "./items.js";
import { loginChoice, ownerChoice, register } from "./owner.js";

/** @typedef {import("./types").Decision} Decision */
/** @typedef {import("./types").InboxItem} InboxItem */
/** @typedef {import("../../types").Machine} Machine */
/** @typedef {import("../../types").User} User */

const DONE = { approve: "Approved", reject: "Rejected" };

/**
 * @param {import("../../types").App} app
 * @param {InboxItem} item
 */
export const canDecide = (app, item) => (item.auth || item.kind === "device" ? app.canWrite : app.canChangeNetwork);

/**
 * Applies a decision and reports the result. Asks first if there are several requests or several possible owners.
 * @param {InboxItem[]} items
 * @param {Decision} decision
 */
export async function decide(items, decision) {
  const only = items.length === 1 ? items[0] : undefined;
  if (only?.auth && only.kind === "login" && decision === "approve") return approveLogin(only, only.auth);
  if (only) return notify(await send(only, decision));
  // In a batch, machines that log in again keep their owners.
  const needsOwner = decision === "approve" && items.some(({ kind, nodeId }) => kind === "login" && !nodeId);
  const choice = needsOwner ? await ownerChoice("Owner of the new machines") : undefined;
  const verb = decision === "approve" ? "Approve" : "Reject";
  const closed = new AbortController();
  const result = await form(
    `${verb} ${count(items.length, "request")}?`,
    choice?.fields ?? [],
    choice?.users.length === 0 ? "Create the user and approve" : verb,
    async (values) => sendAll(items, decision, closed.signal, await choice?.resolve(values)),
    { description: summary(items), danger: decision === "reject" },
  );
  closed.abort();
  if (Array.isArray(result)) await report(items.length, decision, result);
}

/**
 * Asks who owns the machine, unless it is new and there is only one user.
 * @param {InboxItem} item
 * @param {import("../../types").Pending} auth
 */
async function approveLogin(item, auth) {
  const { users, fields, approve, isNew } = await loginChoice(auth);
  if (isNew && users.length === 1) return notify(joinedText(await register(auth.authId, users[0])));
  const action = isNew && users.length === 0 ? "Create the user and approve" : "Approve";
  const result = await form(`Approve ${subject(item)}`, fields, action, async (values) =>
    joinedText(await approve(values)),
  );
  if (typeof result === "string") notify(result);
}

/** @param {Machine} node */
export function joinedText({ givenName, tags, user, ipAddresses, noAccess }) {
  const joined = `${givenName} has joined as ${tags.join(", ") || user?.name}, with the address ${ipAddresses[0]}.`;
  return noAccess ? `${joined} ${noAccess.message}` : joined;
}

/**
 * Sends one decision, and returns a sentence about its result.
 * @param {InboxItem} item
 * @param {Decision} decision
 * @param {User} [owner]
 */
async function send(item, decision, owner) {
  const { kind, auth, nodeId, route, service } = item;
  if (auth && kind === "login" && decision === "approve") return joinedText(await register(auth.authId, owner));
  if (auth) await request("POST", `/auth/${decision}`, { authId: auth.authId });
  else if (route) await request("POST", `/node/${nodeId}/routes/${decision}`, { routes: [route] });
  else if (service) await request("POST", `/services/${service}/hosts/${nodeId}/${decision}`, {});
  else await request("POST", `/node/${nodeId}/${decision}`, {});
  return `${DONE[decision]} ${subject(item)}.`;
}

/**
 * Sends each decision, and returns a message for each failure. Stops sending when the cluster is unavailable.
 * @param {InboxItem[]} items
 * @param {Decision} decision
 * @param {AbortSignal} canceled
 * @param {User} [owner]
 */
async function sendAll(items, decision, canceled, owner) {
  const failures = [];
  for (const [n, item] of items.entries()) {
    if (canceled.aborted) {
      notify(`Canceled. ${DONE[decision]} ${n - failures.length} of ${count(items.length, "request")}.`);
      break;
    }
    try {
      await send(item, decision, item.nodeId ? undefined : owner);
    } catch (error) {
      failures.push(`Could not ${decision} ${subject(item)}: ${errorText(error)}`);
      if (error instanceof ApiError && error.isTemporary) {
        return [...failures, ...items.slice(n + 1).map((skipped) => `Skipped ${subject(skipped)}.`)];
      }
    }
  }
  return failures;
}

/** @param {InboxItem[]} items */
function summary(items) {
  const parts = Object.entries(KINDS).flatMap(([kind, { label }]) => {
    const { length } = items.filter((item) => item.kind === kind);
    return length ? [count(length, kind === "ssh" ? label : label.toLowerCase())] : [];
  });
  return `You selected ${new Intl.ListFormat("en").format(parts)}.`;
}

/**
 * @param {number} total
 * @param {Decision} decision
 * @param {string[]} failures
 */
function report(total, decision, failures) {
  if (!failures.length) return notify(`${DONE[decision]} ${count(total, "request")}.`);
  return dialog(`${DONE[decision]} ${total - failures.length} of ${count(total, "request")}`, (close) => [
    failures.map((failure) => h("p", { class: "wrap" }, failure)),
    h("div", { class: "actions" }, button("Close", close, { class: "main" })),
  ]);
}
