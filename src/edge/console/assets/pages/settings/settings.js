// The Settings page. Its forms are generated from the API's description of each setting.

import { request, get, onChange } from "../../core/api.js";
import { isHosted } from "../../core/tailnet.js";
import { href, query } from "../../core/url.js";
import { button, writeButton } from "../../ui/buttons.js";
import { searchBox } from "../../ui/controls.js";
import { confirm } from "../../ui/dialog.js";
import { h, show } from "../../ui/dom.js";
import { callout, emptyState, pageHeader, tabStrip } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { cleanupPreview } from "./cleanup.js";
import { keepDrafts } from "./drafts.js";
import { sectionTitle } from "./labels.js";
import { SettingsSection } from "./section.js";
import { providerActions } from "./provider.js";
import { testEmailButton } from "./test-email.js";

/** @typedef {import("../../types").Setting} Setting */
/** @typedef {import("../../types").Settings} Settings */

/**
 * `#/settings/KEY` highlights one setting.
 * @type {import("../../types").Page}
 */
export default async function settingsPage(app) {
  const { content, actions } = await settingsView(app, "settings", app.path[0]);
  const description = [
    isHosted()
      ? "Saved changes apply to this tailnet immediately. "
      : "Saved changes apply to all replicas immediately, and override their configuration files. ",
    "Names and HTTPS are under ",
    h("a", { href: "#/network" }, "DNS and relays"),
    ".",
  ];
  return h("div", {}, pageHeader({ title: "Settings", description, manual: "guides/settings", actions }), content);
}

/**
 * Returns the forms for the settings that belong on a page.
 * @param {import("../../types").App} app
 * @param {"settings" | "network/advanced"} page
 * @param {string} target The setting to scroll to.
 */
export async function settingsView(app, page, target = "") {
  const [initial, status] = await Promise.all([get("/settings"), get("/cluster")]);
  /** @param {Setting[]} settings */
  const update = (settings) => {
    for (const setting of settings) rows.get(setting.key)?.update(setting);
  };
  const options = { replicas: status.members.map(({ id }) => id), onSaved: update };
  const all = initial.settings.filter(({ key }) => key.startsWith("dns.") !== (page === "settings"));
  const sections = [...new Set(all.map(sectionTitle))].map(
    (title) =>
      new SettingsSection(
        title,
        all.filter((setting) => sectionTitle(setting) === title),
        options,
      ),
  );
  if (app.canWrite) offerPresets(sections, all, status.server_url);
  const rows = new Map(sections.flatMap((section) => section.rows).map((row) => [row.key, row]));
  const notices = h("div");
  const importing = writeButton("Import from the file", () => importFile(render), {
    icon: "upload",
    title: "Store the values from this replica's configuration file in the cluster",
  });
  /** @param {Settings} result */
  const render = ({ settings, warnings }) => {
    // The import skips the server URL, which may differ between replicas.
    importing.hidden = !settings.some(({ key, source }) => source === "file" && key !== "server_url");
    show(
      notices,
      warnings.map((warning) => callout("warn", "", warning)),
    );
    update(settings);
  };
  render(initial);
  keepDrafts(app, page, rows);
  app.onLeave(
    onChange((change) => {
      if (change.kinds.includes("settings")) get("/settings").then(render, () => {});
    }),
  );
  rows.get(target)?.element.classList.add("target");
  if (all.some(({ key, editable }) => key === "smtp.host" && editable)) {
    rows.get("smtp.host")?.element.before(testEmailButton());
  }
  rows.get("node.cleanup.after")?.element.after(cleanupPreview((key) => rows.get(key)?.value()));
  return { content: [notices, navigation(sections, target, page)], actions: app.canWrite && !isHosted() && importing };
}

/**
 * Shows one section, or the search results from all of them. Hidden sections keep their unsaved input.
 * @param {SettingsSection[]} sections
 * @param {string} key The setting to start at, if any.
 * @param {string} page
 */
function navigation(sections, key, page) {
  const linked = sections.find(({ rows }) => rows.some((row) => row.key === key));
  let current = linked ?? sections.find(({ title }) => title === (query().get("section") ?? "Machines")) ?? sections[0];
  const empty = emptyState({
    icon: "search",
    title: "No matching settings",
    actions: page === "settings" && h("a", { href: "#/network/advanced" }, "Open the DNS settings"),
    text: isHosted()
      ? "Cluster operators manage the settings that apply to all tailnets."
      : "Listen addresses, paths, TLS, limits and Raft timeouts are in each replica's configuration file.",
    manual: "reference/configuration#per-replica-keys",
  });
  /** @param {string} text */
  const filter = (text) => {
    const words = text.toLowerCase().match(/\S+/g) ?? [];
    sections.forEach((section, n) => {
      const isCurrent = !words.length && section === current;
      section.element.hidden = !section.filter(words) || !(words.length || isCurrent);
      links[n]?.setAttribute("aria-current", String(isCurrent));
    });
    empty.hidden = sections.some(({ element }) => !element.hidden);
  };
  /** @param {string} text */
  const onSearch = (text) => {
    history.replaceState(null, "", href(page, text ? { q: text } : { section: current?.title }));
    filter(text);
  };
  const value = linked ? "" : (query().get("q") ?? key);
  const search = searchBox({ label: "Search settings", value, onSearch });
  /** @param {SettingsSection} section */
  const open = (section) => {
    current = section;
    /** @type {HTMLInputElement} */ (search.querySelector("input")).value = "";
    onSearch("");
    scrollTo(0, 0);
  };
  const links = sections.map((section) =>
    button([section.title, section.marker], () => open(section), { class: "ghost" }),
  );
  filter(value);
  return h(
    "div",
    { class: "settings" },
    h("div", { class: "settings-side" }, search, tabStrip({ "aria-label": "Sections" }, links)),
    h(
      "div",
      {},
      sections.map(({ element }) => element),
      empty,
    ),
  );
}

/** @param {(data: Settings) => void} render */
async function importFile(render) {
  const { replica, imported, warnings } = await request("POST", "/settings/import", { dryRun: true });
  if (!imported.length) {
    notify(["There is nothing to import.", ...warnings].join(" "));
    return;
  }
  const text = [
    `These values from the file of replica ${replica} will be stored in the cluster and override the files of all replicas: ${imported.join(", ")}.`,
    ...warnings,
  ].join(" ");
  if (!(await confirm({ title: "Import the settings?", text, action: "Import", danger: false }))) return;
  await request("POST", "/settings/import", {});
  render(await get("/settings"));
  notify("The settings were imported.");
}

/**
 * @param {SettingsSection[]} sections
 * @param {Setting[]} settings
 * @param {string} serverUrl A hosted tailnet does not have this setting.
 */
function offerPresets(sections, settings, serverUrl) {
  const server = settings.find(({ key }) => key === "server_url")?.value ?? serverUrl;
  const isConfigured = settings.some(
    ({ key, source }) => /^oidc\.(issuer|providers)$/.test(key) && source !== "default",
  );
  sections
    .find(({ rows }) => rows.some(({ key }) => key === "oidc.issuer"))
    ?.lead(providerActions(String(server), isConfigured));
}
