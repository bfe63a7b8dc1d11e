// Loads the parts of the console that are built with npm (`src/edge/console/bundle`).

/**
 * Returns the policy editor's module, or null if the server was built without it or does not respond.
 * @returns {Promise<typeof import("../../bundle/editor/index.js") | null>}
 */
export function loadEditor() {
  return import(new URL("../vendor/editor.js", import.meta.url).href).catch(() => null);
}
