// Keeps a page up to date with data that change events only partly cover, such as new logins.

import { onChange } from "./api.js";

const POLL_INTERVAL = 5000;

/** The characters per second that a page reloads while only machines change, which they do constantly. */
const BACKGROUND_RATE = 8000;
const MAX_PAUSE = 30000;

/**
 * Reloads data until the user leaves the page, and renders it when it differs. Returns a function that does so now.
 * The larger the data, the less often polls and changes to machines reload it. Other changes don't wait.
 * @template T
 * @param {import("../types").App} app
 * @param {() => Promise<T>} load
 * @param {(data: T) => void} render
 * @param {number} [tick] The minimum time between automatic reloads. A large tailnet changes constantly.
 * @returns {() => Promise<void>}
 */
export function follow(app, load, render, tick = 1000) {
  let [latest, running, due, pausedUntil, shown] = [0, 0, 0, 0, ""];
  let isUrgent = false;
  const refresh = async () => {
    const turn = (latest += 1);
    running += 1;
    isUrgent = false;
    due = Date.now() + POLL_INTERVAL;
    const data = await load().finally(() => (running -= 1));
    // Including the minute keeps relative times current.
    const text = JSON.stringify([data, new Date().getMinutes()]);
    pausedUntil = Date.now() + Math.min(MAX_PAUSE, (1000 * text.length) / BACKGROUND_RATE);
    if (turn !== latest || text === shown) return;
    shown = text;
    render(data);
  };
  const timer = setInterval(() => {
    const isDue = isUrgent || Date.now() >= Math.max(due, pausedUntil);
    if (running || !isDue || document.hidden || document.querySelector("dialog")) return;
    // The connection banner reports failures.
    refresh().catch(() => {});
  }, tick);
  app.onLeave(() => clearInterval(timer));
  app.onLeave(
    onChange(({ kinds }) => {
      due = 0;
      isUrgent ||= kinds.some((kind) => kind !== "node");
    }),
  );
  return refresh;
}
