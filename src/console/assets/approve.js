import { ask, get, onChange } from "./api.js";
import { badge, form, h, notify, show, when, writeButton } from "./dom.js";
import { settingLink } from "./status.js";

/** @typedef {import("./types").Pending} Pending */
/** @typedef {import("./types").User} User */

/** `#/approve` lists what waits; `#/approve/ID` asks about the login of one page. */
/** @type {import("./types").Page} */
export default async function approve(app) {
  if (!app.canWrite && !app.isMember)
    return h(
      "div",
      {},
      h("h1", {}, "Approve"),
      h(
        "p",
        {},
        "Only administrators decide about machines. Sign in as one: run ",
        h("code", {}, "quorumscale console"),
        ".",
      ),
    );
  const place = h("div");
  const id = app.path[0] ?? "";
  const draw = async () => {
    const logins = app.session.isOutage ? { pending: [] } : get(`/auth${id && `?authId=${encodeURIComponent(id)}`}`);
    const [{ pending }, { users }] = await Promise.all([logins, get("/user")]);
    const chosen = id ? pending.filter((/** @type {Pending} */ one) => one.authId === id) : pending;
    /** @type {import("./types").Machine[]} */
    const waiting = id || !app.canWrite ? [] : (await get("/approvals")).nodes;
    show(
      place,
      h("h1", {}, "Approve"),
      chosen.map((/** @type {Pending} */ one) => card(app, one, users, draw)),
      waiting.map((node) => deviceCard(node, draw)),
      chosen.length + waiting.length === 0 &&
        h("div", { class: "empty" }, nothing(app), h("p", {}, h("a", { href: "#/add" }, "Add a machine"))),
      app.canWrite &&
        !id &&
        h(
          "p",
          { class: "soft" },
          settingLink("devices.approval", "Device approval"),
          " makes new machines wait here even after a successful login.",
        ),
    );
  };
  await draw();
  // A new login is no change of what others see, so it is looked for.
  const timer = setInterval(() => {
    if (!document.hidden && !document.querySelector("dialog")) draw().catch(() => {});
  }, 5000);
  const stop = onChange((change) => {
    if (change.kinds.includes("login")) draw().catch(() => {});
  });
  app.onLeave(() => {
    clearInterval(timer);
    stop();
  });
  return place;
}

/** @param {import("./types").App} app */
function nothing(app) {
  if (app.session.isOutage) return h("p", {}, "An outage session cannot view pending logins.");
  if (app.path[0]) return h("p", {}, "This login was decided or has expired. Start it again on the machine.");
  return h(
    "p",
    {},
    app.isMember
      ? "Open the address that your new machine shows: it leads back here, and asks whether the machine is yours."
      : "Nothing waits for a decision.",
  );
}

/**
 * @param {import("./types").App} app
 * @param {Pending} one
 * @param {User[]} users
 * @param {() => Promise<void>} draw
 */
function card(app, one, users, draw) {
  const isLogin = one.kind === "login";
  const reject =
    app.canWrite &&
    writeButton("Reject", async () => {
      await ask("POST", "/auth/reject", { authId: one.authId });
      notify(`${one.name || "The machine"} is turned away.`);
      await draw();
    });
  const allow = writeButton(
    app.isMember ? "It is mine: approve" : "Approve",
    async () => {
      if (!isLogin) {
        await ask("POST", "/auth/approve", { authId: one.authId });
        notify(`The session to ${one.destination} goes on.`);
      } else if (app.isMember) {
        await register(one, "");
      } else if (users.length === 1 && users[0]) {
        await register(one, users[0].name);
      } else {
        await choose(one, users);
      }
      await draw();
    },
    { class: "main" },
  );
  return h(
    "article",
    { class: "card" },
    h("h2", {}, isLogin ? one.name || "A machine without a name" : `SSH from ${one.name} to ${one.destination}`),
    isLogin
      ? h(
          "p",
          {},
          [one.os, one.clientVersion && `client ${one.clientVersion}`, `from ${one.address}`]
            .filter(Boolean)
            .join(", "),
        )
      : h("p", {}, `as ${one.localUser}`),
    one.tags.length > 0 &&
      h(
        "p",
        {},
        "It asks for ",
        one.tags.map((tag) => badge(tag)),
      ),
    h("p", { class: "soft" }, "Asked ", when(one.createdAt), ", expires ", when(one.expiration)),
    h("div", { class: "actions" }, reject, allow),
  );
}

/**
 * @param {Pending} one
 * @param {string} user Empty: whoever is signed in.
 */
async function register(one, user) {
  const { node } = await ask("POST", "/auth/register", { authId: one.authId, user });
  notify(
    `${node.givenName} has joined as ${node.tags.length ? node.tags.join(", ") : node.user?.name}, with the address ${node.ipAddresses[0]}.`,
  );
}

/**
 * @param {Pending} one
 * @param {User[]} users
 */
function choose(one, users) {
  const label = one.tags.length ? "Who gives it these tags?" : "Whose machine is it?";
  const create = async (/** @type {string | undefined} */ name) => {
    await ask("POST", "/user", { name });
    await register(one, name ?? "");
  };
  if (!users.length) {
    return form(
      `Approve ${one.name}`,
      [{ name: "user", label, hint: "There are no users yet: this one is created.", required: true }],
      "Create the user and approve",
      ({ user }) => create(user),
    );
  }
  const other = "a new user";
  return form(
    `Approve ${one.name}`,
    [
      { name: "user", label, options: [...users.map((user) => user.name), other] },
      { name: "name", label: "Name of the new user", hint: `Only for "${other}"` },
    ],
    "Approve",
    async ({ user, name }) => {
      if (user !== other) return register(one, user ?? "");
      if (!name) throw new Error("Type the name of the new user, such as alice.");
      return create(name);
    },
  );
}

/**
 * A machine that has logged in, and has no access yet.
 * @param {import("./types").Machine} node
 * @param {() => Promise<void>} draw
 */
function deviceCard(node, draw) {
  return h(
    "article",
    { class: "card" },
    h("h2", {}, h("a", { href: `#/machines/${node.id}` }, node.givenName)),
    h("p", {}, `It has logged in as ${node.tags.join(", ") || node.user?.name}, and has no access yet.`),
    h("p", { class: "soft" }, "Joined ", when(node.createdAt)),
    h(
      "div",
      { class: "actions" },
      writeButton(
        "Give access",
        async () => {
          await ask("POST", `/node/${node.id}/approve`, {});
          notify(`${node.givenName} is approved.`);
          await draw();
        },
        { class: "main" },
      ),
    ),
  );
}
