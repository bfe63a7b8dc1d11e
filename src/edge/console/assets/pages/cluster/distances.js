// Draws the round-trip times between the replicas.

import { svg } from "../../ui/dom.js";
import { card } from "../../ui/layout.js";
import { table } from "../../ui/table.js";
import { hasQuorum } from "./status.js";

/** @typedef {import("../../types").Member} Member */

const [WIDTH, HEIGHT, RADIUS] = [420, 270, 22];
/** The round-trip time, in milliseconds, above which two replicas are probably in different regions. */
const FAR = 20;
/** With more replicas, the labels in the drawing would overlap. */
const MAX_DRAWN = 5;
const HEADING = {
  title: "Round trips",
  description: "The network latency between replicas.",
  manual: "guides/running#span-several-regions",
};

/** @param {import("../../types").ClusterStatus} status */
export function distances(status) {
  if (status.members.length > MAX_DRAWN) return card(HEADING, extremes(status.members));
  const positions = status.members.map((member, n, all) => {
    const angle = (2 * Math.PI * n) / all.length + (all.length === 2 ? -Math.PI / 2 : 0);
    return {
      member,
      x: WIDTH / 2 + 165 * Math.sin(angle),
      y: HEIGHT / 2 + (all.length === 3 ? 22 : 0) - 92 * Math.cos(angle),
    };
  });
  const links = positions.flatMap((from, n) =>
    positions.slice(n + 1).flatMap((to, gap) => {
      const ms = roundTrip(from.member, to.member);
      // Diagonals can cross at their midpoints.
      const at = gap === 0 || gap === positions.length - 2 ? 0.5 : 0.36;
      return ms === null ? [] : [{ from, to, ms, x: from.x + (to.x - from.x) * at, y: from.y + (to.y - from.y) * at }];
    }),
  );
  if (!links.length) return null;
  const label = links
    .map(({ from, to, ms }) => `Replica ${from.member.id} to replica ${to.member.id}: ${duration(ms)}`)
    .join(". ");
  return card(
    HEADING,
    svg(
      "svg",
      { class: "distances", viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: "img", "aria-label": label },
      links.map(({ from, to, ms }) =>
        svg("line", { class: ms > FAR ? "far" : null, x1: from.x, y1: from.y, x2: to.x, y2: to.y }),
      ),
      links.map(({ ms, x, y }) => svg("text", { class: "time", x, y }, duration(ms))),
      positions.map(({ member, x, y }) => {
        const role = member.term === null ? "down" : member.id === status.leader && hasQuorum(status) ? "leader" : "";
        return svg(
          "g",
          { class: role },
          svg("circle", { cx: x, cy: y, r: RADIUS }),
          svg("text", { class: "id", x, y }, member.id),
          role && svg("text", { x, y: y + (y < HEIGHT / 2 ? -1 : 1) * (RADIUS + 11) }, role),
        );
      }),
    ),
  );
}

/**
 * Lists the nearest and the farthest peer of each replica.
 * @param {Member[]} members
 */
function extremes(members) {
  const rows = members.map((from) => {
    const trips = members.flatMap((to) => {
      const ms = to === from ? null : roundTrip(from, to);
      return ms === null ? [] : [{ ms, text: `${duration(ms)} to replica ${to.id}` }];
    });
    trips.sort((first, second) => first.ms - second.ms);
    return [from.id, trips.at(0)?.text ?? "–", trips.at(-1)?.text ?? "–"];
  });
  return table(["Replica", "Nearest", "Farthest"], rows, "");
}

/**
 * Returns the mean of the measurements in both directions, in milliseconds. A replica that is down has no measurements.
 * @param {Member} first
 * @param {Member} second
 */
export function roundTrip(first, second) {
  const trips = [
    first.round_trips?.find(({ to }) => to === second.id),
    second.round_trips?.find(({ to }) => to === first.id),
  ].filter((trip) => trip !== undefined);
  if (!trips.length || first.term === null || second.term === null) return null;
  return trips.reduce((sum, trip) => sum + trip.microseconds, 0) / trips.length / 1000;
}

/** @param {number} ms */
export function duration(ms) {
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`;
  return `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
}
