// The overview of a single server, which has no topology to draw.

import { get } from "../../core/api.js";
import { linkButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { count, number } from "../../ui/format.js";
import { section } from "../../ui/layout.js";
import { redraw } from "../cluster/follow.js";
import { machineTable } from "../machines/summary.js";

const SHOWN = 5;

export function machinesAndPeople() {
  const element = h("div");
  /** @param {import("../../types").ClusterStatus} status */
  const refresh = async ({ nodes_online: online }) => {
    const data = await Promise.all([get(`/machines?limit=${SHOWN}`), get("/user/search?limit=1")]).catch(() => null);
    if (!data) return;
    const [{ machines, total }, { total: people }] = data;
    const actions = [
      linkButton(count(people, "person", "people"), "#/users", { icon: "users" }),
      linkButton(count(total, "machine"), "#/machines", { icon: "machine" }),
    ];
    redraw(
      element,
      section(
        {
          title: "Machines and people",
          description: `${number(online)} of ${count(total, "machine")} online.`,
          actions,
        },
        machineTable(machines),
      ),
    );
  };
  return { element, refresh };
}
