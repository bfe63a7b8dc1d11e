// The page of one machine.

import { ApiError, get } from "../../core/api.js";
import { href } from "../../core/url.js";
import { badges, onlineBadge, statusDot } from "../../ui/badges.js";
import { linkButton, writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { emptyState, pageHeader } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { peerConfig } from "../add/wireguard.js";
import { connectivitySection } from "../connectivity/section.js";
import { addRule } from "../policy/rule-form.js";
import { approve, handler, menuItems } from "./actions.js";
import { postureAttributes } from "./attributes.js";
import { healthSection } from "./client.js";
import { details } from "./details.js";
import { rename } from "./edit.js";
import { wake } from "./wake.js";
import { machineBadges } from "./labels.js";
import { follow, loader, region } from "./live.js";
import { peerSection } from "./peers.js";
import { routeSection } from "./routes.js";
import { lastList } from "./view.js";

/** @typedef {import("./types").Machine} Machine */
/** @typedef {import("./types").Context} Context */
/**
 * @typedef {object} Data
 * @property {Machine} machine
 * @property {import("../../types").Connection} connection
 * @property {import("../../types").PostureAttribute[]} [attributes] Members cannot read these.
 * @property {import("../../types").Children} wireguard
 */

const RELOAD_INTERVAL = 2000;

/** @type {import("../../types").Page} */
export default async function machinePage(app) {
  const id = app.path[0] ?? "";
  if (!/^\d+$/.test(id)) return notFound(id);
  const container = h("div", { class: "machine" });
  /** @type {Context} */
  const context = { app, refresh: () => data.refresh() };
  const content = sections(context, id);
  const data = loader(
    app,
    () => fetchMachine(app, id),
    (found) => (found ? content.update(found) : show(container, notFound(id))),
  );
  show(container, data.problem, content.elements);
  /** @param {import("../../core/api.js").ChangeEvent} change */
  const isRelevant = ({ kinds, nodes }) =>
    kinds.some((kind) => ["user", "settings", "policy"].includes(kind)) ||
    (kinds.includes("node") && (nodes?.includes(id) ?? true));
  follow(app, RELOAD_INTERVAL, isRelevant, data.refresh);
  await data.load();
  return container;
}

/**
 * Returns null if the machine does not exist.
 * @param {import("../../types").App} app
 * @param {string} id
 * @returns {Promise<Data | null>}
 */
async function fetchMachine(app, id) {
  try {
    const [{ machine }, connection, posture] = await Promise.all([
      get(`/node/${id}/details`),
      get(`/node/${id}/connection`),
      app.isMember ? null : get(`/node/${id}/attributes`),
    ]);
    const wireguard = machine.wireguard && !app.isMember && (await peerConfig(id));
    return { machine, connection, attributes: posture?.attributes, wireguard };
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  }
}

/**
 * Creates the parts of the page once, so that a live update keeps the user's input and position in them.
 * @param {Context} context
 * @param {string} id
 */
function sections(context, id) {
  /** @type {Machine | undefined} */
  let current;
  const name = () => current?.givenName ?? "";
  const top = region((/** @type {Machine} */ machine) => header(context, machine));
  const cards = region(details);
  const routes = routeSection(context);
  const health = healthSection(id);
  const connectivity = connectivitySection(id);
  const wireguard = h("div");
  const posture = region(
    (/** @type {Data} */ { machine, attributes }) => attributes && postureAttributes(context, machine, attributes),
  );
  const peers = context.app.isMember ? null : peerSection(context.app, id, name);
  /** @param {Data} data */
  const update = async (data) => {
    const hasChanged = JSON.stringify(current) !== JSON.stringify(data.machine);
    current = data.machine;
    top.update(current);
    cards.update(data);
    routes.update(current);
    posture.update(data);
    show(wireguard, data.wireguard);
    health.element.hidden = !current.online;
    if (hasChanged && current.online) void health.load();
    connectivity.element.hidden = Boolean(current.wireguard);
    if (hasChanged) void connectivity.load();
    if (hasChanged) await peers?.refresh();
  };
  return {
    elements: [
      top.element,
      cards.element,
      wireguard,
      routes.element,
      health.element,
      connectivity.element,
      peers?.element,
      posture.element,
    ],
    update,
  };
}

/**
 * @param {Context} context
 * @param {Machine} machine
 */
function header(context, machine) {
  const { canWrite, canChangeNetwork, isMember } = context.app;
  const status = machine.online ? onlineBadge() : !machine.wireguard && statusDot("", "offline");
  return pageHeader({
    title: machine.givenName,
    back: { label: "Machines", href: lastList.href },
    badges: [status, badges(machineBadges(machine))],
    actions: [
      canChangeNetwork &&
        !machine.funnelIngress &&
        writeButton(
          "Give someone access",
          () =>
            addRule({
              title: `Give access to ${machine.givenName}`,
              dst: [`machine:${machine.givenName}`],
              sshDst: machine.tags,
            }),
          { icon: "shield" },
        ),
      (canWrite || isMember) &&
        !machine.online &&
        !machine.wireguard &&
        !machine.funnelIngress &&
        writeButton("Wake", handler(context, machine, wake), { icon: "sun" }),
      linkButton("Diagnose", href("diagnose", { from: machine.givenName }), { icon: "activity" }),
      !isMember && linkButton("History", href("audit", { resource: `node:${machine.id}` }), { icon: "log" }),
      (canWrite || isMember) && writeButton("Rename", handler(context, machine, rename), { icon: "edit" }),
      menu(`Actions for ${machine.givenName}`, menuItems(context, machine, []), { text: "Actions" }),
      canWrite &&
        machine.awaitsApproval &&
        writeButton("Approve", handler(context, machine, approve), { icon: "check", class: "main" }),
    ],
  });
}

/** @param {string} id */
function notFound(id) {
  const actions = linkButton("All machines", "#/machines");
  return h(
    "div",
    {},
    pageHeader({ title: "Machine not found" }),
    emptyState({ icon: "machine", title: `No machine has the ID ${id}`, text: "It may have been deleted.", actions }),
  );
}
