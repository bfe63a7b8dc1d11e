// Keeps the Overview and Cluster pages up to date.

import { onChange } from "../../core/api.js";
import { isReadable, onCheck } from "../../core/connection.js";
import { loadCluster } from "../../shell/tailnet.js";
import { show } from "../../ui/dom.js";

/** @typedef {import("../../types").ClusterStatus} ClusterStatus */

const INTERVAL = 5000;

/**
 * Renders the status immediately, and again whenever it may have changed. `render` receives `null` while the status is
 * unknown, so that the page never shows an outdated status.
 * @template T
 * @param {import("../../types").App} app
 * @param {() => Promise<T>} load Loads the page's other data.
 * @param {(data: [ClusterStatus, T] | null) => void} render
 * @returns {Promise<() => Promise<void>>} A function that refreshes the status.
 */
export async function followStatus(app, load, render) {
  let requested = 0;
  let drawn = 0;
  const refresh = async () => {
    requested += 1;
    const sequence = requested;
    const data = isReadable() ? await Promise.all([loadCluster(), load()]).catch(() => null) : null;
    if (sequence < drawn) return;
    drawn = sequence;
    render(data);
  };
  await refresh();
  const timer = setInterval(() => {
    if (!document.hidden && !document.querySelector("dialog")) void refresh();
  }, INTERVAL);
  app.onLeave(() => clearInterval(timer));
  app.onLeave(
    onChange((change) => {
      if (change.kinds.some((kind) => kind !== "node")) void refresh();
    }),
  );
  app.onLeave(
    onCheck((now, before) => {
      if (now.state !== before.state && !isReadable()) void refresh();
    }),
  );
  return refresh;
}

/**
 * Replaces the children of an element if they have changed, so that polling keeps the selection and the focus. Event
 * handlers are not compared, so they must not capture data that isn't displayed.
 * @param {HTMLElement} element
 * @param {...import("../../types").Children} children
 */
export function redraw(element, ...children) {
  const next = /** @type {HTMLElement} */ (element.cloneNode());
  show(next, children);
  if (next.isEqualNode(element)) return;
  const controls = () => /** @type {HTMLElement[]} */ ([...element.querySelectorAll("a, button, input")]);
  const focused = controls().find((control) => control === document.activeElement);
  show(element, [...next.childNodes]);
  if (focused)
    controls()
      .find((control) => control.isEqualNode(focused))
      ?.focus({ preventScroll: true });
}
