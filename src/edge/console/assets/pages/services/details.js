// The page of one service.

import { badges, tagBadge } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { copyValue, copyable } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { dateTime } from "../../ui/format.js";
import { callout, card, definitions, emptyState, pageHeader } from "../../ui/layout.js";
import { editService, serviceMenu } from "./actions.js";
import { hosts } from "./hosts.js";
import { ports, serviceStatus } from "./labels.js";

/** @typedef {import("./types").Service} Service */

/** The annotation in which the Kubernetes operator records that it owns a service. */
const OPERATOR_ANNOTATION = "tailscale.com/owner-references";

/**
 * @param {string} name
 * @param {Service | null} service
 * @param {boolean} canWrite
 * @param {import("./types").Reload} reload
 */
export function serviceDetails(name, service, canWrite, reload) {
  const back = { label: "All services", href: "#/services" };
  if (!service)
    return [pageHeader({ title: name, back }), emptyState({ icon: "service", title: "This service does not exist" })];
  const actions = [
    canWrite && writeButton("Edit", () => editService(service).then(reload), { icon: "edit" }),
    serviceMenu(service, canWrite, reload),
  ];
  return [
    pageHeader({ title: service.name, description: service.comment, badges: serviceStatus(service), back, actions }),
    OPERATOR_ANNOTATION in service.annotations &&
      callout("info", "", "The Kubernetes operator manages this service, and overwrites edits."),
    card(
      {},
      definitions([
        service.displayName !== "" && ["Display name", service.displayName],
        service.dnsName !== "" && ["MagicDNS name", copyValue(service.dnsName)],
        ["Addresses", service.addresses.map((address) => h("div", {}, copyValue(address)))],
        ["Ports", ports(service)],
        service.tags.length > 0 && ["Tags", badges(service.tags.map((tag) => tagBadge(tag)))],
        ["Created", dateTime(service.createdAt)],
      ]),
    ),
    hosts(service, canWrite, reload),
    instructions(service),
  ];
}

/** @param {Service} service */
function instructions({ setup }) {
  const description = "On each host, which must be a tagged machine, run this with the address of your application.";
  return card(
    { title: "Add a host", description, manual: "guides/services#create-a-service" },
    setup.serveCommands.map((command) => copyable(command)),
    h(
      "p",
      { class: "soft" },
      "Unless the ",
      h("a", { href: "#/policy" }, "access policy"),
      " already allows access, add this to its grants.",
    ),
    copyable(setup.grant),
  );
}
