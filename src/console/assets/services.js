import { ApiError, get, onChange, request } from "./api.js";
import { badge, confirm, copyable, form, h, notify, relativeTime, show, table, writeButton } from "./dom.js";

/**
 * @typedef {object} Host
 * @property {string} nodeId
 * @property {string} name
 * @property {keyof typeof STATES} state
 * @property {"none" | "auto" | "manual" | "rejected"} approval
 * @property {string[]} ports
 * @property {number | null} clients
 * @property {string} reason
 * @property {string} nextStep
 */
/**
 * @typedef {object} Service
 * @property {string} name
 * @property {string} displayName
 * @property {string} dnsName
 * @property {string} comment
 * @property {string} createdAt
 * @property {string[]} addresses
 * @property {string[]} ports
 * @property {string[]} tags
 * @property {Record<string, string>} annotations
 * @property {Host[]} hosts
 * @property {{ serveCommands: string[], grant: string }} setup
 */
/** @typedef {{ services: Service[], undefined: { name: string, nodes: string[] }[] }} ServiceList */
/** @typedef {import("./types").App} App */
/** @typedef {import("./types").Children} Children */
/** @typedef {() => Promise<void>} Reload */

/** The label and color of each state of a host. */
const STATES = /** @type {const} */ ({
  serving: ["serving", "good"],
  "needs-approval": ["needs approval", "warn"],
  "not-advertised": ["not advertised", "warn"],
  draining: ["draining", "warn"],
  rejected: ["rejected", "bad"],
  "no-access": ["no access", "bad"],
  "missing-ports": ["missing ports", "bad"],
  offline: ["offline", "bad"],
  unresponsive: ["unresponsive", "bad"],
});

const APPROVERS = { none: "", rejected: "", auto: "policy", manual: "admin" };

/** The annotation in which the Kubernetes operator records that it owns a service. */
const OPERATOR_ANNOTATION = "tailscale.com/owner-references";

/** The minimum time between reloads. Any machine that connects can change a host's number of clients. */
const RELOAD_INTERVAL = 1000;

/** @param {string} name */
const pathOf = (name) => `/services/${encodeURIComponent(name)}`;

/** `#/services` lists all services, and `#/services/NAME` shows one. */
/** @type {import("./types").Page} */
export default async function services(app) {
  const container = h("div");
  const name = app.path[0];
  let shown = "";
  const reload = async () => {
    const data = await (name ? load(name) : get("/services"));
    // Rendering again would move the keyboard focus.
    if (JSON.stringify(data) === shown) return;
    shown = JSON.stringify(data);
    const wasOpen = container.querySelector("details")?.open;
    show(container, name ? details(app, name, data, reload) : list(app, data));
    if (wasOpen) container.querySelector("details")?.setAttribute("open", "");
  };
  await reload();
  let isOutdated = false;
  let isLoading = false;
  app.onLeave(
    onChange(({ kinds }) => {
      isOutdated ||= kinds.some((kind) => ["service", "node", "policy", "settings", "cluster"].includes(kind));
    }),
  );
  const timer = setInterval(() => {
    if (!isOutdated || isLoading || document.hidden) return;
    [isOutdated, isLoading] = [false, true];
    reload()
      .catch(() => {})
      .finally(() => {
        isLoading = false;
      });
  }, RELOAD_INTERVAL);
  app.onLeave(() => clearInterval(timer));
  return container;
}

/**
 * Returns a service, or `null` if it does not exist.
 * @param {string} name
 */
function load(name) {
  return get(pathOf(name)).catch((error) => {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  });
}

/**
 * @param {App} app
 * @param {ServiceList} data
 * @returns {Children}
 */
function list(app, data) {
  return [
    h("h1", {}, "Services"),
    h("p", { class: "soft" }, "A service has its own name and addresses, and stays reachable when a host fails."),
    app.canChangeNetwork && writeButton("Create a service", () => create("")),
    table(
      ["Service", "Address", "Ports", "Status", "Hosts"],
      data.services.map((service) => [
        [link(service), service.comment && h("div", { class: "soft" }, h("span", { class: "wrap" }, service.comment))],
        [h("div", {}, service.dnsName), h("div", { class: "soft" }, service.addresses[0])],
        ports(service),
        status(service),
        service.hosts.map((host) => h("div", {}, host.name, " ", badge(...stateOf(host)))),
      ]),
      "There are no services.",
    ),
    data.undefined.length > 0 && [
      h("h2", {}, "Advertised but not created"),
      table(
        ["Name", "Advertised by", ""],
        data.undefined.map(({ name, nodes }) => [
          name,
          nodes.join(", "),
          app.canChangeNetwork && writeButton(`Create ${name}`, () => create(name)),
        ]),
        "",
      ),
    ],
  ];
}

