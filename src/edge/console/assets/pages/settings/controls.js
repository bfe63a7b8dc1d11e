// The control for each type of setting. The server validates all values, so malformed text is sent unchanged.

import { labeled, optionElements, switchControl } from "../../ui/controls.js";
import { h, show } from "../../ui/dom.js";
import { largestUnit, parseDuration, UNITS } from "./duration.js";
import { wording } from "./labels.js";

/** @typedef {import("../../types").Setting} Setting */
/** @typedef {Record<string, unknown>} Props */
/**
 * @typedef {object} Control
 * @property {HTMLElement} element
 * @property {() => unknown} read Returns the value for the API, where `null` unsets the setting.
 * @property {(setting: Setting) => void} write
 */

const AUTOMATIC = { value: "", label: "Automatic" };

/**
 * @param {Setting} setting
 * @param {Props} props
 * @param {number[]} replicas
 * @returns {Control}
 */
export function controlFor(setting, props, replicas) {
  if (setting.key === "cluster.preferred_leader")
    return choice(props, [AUTOMATIC, ...replicas.map((id) => ({ value: String(id), label: `Replica ${id}` }))]);
  switch (setting.type) {
    case "boolean":
      if (["true", "false"].includes(setting.default)) return toggle(props);
      return choice(props, [AUTOMATIC, { value: "true", label: "On" }, { value: "false", label: "Off" }]);
    case "choice": {
      const choices = setting.choices ?? [];
      const isDerived = setting.default !== "" && !choices.includes(setting.default);
      return choice(props, [...(isDerived ? [AUTOMATIC] : []), ...choices.map(labeled)]);
    }
    case "duration":
      return duration(setting, props);
    case "list":
    case "yaml":
      return multiline(setting, props);
    default:
      return singleLine(setting, props);
  }
}

/**
 * @param {Props} props
 * @returns {Control}
 */
function toggle(props) {
  const element = switchControl(props);
  return {
    element,
    read: () => element.checked,
    write(setting) {
      element.checked = String(setting.value ?? setting.default) === "true";
    },
  };
}

/**
 * @param {Props} props
 * @param {{ value: string, label: string }[]} options
 * @returns {Control}
 */
function choice(props, options) {
  const element = h("select", props);
  return {
    element,
    read: () => element.value || null,
    write(setting) {
      const current = String(setting.value ?? "");
      // The preferred leader may have been removed.
      const isListed = options.some(({ value }) => value === current);
      show(element, optionElements(isListed ? options : [...options, current], current));
    },
  };
}

/**
 * @param {Setting} definition
 * @param {Props} props
 * @returns {Control}
 */
function duration(definition, props) {
  const input = h("input", { ...props, inputmode: "decimal", placeholder: "Default" });
  const units = UNITS.map(({ symbol, name }) => h("option", { value: symbol }, `${name}s`));
  const select = h("select", { "aria-label": `${wording(definition).label}: unit`, disabled: props.disabled }, units);
  return {
    element: h("div", { class: "setting-duration" }, input, select),
    read() {
      const text = input.value.trim();
      if (!/^\d*\.?\d+$/.test(text)) return text || null;
      // The server accepts a fraction of an hour, but not of a day.
      return select.value === "d" && text.includes(".")
        ? `${Number((Number(text) * 24).toFixed(6))}h`
        : text + select.value;
    },
    write({ value }) {
      const text = String(value ?? "");
      const { amount, unit } = largestUnit(parseDuration(text || "1h"));
      input.value = text && !Number.isNaN(amount) ? String(amount) : text;
      // Zero fits any unit, so offer the one that suits the setting.
      const usual = parseDuration(definition.default.split(" ")[0] ?? "");
      select.value = (amount === 0 ? largestUnit(usual).unit : unit).symbol;
    },
  };
}

/**
 * @param {Setting} definition
 * @param {Props} props
 * @returns {Control}
 */
function multiline(definition, props) {
  const isList = definition.type === "list";
  const { example } = definition;
  const element = h("textarea", { ...props, class: "mono" });
  const resize = () => {
    element.rows = Math.min(12, Math.max(2, (element.value || element.placeholder).split("\n").length));
  };
  element.addEventListener("input", resize);
  return {
    element,
    read() {
      if (!isList) return element.value.trim() ? element.value : null;
      return element.value
        .split("\n")
        .map((line) => line.trim())
        .filter(Boolean);
    },
    write({ value }) {
      if (isList && Array.isArray(value)) element.value = value.join("\n");
      else element.value = value && typeof value === "object" ? JSON.stringify(value, null, 2) : String(value ?? "");
      element.placeholder = example ? `# Example\n${example}` : isList ? "One per line" : "YAML or JSON";
      resize();
    },
  };
}

/**
 * @param {Setting} definition
 * @param {Props} props
 * @returns {Control}
 */
function singleLine({ type, secret }, props) {
  const element = h(
    "input",
    secret
      ? { ...props, type: "password", autocomplete: "new-password" }
      : { ...props, inputmode: type === "number" && "numeric" },
  );
  return {
    element,
    read: () => element.value.trim() || (type === "number" ? null : ""),
    write({ value, display }) {
      element.value = String(value ?? "");
      element.placeholder = secret && display ? "Hidden. Type to replace it." : "Not set";
    },
  };
}
