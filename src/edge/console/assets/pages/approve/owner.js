// Chooses the user who will own a machine.

import { get, request } from "../../core/api.js";

/** @typedef {import("../../types").User} User */
/** @typedef {Record<string, string>} Values */

const NEW_USER = "new";

/**
 * Returns the fields that select a user or name a new one, and a function that returns or creates that user.
 * @param {string} label
 * @param {(values: Values) => boolean} [when]
 * @param {User} [current] The owner of a machine that logs in again, who is selected initially.
 */
export async function ownerChoice(label, when = () => true, current = undefined) {
  const all = await get("/user");
  const users = all.users.filter((user) => !user.disabled).sort((a, b) => a.name.localeCompare(b.name));
  const options = users.map(({ id, name, email }, n) => {
    const isShared = name === users[n - 1]?.name || name === users[n + 1]?.name;
    return { value: id, label: isShared ? `${name} (${email || `ID ${id}`})` : name };
  });
  // A default would give the machine the access of whichever user sorts first.
  if (users.length > 1) options.unshift({ value: "", label: "Choose a user" });
  /** @type {import("../../ui/form.js").Fields} */
  const fields = [
    users.length > 0 && {
      name: "user",
      label,
      required: true,
      value: current?.id,
      hint: current && `This machine belongs to ${current.name}. Choosing another user adds it as a new machine.`,
      options: [...options, { value: NEW_USER, label: "New user…" }],
      when,
    },
    {
      name: "name",
      label: "Name of the new user",
      hint: !users.length && "There are no active users yet, so this user will be created.",
      required: true,
      when: (values) => when(values) && (values.user ?? NEW_USER) === NEW_USER,
    },
  ];
  /** @type {Map<string, User>} */
  const created = new Map();
  /** @type {(values: Values) => Promise<User>} */
  const resolve = async ({ user: id, name = "" }) => {
    // A form is submitted again if the step after creating the user fails.
    const known = users.find((user) => user.id === id) ?? created.get(name);
    if (known) return known;
    const { user } = await request("POST", "/user", { name });
    created.set(name, user);
    return user;
  };
  return { users, fields, resolve };
}

/**
 * Returns the user who already owns the machine of a pending login, if there is one.
 * @param {string} authId
 */
export async function currentOwner(authId) {
  const { existingNode } = await get(`/auth/status?authId=${authId}`);
  return existingNode && !existingNode.tags.length ? (existingNode.user ?? undefined) : undefined;
}
