// The row for one setting: its label, help, control and source.

import { isHosted } from "../../core/tailnet.js";
import { badge } from "../../ui/badges.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { breakable } from "../../ui/format.js";
import { manualLink } from "../../ui/layout.js";
import { controlFor } from "./controls.js";
import { sectionTitle, wording } from "./labels.js";
import { BACKUP_KEY } from "./save.js";

/** @typedef {import("../../types").Setting} Setting */

const SOURCES = {
  cluster: "Set in the cluster",
  file: "From the configuration file",
  environment: "From the environment",
};

/**
 * Creates a row whose unsaved input survives updates.
 * @param {Setting} definition
 * @param {{ replicas: number[], unset: () => Promise<void>, generate: () => Promise<void> }} options
 */
export function settingRow(definition, { replicas, unset, generate }) {
  const { key, editable, description } = definition;
  const { label, help, manual } = wording(definition);
  const id = `setting-${key}`;
  const props = {
    id,
    "aria-describedby": `about-${key}`,
    disabled: !editable,
    autocomplete: "off",
    spellcheck: "false",
  };
  const control = controlFor(definition, props, replicas);
  const origin = h("div", { class: "setting-origin" });
  const about = h("p", { id: `about-${key}`, class: "help" }, help, " ", manualLink(manual));
  const element = h(
    "div",
    { class: "setting", "data-key": key },
    h("label", { for: id }, label),
    about,
    h("div", { class: "setting-control" }, control.element),
    origin,
  );
  const searchText = [label, key, help, description, sectionTitle(definition)].join(" ").toLowerCase();
  let setting = definition;
  let stored = "";
  /** The value that the input started from. */
  let shown = definition.value;
  const isEdited = () => JSON.stringify(control.read()) !== stored;
  const discard = () => {
    control.write(setting);
    shown = setting.value;
    stored = JSON.stringify(control.read());
  };
  const reset = async () => {
    const text = isHosted()
      ? "The setting will revert to the default."
      : "The setting will revert to its value in the configuration file, or to the default.";
    if (await confirm({ title: `Reset “${label}”?`, text, action: "Reset" })) await unset();
  };
  /** @param {Setting} latest */
  const update = (latest) => {
    setting = latest;
    if (!isEdited()) discard();
    show(
      origin,
      provenance(setting),
      editable &&
        setting.source === "cluster" &&
        writeButton("Reset", reset, { class: "ghost small", "aria-label": `Reset ${label}` }),
      editable && key === BACKUP_KEY && writeButton("Generate a key", generate, { class: "ghost small" }),
    );
  };
  discard();
  return {
    key,
    label,
    element,
    searchText,
    isEdited,
    discard,
    update,
    value: control.read,
    shown: () => shown,
    /** @param {import("./drafts.js").Draft} draft */
    restore(draft) {
      control.write({ ...setting, value: /** @type {Setting["value"]} */ (draft.value) });
      if (isEdited()) shown = draft.shown;
      element.dispatchEvent(new Event("input", { bubbles: true }));
    },
    hasValue: () => Boolean(setting.value),
  };
}

/** @param {Setting} setting */
function provenance({ key, source, value, display, overridden, default: fallback }) {
  const showsDefault = fallback && fallback !== display && !["true", "false"].includes(fallback);
  return [
    h("span", { class: "mono" }, breakable(key)),
    source !== "default" && badge(SOURCES[source], source === "cluster" ? "" : "warn"),
    // The value is in a separate file, which `display` names.
    source === "file" && value === null && h("span", {}, display),
    overridden !== null && h("span", {}, `Overrides the file's value: ${overridden}`),
    showsDefault && h("span", {}, `Default: ${fallback}`),
  ];
}
