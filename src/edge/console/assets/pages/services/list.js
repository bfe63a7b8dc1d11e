// The list of services.

import { badges } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { copyValue } from "../../ui/copy.js";
import { h } from "../../ui/dom.js";
import { emptyState, pageHeader, section } from "../../ui/layout.js";
import { cell, table } from "../../ui/table.js";
import { createService, serviceMenu } from "./actions.js";
import { hostProblems, ports, serviceStatus } from "./labels.js";

/** @typedef {import("./types").ServiceList} ServiceList */

/**
 * @param {ServiceList} data
 * @param {boolean} canWrite
 * @param {import("./types").Reload} reload
 */
export function serviceList(data, canWrite, reload) {
  const rows = data.services.map((service) => [
    cell(
      h("a", { href: `#/services/${service.name}` }, service.name),
      service.comment && h("span", { class: "wrap" }, service.comment),
    ),
    cell(service.dnsName && copyValue(service.dnsName), service.addresses[0]),
    ports(service),
    badges(serviceStatus(service), hostProblems(service)),
    serviceMenu(service, canWrite, reload),
  ]);
  const empty = emptyState({
    icon: "service",
    title: "No services yet",
    text: "Create a service, and then advertise it from one or more tagged machines.",
    manual: "guides/services#create-a-service",
  });
  return [
    pageHeader({
      title: "Services",
      description: "A service has its own name and addresses, and stays reachable when a host fails.",
      manual: "guides/services",
      actions: canWrite && writeButton("Create a service", () => createService(""), { class: "main", icon: "plus" }),
    }),
    table(["Service", "Address", "Ports", "Hosts", ""], rows, empty),
    data.undefined.length > 0 && advertised(data.undefined, canWrite),
  ];
}

/**
 * @param {ServiceList["undefined"]} services
 * @param {boolean} canWrite
 */
function advertised(services, canWrite) {
  const rows = services.map(({ name, nodes }) => [
    cell(name),
    nodes.join(", "),
    canWrite && writeButton(`Create ${name}`, () => createService(name), { class: "small" }),
  ]);
  return section(
    {
      title: "Advertised but not created",
      description: "Machines offer these services, but clients cannot reach them until you create them.",
    },
    table(["Name", "Advertised by", ""], rows, ""),
  );
}