/** @param {Service} service */
const link = (service) => h("a", { href: `#/services/${service.name}` }, service.name);

/** @param {Service} service */
const ports = (service) => service.ports.filter((port) => port !== "do-not-validate").join(", ") || "any";

/**
 * @param {Host} host
 * @returns {[string, "good" | "bad" | "warn"]}
 */
const stateOf = (host) => [...STATES[host.state]];

/** @param {Service} service */
function status({ hosts }) {
  const serving = hosts.filter((host) => host.state === "serving").length;
  if (!hosts.length) return badge("no hosts", "warn");
  return badge(`${serving} of ${hosts.length} serving`, serving ? "good" : "bad");
}

/**
 * @param {App} app
 * @param {string} name
 * @param {Service | null} service
 * @param {Reload} reload
 * @returns {Children}
 */
function details(app, name, service, reload) {
  const back = h("p", {}, h("a", { href: "#/services" }, "← All services"));
  if (!service) return [back, h("h1", {}, name), h("p", { class: "empty" }, "This service does not exist.")];
  /** @type {[string, Children][]} */
  const fields = [
    ["Display name", service.displayName],
    ["DNS name", service.dnsName],
    ["Addresses", service.addresses.join(", ")],
    ["Ports", ports(service)],
    ["Tags", service.tags.length > 0 && service.tags.map((tag) => badge(tag))],
    ["Comment", service.comment],
    ["Managed by", OPERATOR_ANNOTATION in service.annotations && "The Kubernetes operator, which overwrites edits"],
    ["Created", relativeTime(service.createdAt)],
  ];
  return [
    back,
    h("h1", {}, `${service.name} `, status(service)),
    h(
      "dl",
      {},
      fields.filter(([, value]) => value).map(([label, value]) => [h("dt", {}, label), h("dd", {}, value)]),
    ),
    app.canChangeNetwork && actions(service, reload),
    h("h2", {}, "Hosts"),
    table(
      ["Host", "State", "Approval", "Ports", "Clients", ""],
      service.hosts.map((host) => [
        h("a", { class: "wrap", href: `#/machines/${host.nodeId}` }, host.name),
        [badge(...stateOf(host)), explanation(host)],
        APPROVERS[host.approval] || null,
        host.ports.join(", ") || null,
        host.clients,
        app.canChangeNetwork && hostActions(service, host, reload),
      ]),
      "No machine advertises this service yet.",
    ),
    h("details", { open: !service.hosts.length }, h("summary", {}, "Add a host and allow access"), setup(service)),
  ];
}

/**
 * Returns the reason that a host has no clients. The next step is omitted where the page has a button for it.
 * @param {Host} host
 */
function explanation({ state, reason, nextStep }) {
  const hasButton = ["needs-approval", "rejected"].includes(state) || nextStep.includes("services rebalance");
  const [step, command] = nextStep.split(/(?<=[Rr]un:) /);
  return (
    reason !== "" && h("div", { class: "soft" }, reason, !hasButton && [` ${step} `, command && h("code", {}, command)])
  );
}

/**
 * @param {Service} service
 * @returns {Children}
 */
function setup({ setup: { serveCommands, grant } }) {
  return [
    h("p", {}, "On each host, which must be a tagged machine, run this with the address of your application:"),
    serveCommands.map((command) => copyable(command)),
    h("p", {}, "Unless the access policy already allows access, add this to its grants:"),
    copyable(grant),
  ];
}

/**
 * @param {Service} service
 * @param {Reload} reload
 */
function actions(service, reload) {
  const { name } = service;
  const edit = async () => {
    await form(`Edit ${name}`, formFields(service), "Save", (values) =>
      request("PATCH", pathOf(name), changes(service, values)),
    );
    await reload();
  };
  const rebalance = async () => {
    const text = "Clients are spread over the healthy hosts again. Those that move lose their open connections.";
    if (!(await confirm({ title: `Rebalance ${name}?`, text, action: "Rebalance" }))) return;
    await request("POST", `${pathOf(name)}/rebalance`);
    notify(`Rebalanced ${name}.`);
    await reload();
  };
  const remove = async () => {
    const text = "Its clients lose access, and its addresses are released.";
    if (!(await confirm({ title: `Delete ${name}?`, text, action: "Delete" }))) return;
    await request("DELETE", pathOf(name));
    notify(`Deleted ${name}.`);
    location.hash = "#/services";
  };
  return h(
    "div",
    { class: "actions" },
    writeButton("Edit", edit),
    service.hosts.filter((host) => host.state === "serving").length > 1 && writeButton("Rebalance", rebalance),
    writeButton("Delete", remove, { class: "danger" }),
  );
}

