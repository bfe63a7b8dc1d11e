// Keeps a page current without interrupting its user or overloading the server.

import { onChange } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { errorText } from "../../ui/format.js";
import { callout } from "../../ui/layout.js";
import { keepFocus } from "../../ui/table.js";

/** @typedef {import("../../types").App} App */

/** The pause after a reload is at least this many times its duration, so a slow server gets fewer requests. */
const BACKOFF = 10;
const MAX_PAUSE = 30000;
const LONGEST_CLICK = 500;

/**
 * Reloads after relevant changes, at most once per interval, and not while the tab is hidden.
 * @param {App} app
 * @param {number} interval
 * @param {(change: import("../../core/api.js").ChangeEvent) => boolean} isRelevant
 * @param {() => Promise<unknown>} reload Must not throw.
 * @returns {() => void} Schedules a reload without a change.
 */
export function follow(app, interval, isRelevant, reload) {
  let isOutdated = false;
  let isPaused = false;
  const left = new AbortController();
  const run = async () => {
    if (!isOutdated || isPaused || document.hidden || left.signal.aborted) return;
    isOutdated = false;
    isPaused = true;
    const started = performance.now();
    await reload();
    setTimeout(resume, Math.max(interval, Math.min(MAX_PAUSE, (performance.now() - started) * BACKOFF)));
  };
  const resume = () => {
    isPaused = false;
    void run();
  };
  const schedule = () => {
    isOutdated = true;
    void run();
  };
  document.addEventListener("visibilitychange", run, { signal: left.signal });
  app.onLeave(onChange((change) => isRelevant(change) && schedule()));
  app.onLeave(() => left.abort());
  return schedule;
}

/**
 * Loads and renders data, and discards a response that a later request has overtaken. `load` throws if the request
 * fails, and `refresh` reports the failure in the `problem` element.
 * @template T
 * @param {App} app
 * @param {() => Promise<T>} fetchData
 * @param {(data: T) => unknown} render
 */
export function loader(app, fetchData, render) {
  const problem = h("div", { role: "alert" });
  let [started, rendered] = [0, 0];
  app.onLeave(() => (rendered = Infinity));
  const load = async () => {
    const sequence = (started += 1);
    const data = await fetchData();
    await clickFinished();
    if (sequence < rendered) return;
    rendered = sequence;
    show(problem);
    await render(data);
  };
  /** @returns {Promise<void>} */
  const refresh = () =>
    load().catch((error) => {
      const retry = button("Try again", refresh, { class: "small" });
      show(problem, callout("warn", "Could not load the latest data", h("p", {}, errorText(error)), retry));
    });
  return { problem, load, refresh };
}

/** Waits while a control is pressed, because replacing it before it is released would lose the click. */
async function clickFinished() {
  const deadline = performance.now() + LONGEST_CLICK;
  while (document.querySelector("main :active") && performance.now() < deadline) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/**
 * Creates an element that is redrawn only when its data changes, which preserves selected text and the focus.
 * @template T
 * @param {(data: T) => import("../../types").Children} render
 */
export function region(render) {
  const element = h("div");
  let drawn = "";
  /** @param {T} data */
  const update = (data) => {
    const current = JSON.stringify(data);
    if (current !== drawn) keepFocus(element, () => show(element, render(data)));
    drawn = current;
  };
  return { element, update };
}
