// Keeps a page up to date with data that change events only partly cover, such as new logins.

import { onChange } from "./api.js";

const POLL_INTERVAL = 5000;

/**
 * Reloads data until the user leaves the page, and renders it when it differs. Returns a function that does so now.
 * @template T
 * @param {import("../types").App} app
 * @param {() => Promise<T>} load
 * @param {(data: T) => void} render
 * @param {number} [tick] The minimum time between automatic reloads. A large tailnet changes constantly.
 * @returns {() => Promise<void>}
 */
export function follow(app, load, render, tick = 1000) {
  let [latest, running, due, shown] = [0, 0, 0, ""];
  const refresh = async () => {
    const turn = (latest += 1);
    running += 1;
    due = Date.now() + POLL_INTERVAL;
    const data = await load().finally(() => (running -= 1));
    // Including the minute keeps relative times current.
    const text = JSON.stringify([data, new Date().getMinutes()]);
    if (turn !== latest || text === shown) return;
    shown = text;
    render(data);
  };
  const timer = setInterval(() => {
    if (running || Date.now() < due || document.hidden || document.querySelector("dialog")) return;
    // The connection banner reports failures.
    refresh().catch(() => {});
  }, tick);
  app.onLeave(() => clearInterval(timer));
  app.onLeave(onChange(() => (due = 0)));
  return refresh;
}