/**
 * Returns the buttons that approve or reject a host.
 * @param {Service} service
 * @param {Host} host
 * @param {Reload} reload
 */
function hostActions(service, host, reload) {
  /**
   * @param {string} decision
   * @param {string} result
   */
  const decide = async (decision, result) => {
    await request("POST", `${pathOf(service.name)}/hosts/${host.nodeId}/${decision}`);
    notify(`${host.name} ${result} ${service.name}.`);
    await reload();
  };
  const approve = () => decide("approve", "was approved as a host of");
  const reject = () => decide("reject", "was rejected as a host of");
  const revoke = async () => {
    const text = "Its clients move to other hosts, if there are any. This overrides autoApprovers in the policy.";
    if (await confirm({ title: `Revoke the approval of ${host.name}?`, text, action: "Revoke" })) await reject();
  };
  const isApproved = ["auto", "manual"].includes(host.approval);
  return h(
    "div",
    { class: "actions" },
    host.approval === "none" && writeButton("Reject", reject),
    host.approval === "rejected" && writeButton("Reset", () => decide("reset", "now follows autoApprovers for")),
    isApproved
      ? writeButton("Revoke", revoke, { class: "danger" })
      : writeButton("Approve host", approve, { class: host.approval === "none" && "main" }),
  );
}

/**
 * Returns a card for each host that is waiting for approval.
 * @param {Reload} reload
 */
export async function waitingHosts(reload) {
  /** @type {ServiceList} */
  const data = await get("/services?pending=true");
  return data.services.flatMap((service) =>
    service.hosts
      .filter((host) => host.state === "needs-approval")
      .map((host) =>
        h(
          "article",
          { class: "card" },
          h("h2", {}, h("a", { href: `#/machines/${host.nodeId}` }, host.name)),
          h("p", {}, "Wants to host ", link(service), host.ports.length > 0 && ` on ${host.ports.join(", ")}`, "."),
          h("p", { class: "soft" }, "An approved host receives traffic that is sent to the service."),
          hostActions(service, host, reload),
        ),
      ),
  );
}

/**
 * Returns the fields that both forms have.
 * @param {Service} [service]
 */
function formFields(service) {
  return [
    {
      name: "ports",
      label: "Ports",
      value: service?.ports.join(", "),
      hint: "A host must serve all of these, such as 443, tcp:8000-8010 or udp:53. Leave it empty to accept any ports.",
    },
    {
      name: "tags",
      label: "Tags",
      value: service?.tags.join(", "),
      hint: "Tags select the service in grants and autoApprovers.",
    },
    { name: "displayName", label: "Display name", value: service?.displayName },
    { name: "comment", label: "Comment", value: service?.comment },
    {
      name: "ipv4",
      label: "IPv4 address",
      value: service?.addresses.find((address) => address.includes(".")),
      hint: service ? undefined : "Leave it empty to get a free address.",
    },
  ];
}

/**
 * Returns a request body with only the fields that were edited, so that concurrent changes to other fields are kept.
 * @param {Service | undefined} service
 * @param {Record<string, string>} values
 */
function changes(service, values) {
  /** @type {Record<string, string | string[]>} */
  const body = {};
  for (const { name, value: before = "" } of formFields(service)) {
    const value = values[name] ?? "";
    if (value !== before) body[name] = ["ports", "tags"].includes(name) ? value.split(/[\s,]+/).filter(Boolean) : value;
  }
  return body;
}

/** @param {string} suggestedName */
async function create(suggestedName) {
  const nameField = { name: "name", label: "Name", value: suggestedName, hint: "For example, web", required: true };
  const service = /** @type {Service | undefined} */ (
    await form("Create a service", [nameField, ...formFields()], "Create", (values) =>
      request("POST", "/services", { name: values.name, ...changes(undefined, values) }),
    )
  );
  if (!service) return;
  notify(`Created ${service.name}.`);
  location.hash = `#/services/${service.name}`;
}
