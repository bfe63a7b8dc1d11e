// `#/funnel` enables Funnel, and shows its readiness and the public machines.

import { get } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { h, show } from "../../ui/dom.js";
import { pageHeader } from "../../ui/layout.js";
import { pager } from "../../ui/table.js";
import { customDomains } from "./domains.js";
import { publicMachines } from "./machines.js";
import { ingresses, requirements } from "./readiness.js";
import { funnelSwitch } from "./switch.js";

const PAGE_SIZE = 50;

/** @type {import("../../types").Page} */
export default async function funnel(app) {
  let offset = 0;
  const content = h("div");
  const toggle = funnelSwitch(app.canWrite, () => reload());
  const load = () =>
    Promise.all([get("/funnel"), get(`/funnel/nodes?offset=${offset}&limit=${PAGE_SIZE}`), get("/funnel/domains")]);
  const onPage = (/** @type {number} */ next) => {
    offset = next;
    return reload();
  };
  const reload = follow(app, load, ([status, { nodes, total }, custom]) => {
    toggle.update(status, total);
    const isSetUp = status.enabled && status.checks.every(({ state }) => state === "ok");
    const pages = pager({ offset, limit: PAGE_SIZE, total, onPage });
    show(
      content,
      !isSetUp && requirements(status.checks),
      status.enabled && ingresses(status.ingresses),
      (status.enabled || total > 0) && publicMachines(nodes, pages),
      (status.enabled || custom.domains.length > 0) && customDomains(custom.domains, app.canWrite, reload),
      isSetUp && requirements(status.checks),
    );
  });
  await reload();
  const header = pageHeader({
    title: "Funnel",
    description: "Publish a machine's local service on the internet, with HTTPS and under the machine's own name.",
    manual: "guides/funnel",
  });
  return h("div", {}, header, toggle.element, content);
}
