import { request, get, onChange } from "./api.js";
import { badge, form, h, notify, show, relativeTime, writeButton } from "./dom.js";
import { waitingHosts } from "./services.js";
import { settingLink } from "./status.js";

/** @typedef {import("./types").Pending} Pending */
/** @typedef {import("./types").User} User */

/** `#/approve` lists all pending requests, and `#/approve/ID` shows a single login. */
/** @type {import("./types").Page} */
export default async function approve(app) {
  const container = h("div");
  const id = app.path[0] ?? "";
  const canApproveMachines = app.canWrite || app.isMember;
  const render = async () => {
    const [machines, hosts] = await Promise.all([
      canApproveMachines ? waitingMachines(app, id, render) : [],
      app.canChangeNetwork && !id ? waitingHosts(render) : [],
    ]);
    show(
      container,
      h("h1", {}, "Approve"),
      machines,
      hosts,
      !canApproveMachines &&
        h(
          "p",
          {},
          "Only admins can approve machines. To sign in as an admin, run ",
          h("code", {}, "quorumscale console"),
          ".",
        ),
      canApproveMachines &&
        machines.length + hosts.length === 0 &&
        h("div", { class: "empty" }, emptyState(app), h("p", {}, h("a", { href: "#/add" }, "Add a machine"))),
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
  await render();
  // New logins do not produce change events, so poll for them.
  const timer = setInterval(() => {
    if (!document.hidden && !document.querySelector("dialog")) render().catch(() => {});
  }, 5000);
  const stop = onChange((change) => {
    if (change.kinds.includes("login") || change.kinds.includes("service")) render().catch(() => {});
  });
  app.onLeave(() => {
    clearInterval(timer);
    stop();
  });
  return container;
}

/**
 * Returns a card for each pending login, SSH session and unapproved machine.
 * @param {import("./types").App} app
 * @param {string} id The ID of the only login to show, or an empty string.
 * @param {() => Promise<void>} render
 */
async function waitingMachines(app, id, render) {
  const logins = app.session.isOutage ? { pending: [] } : get(`/auth${id && `?authId=${encodeURIComponent(id)}`}`);
  /** @type {[{ pending: Pending[] }, { users: User[] }]} */
  const [{ pending }, { users }] = await Promise.all([logins, get("/user")]);
  /** @type {import("./types").Machine[]} */
  const nodes = id ? [] : (await get(app.canWrite ? "/approvals" : "/node")).nodes;
  return [
    ...pending.filter((entry) => !id || entry.authId === id).map((entry) => card(app, entry, users, render)),
    ...nodes.filter((node) => app.canWrite || node.awaitsApproval).map((node) => deviceCard(app, node, render)),
  ];
}

/** @param {import("./types").App} app */
function emptyState(app) {
  if (app.session.isOutage) return h("p", {}, "An outage session cannot view pending logins.");
  if (app.path[0]) return h("p", {}, "This login has expired or was already handled. Log in again on the machine.");
  return h(
    "p",
    {},
    app.isMember ? "To approve a new machine, open the login URL that it shows." : "No pending approvals.",
  );
}

/**
 * @param {import("./types").App} app
 * @param {Pending} entry
 * @param {User[]} users
 * @param {() => Promise<void>} render
 */
function card(app, entry, users, render) {
  const isLogin = entry.kind === "login";
  const reject =
    app.canWrite &&
    writeButton("Reject", async () => {
      await request("POST", "/auth/reject", { authId: entry.authId });
      notify(`${entry.name || "The machine"} was rejected.`);
      await render();
    });
  const allow = writeButton(
    app.isMember ? "Approve my machine" : "Approve",
    async () => {
      if (!isLogin) {
        await request("POST", "/auth/approve", { authId: entry.authId });
        notify(`The SSH session to ${entry.destination} was approved.`);
      } else if (app.isMember) {
        await register(entry, "");
      } else if (users.length === 1 && users[0]) {
        await register(entry, users[0].name);
      } else {
        await chooseOwner(entry, users);
      }
      await render();
    },
    { class: "main" },
  );
  return h(
    "article",
    { class: "card" },
    h("h2", {}, isLogin ? entry.name || "Unnamed machine" : `SSH from ${entry.name} to ${entry.destination}`),
    isLogin
      ? h(
          "p",
          {},
          [entry.os, entry.clientVersion && `client ${entry.clientVersion}`, `from ${entry.address}`]
            .filter(Boolean)
            .join(", "),
        )
      : h("p", {}, `as ${entry.localUser}`),
    entry.tags.length > 0 &&
      h(
        "p",
        {},
        "Requested tags: ",
        entry.tags.map((tag) => badge(tag)),
      ),
    h(
      "p",
      { class: "soft" },
      "Requested ",
      relativeTime(entry.createdAt),
      ", expires ",
      relativeTime(entry.expiration),
    ),
    h("div", { class: "actions" }, reject, allow),
  );
}

/**
 * @param {Pending} entry
 * @param {string} user The owner's name, or an empty string for the signed-in user.
 */
async function register(entry, user) {
  const { node } = await request("POST", "/auth/register", { authId: entry.authId, user });
  notify(
    node.awaitsApproval
      ? `${node.givenName} has logged in and is waiting for an admin's approval.`
      : `${node.givenName} has joined as ${node.tags.length ? node.tags.join(", ") : node.user?.name}, with the address ${node.ipAddresses[0]}.`,
  );
}

/**
 * @param {Pending} entry
 * @param {User[]} users
 */
function chooseOwner(entry, users) {
  const label = entry.tags.length ? "Owner of the requested tags" : "Machine owner";
  const create = async (/** @type {string | undefined} */ name) => {
    await request("POST", "/user", { name });
    await register(entry, name ?? "");
  };
  if (!users.length) {
    return form(
      `Approve ${entry.name}`,
      [{ name: "user", label, hint: "There are no users yet, so this user will be created.", required: true }],
      "Create the user and approve",
      ({ user }) => create(user),
    );
  }
  const newUser = "a new user";
  return form(
    `Approve ${entry.name}`,
    [
      { name: "user", label, options: [...users.map((user) => user.name), newUser] },
      { name: "name", label: "Name of the new user", hint: `Used only if you select "${newUser}".` },
    ],
    "Approve",
    async ({ user, name }) => {
      if (user !== newUser) return register(entry, user ?? "");
      if (!name) throw new Error("Enter a name for the new user, such as alice.");
      return create(name);
    },
  );
}

/**
 * Returns the card of a machine that has logged in and is awaiting approval.
 * @param {import("./types").App} app
 * @param {import("./types").Machine} node
 * @param {() => Promise<void>} render
 */
function deviceCard(app, node, render) {
  return h(
    "article",
    { class: "card" },
    h("h2", {}, h("a", { href: `#/machines/${node.id}` }, node.givenName)),
    h("p", {}, `Logged in as ${node.tags.join(", ") || node.user?.name} and awaiting approval.`),
    h("p", { class: "soft" }, "Joined ", relativeTime(node.createdAt)),
    !app.canWrite && h("p", {}, "Ask an admin to approve this machine. It then connects automatically."),
    app.canWrite &&
      h(
        "div",
        { class: "actions" },
        writeButton(
          "Grant access",
          async () => {
            await request("POST", `/node/${node.id}/approve`, {});
            notify(`${node.givenName} was approved.`);
            await render();
          },
          { class: "main" },
        ),
      ),
  );
}
