// Starts an upgrade of all replicas, and shows its progress.

import { request } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { breakable, relativeTime } from "../../ui/format.js";
import { card, definitions } from "../../ui/layout.js";
import { table } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { settingLink } from "./status.js";

/** @typedef {import("../../../api").V1["UpgradeStatus"]} UpgradeStatus */
/** @typedef {import("../../../api").V1["UpgradeProgress"]} Upgrade */
/** @typedef {import("./members.js").Context} Context */

const MANUAL = "guides/upgrading#upgrade-with-one-command";
const WAITS = [
  { value: "3600", label: "1 hour" },
  { value: "86400", label: "1 day" },
  { value: "300", label: "5 minutes" },
];

/**
 * Renders the upgrade that is in progress, if any.
 * @param {UpgradeStatus} status
 * @param {Context} context
 */
export function upgradeProgress({ upgrade }, { canWrite, refresh }) {
  if (!upgrade?.active) return null;
  const { phase, replicas, summary } = upgrade;
  const isRollingBack = phase === "rolling-back";
  const actions = canWrite && [
    phase === "waiting" && writeButton("Finish now", () => finish(refresh)),
    isRollingBack && writeButton("Abandon rollback", () => cancel(true, refresh)),
    !isRollingBack && phase !== "finishing" && writeButton("Roll back", () => cancel(false, refresh)),
  ];
  const rows = replicas.map(({ id, version, state, problem }) => [
    `Replica ${id}`,
    version || "Unknown",
    [state, problem && h("p", { class: "problem" }, problem)],
  ]);
  return card(
    { title: "Upgrade in progress", description: `${summary}.`, manual: MANUAL, actions },
    definitions(details(upgrade)),
    table(["Replica", "Release", "State"], rows, "No replica responds."),
  );
}

/**
 * Offers an upgrade, and shows the result of the last one. Kubernetes replaces the images of pods instead.
 * @param {UpgradeStatus} status
 * @param {Context} context
 */
export function upgradeCard({ upgrade, releaseUrl }, context) {
  if (upgrade?.active || context.status().pods) return null;
  const { canWrite, refresh } = context;
  const actions = canWrite && [
    upgrade?.failure && writeButton("Dismiss", () => dismiss(refresh)),
    writeButton("Start an upgrade", () => start(releaseUrl, refresh)),
  ];
  const description = "Installs a signed release on one replica at a time. If one fails, all go back.";
  return card(
    { title: "Upgrade", description, manual: MANUAL, actions },
    definitions([
      ["Check for releases", settingLink("upgrade.release_url", releaseUrl || "Off")],
      upgrade && ["Last upgrade", upgrade.summary],
      ...(upgrade ? details(upgrade) : []),
    ]),
  );
}

/** @param {Upgrade} upgrade */
function details({ started, failure, backup, finishes }) {
  return [
    ["Started", relativeTime(started)],
    failure ? ["Reason", h("span", { class: "problem" }, failure)] : undefined,
    backup ? ["Backup", h("span", { class: "mono" }, breakable(backup))] : undefined,
    finishes ? ["Finishes", relativeTime(finishes)] : undefined,
  ];
}

/**
 * @param {string} releaseUrl
 * @param {() => Promise<void>} refresh
 */
function start(releaseUrl, refresh) {
  const hint = "The directory with SHA256SUMS and the packages. Every replica downloads from it.";
  const description = "With fewer than three voters, changes and logins pause during each restart.";
  return form(
    "Upgrade all replicas",
    [
      { name: "url", label: "Release URL", type: "url", value: releaseUrl, required: true, hint },
      { name: "wait", label: "Allow a rollback for", options: WAITS },
      { name: "backup", label: "Save a backup first", type: "switch", checked: true },
    ],
    "Start upgrade",
    async ({ url, wait, backup }) => {
      await request("POST", "/cluster/upgrade", { url, waitSeconds: Number(wait), skipBackup: backup !== "true" });
      await refresh();
    },
    { description },
  );
}

/**
 * @param {boolean} abandon
 * @param {() => Promise<void>} refresh
 */
async function cancel(abandon, refresh) {
  const question = abandon
    ? { title: "Abandon the rollback?", text: "Replicas that run the new release keep it.", action: "Abandon" }
    : { title: "Roll back the upgrade?", text: "Upgraded replicas restart, one at a time.", action: "Roll back" };
  if (!(await confirm(question))) return;
  await request("POST", "/cluster/upgrade/cancel", { abandon });
  await refresh();
}

/** @param {() => Promise<void>} refresh */
async function dismiss(refresh) {
  await request("POST", "/cluster/upgrade/cancel", {});
  await refresh();
}

/** @param {() => Promise<void>} refresh */
async function finish(refresh) {
  const text = "Afterward, the replicas cannot go back to the previous release.";
  if (!(await confirm({ title: "Finish the upgrade?", text, action: "Finish" }))) return;
  await request("POST", "/cluster/upgrade/finish");
  notify("The upgrade is being finished.");
  await refresh();
}
