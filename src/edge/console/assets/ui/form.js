// Forms that are built from a list of fields.

import { markAsWrite, whileBusy } from "./buttons.js";
import { labeled, optionElements, switchControl } from "./controls.js";
import { dialog } from "./dialog.js";
import { h, uniqueId } from "./dom.js";
import { errorText } from "./format.js";
import { help } from "./layout.js";
import { tagPicker } from "./tags.js";
import { visible } from "./text.js";
import { notify } from "./toast.js";

/** The user declined a later step. This has no message, so the form stays open without an error. */
export class Canceled extends Error {}

/** @typedef {import("../types").Children} Children */
/** @typedef {import("./types").Field} Field */
/** @typedef {(Field | false | null | undefined)[]} Fields */
/** @typedef {{ element: HTMLElement, read: () => string }} Control */

/**
 * Shows a form in a dialog, and returns the result of `submit`. If that fails, the form shows the error and keeps the
 * input.
 * @param {string} title
 * @param {Fields} fields
 * @param {string} action
 * @param {(values: Record<string, string>) => unknown} submit
 * @param {{ description?: Children, danger?: boolean, wide?: boolean, needsEdit?: boolean }} [options]
 */
export function form(title, fields, action, submit, { description, danger, wide, needsEdit } = {}) {
  const group = fieldGroup(fields);
  const initial = JSON.stringify(group.values());
  const problem = h("p", { class: "problem", role: "alert" });
  const send = markAsWrite(h("button", { type: "submit", class: danger ? "main danger" : "main" }, action));
  // Otherwise a link in the description would get the focus.
  group.element
    .querySelector("input:enabled:not([type=radio]), input:enabled:checked, select:enabled, textarea:enabled")
    ?.setAttribute("autofocus", "");
  /** @param {(result?: unknown) => void} close */
  const content = (close) => {
    const cancel = h("button", { type: "button", onclick: () => close() }, "Cancel");
    const element = h(
      "form",
      {},
      help(description),
      group.element,
      problem,
      h("div", { class: "actions" }, cancel, send),
    );
    element.addEventListener("submit", (event) => {
      event.preventDefault();
      problem.textContent = "";
      if (needsEdit && JSON.stringify(group.values()) === initial) {
        close();
        notify("Nothing was changed.");
        return;
      }
      whileBusy(send, async () => {
        const values = group.values();
        for (const spec of fields) if (spec && values[spec.name]) await spec.prepare?.(values[spec.name] ?? "");
        close(await submit(values));
      }).catch((error) => {
        problem.textContent = errorText(error);
        problem.scrollIntoView({ block: "nearest" });
      });
    });
    return element;
  };
  return dialog(title, content, { wide });
}

/**
 * Like `form`, for fields that show stored values. Without an edit, it closes as if it had been canceled: fields round
 * and reformat what they show, and saving a default or derived value would pin it.
 * @type {typeof form}
 */
export const editForm = (title, fields, action, submit, options) =>
  form(title, fields, action, submit, { ...options, needsEdit: true });

/**
 * Renders fields, and shows only those that apply to the current values.
 * @param {Fields} fields
 */
export function fieldGroup(fields) {
  const rows = fields.flatMap((spec) => {
    if (!spec) return [];
    const { element, read } = createControl(spec);
    return [
      {
        spec,
        read,
        box: h("fieldset", { role: "none" }, spec.heading && h("h3", {}, spec.heading), field(spec, element)),
      },
    ];
  });
  const values = () =>
    Object.fromEntries(rows.filter(({ box }) => !box.disabled).map(({ spec, read }) => [spec.name, read()]));
  const update = () => {
    for (const { spec, box } of rows) {
      // Browsers skip a disabled fieldset when they validate a form.
      if (spec.when) box.hidden = box.disabled = !spec.when(values());
    }
  };
  update();
  const element = h(
    "div",
    { class: "fields", oninput: update, onchange: update },
    rows.map(({ box }) => box),
  );
  return { element, values };
}

/**
 * Adds a label and a line of help to a control.
 * @param {{ label: Children, hint?: Children, manual?: string }} options
 * @param {HTMLElement} control
 */
export function field({ label, hint, manual }, control) {
  const isGroup = control.matches("[role$=group]");
  const input = (!isGroup && control.querySelector("input, select, textarea")) || control;
  input.id ||= uniqueId();
  const note = help(hint, manual);
  if (note) {
    note.id = uniqueId();
    input.setAttribute("aria-describedby", note.id);
  }
  const caption = h("label", { for: !isGroup && input.id }, label);
  if (!control.matches("[type=checkbox]")) return h("div", { class: "field" }, caption, control, note);
  return h("div", { class: "field inline" }, control, h("div", {}, caption, note));
}

/**
 * @param {Field} spec
 * @returns {Control}
 */
function createControl(spec) {
  const {
    name,
    type = "text",
    value,
    checked,
    options,
    required,
    placeholder,
    min,
    max,
    maxlength,
    autocomplete = "off",
  } = spec;
  const props = { id: `field-${name}`, name, required };
  if (type === "segmented") return radioGroup(props.id, spec);
  if (type === "tags") {
    const tags = (options ?? []).map((option) => labeled(option).value);
    const picker = tagPicker({
      ...props,
      options: tags,
      value: spec.items ?? value?.match(/[^\s,]+/g) ?? [],
      allowNew: spec.allowNew,
      vocabulary: spec.vocabulary,
    });
    return { element: picker.element, read: () => picker.value().join(spec.items ? "\n" : ",") };
  }
  if (type === "switch" || type === "checkbox") {
    const box = type === "switch" ? switchControl({ ...props, checked }) : h("input", { ...props, type, checked });
    return { element: box, read: () => String(box.checked) };
  }
  if (options) {
    const list = h("select", props, optionElements(options, value ?? undefined));
    return { element: list, read: () => list.value };
  }
  const text = { ...props, value, placeholder, maxlength, autocomplete, spellcheck: "false" };
  const element = type === "textarea" ? h("textarea", { ...text, rows: 4 }) : h("input", { ...text, type, min, max });
  // Otherwise typing would insert text before the initial value.
  if (type === "text") element.selectionStart = element.value.length;
  // The browser would refuse an address with an invisible character, and not show why.
  if (type === "email") element.addEventListener("change", () => (element.value = visible(element.value)));
  return { element, read: () => (autocomplete.endsWith("password") ? element.value : element.value.trim()) };
}

/**
 * @param {string} id
 * @param {Field} spec
 * @returns {Control}
 */
function radioGroup(id, { name, label, options = [], value }) {
  const choices = options.map(labeled);
  const initial = choices.find((choice) => choice.value === value) ?? choices[0];
  const labels = choices.map((choice) =>
    h("label", {}, h("input", { type: "radio", name, value: choice.value, checked: choice === initial }), choice.label),
  );
  const element = h("div", { id, class: "segmented", role: "radiogroup", "aria-label": label }, labels);
  return { element, read: () => element.querySelector(":checked")?.getAttribute("value") ?? "" };
}
