// The console's wording for a setting, which the API takes from the setting's declaration.

/**
 * Returns the wording for a setting. During an upgrade, an older replica lists settings without it.
 * @param {import("../../types").Setting} setting
 */
export function wording({ key, description, label = key, help = description, manual = "guides/settings" }) {
  return { label, help, manual };
}

/** @param {import("../../types").Setting} setting */
export const sectionTitle = ({ section, sectionLabel }) => sectionLabel ?? section;
