// The controls that several kinds of keys use.

import { onResync } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { relativeTime } from "../../ui/format.js";
import { notify } from "../../ui/toast.js";
import { consequences } from "../trash/undo.js";

/** @typedef {import("../../ui/types").Field} Field */
/** @typedef {() => Promise<void>} Reload */

const DAY = 86400000;

/**
 * Renders a tab, and renders it again on request or after an interruption.
 * @param {import("../../types").App} app
 * @param {(reload: Reload) => Promise<Node>} render
 */
export async function reloadable(app, render) {
  const container = h("div");
  /** @type {Reload} */
  const reload = async () => {
    show(container, await render(reload));
  };
  await reload();
  app.onLeave(onResync(reload));
  return container;
}

/** @type {(label: string, action: () => unknown) => HTMLElement} */
export const createButton = (label, action) => writeButton(label, action, { class: "main", icon: "plus" });

/**
 * Returns a menu item that asks for confirmation before it invalidates a credential.
 * @param {{ verb: "Delete" | "Expire" | "Revoke" | "Rotate", name: string, text: string, target?: string }} question
 * @param {() => Promise<unknown>} send
 * @param {Reload} reload
 */
export function confirmedItem({ verb, name, text, target }, send, reload) {
  const action = async () => {
    const impact = target && (await consequences([target]));
    if (!(await confirm({ title: `${verb} ${name}?`, text: impact ? [text, impact] : text, action: verb }))) return;
    await send();
    notify(`${verb}d ${name}.`);
    await reload();
  };
  const icons = /** @type {const} */ ({ Delete: "trash", Expire: "clock", Revoke: "x-circle", Rotate: "refresh" });
  return { label: verb, icon: icons[verb], danger: verb !== "Expire", writes: true, action };
}

/** @param {string | null} time */
export const timeOrNever = (time) => (time ? relativeTime(time) : h("span", { class: "soft" }, "Never"));

/** @param {string} text */
export const identifier = (text) => h("span", { class: "mono" }, text);

/** @type {(value?: string) => Field} */
export const descriptionField = (value) => ({
  name: "description",
  label: "Description",
  value,
  maxlength: 50,
  placeholder: "Optional",
});

/** @type {(days: number, max?: number) => Field} */
export const lifetimeField = (days, max = 36500) => ({
  name: "days",
  label: "Expires in (days)",
  type: "number",
  value: String(days),
  min: 1,
  max,
  required: true,
});

/** @param {string | undefined} days */
export const inDays = (days) => new Date(Date.now() + Number(days) * DAY).toISOString();

/** @param {string | undefined} text */
export const splitList = (text) => (text ?? "").split(/[\s,]+/).filter(Boolean);
