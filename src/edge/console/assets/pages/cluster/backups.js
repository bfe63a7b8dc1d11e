// The switch for scheduled backups, their status, and manual backups.

import { download, request } from "../../core/api.js";
import { badge } from "../../ui/badges.js";
import { linkButton, markAsWrite, whileBusy, writeButton } from "../../ui/buttons.js";
import { switchControl } from "../../ui/controls.js";
import { saveFile } from "../../ui/csv.js";
import { confirm } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { breakable, count, errorText, relativeTime, size } from "../../ui/format.js";
import { card, definitions } from "../../ui/layout.js";
import { notify } from "../../ui/toast.js";
import { largestUnit } from "../settings/duration.js";
import { BACKUPS_ENABLED, saveSettings, saveWithFirstKey } from "../settings/save.js";
import { settingLink } from "./status.js";

/** @typedef {import("../../types").App} App */
/** @typedef {import("../../types").ClusterStatus} ClusterStatus */
/** @typedef {NonNullable<ClusterStatus["backup"]>} Schedule */

/**
 * @param {App} app
 * @param {ClusterStatus} status
 * @param {() => Promise<void>} refresh
 */
export function backupCard(app, status, refresh) {
  const actions = [
    linkButton("Backup settings", `#/settings/${BACKUPS_ENABLED}`),
    app.canWrite && status.backup && writeButton("Back up now", () => backUpNow(refresh)),
    app.canWrite && writeButton("Download a backup", downloadBackup, { icon: "download" }),
  ];
  return card(
    {
      title: "Backups",
      description: "A backup is an encrypted copy of all data, including the server's private keys.",
      manual: "guides/backups",
      actions,
    },
    definitions(backupDetails(app, status, refresh)),
  );
}

/**
 * Returns the terms and definitions for scheduled backups.
 * @param {App} app
 * @param {ClusterStatus} status
 * @param {() => Promise<void>} refresh
 */
export function backupDetails(app, status, refresh) {
  const { archive, backup, members } = status;
  // A replica that is down cannot report the backups on its disk.
  const none = members.some(({ term }) => term === null) ? "None on the reachable replicas" : "None yet";
  return [
    ["Scheduled backups", backupSwitch(app, status, refresh)],
    backup && ["Last backup", [lastBackup(backup) ?? h("span", { class: "remark" }, none), backupFailures(backup)]],
    backup?.last && ["Location", backupLocation(backup.last, backup)],
    backup?.uses_cluster_secret && ["Backup key", app.canWrite ? saveKeyButton(refresh) : "Not saved yet"],
    archive && ["Recoverable until", relativeTime(archive.recoverable_time)],
    archive && ["Restore verified", archive.verified_time ? relativeTime(archive.verified_time) : "Not yet"],
  ];
}

/**
 * Renders a switch that moves only when the cluster reports the change.
 * @param {App} app
 * @param {ClusterStatus} status
 * @param {() => Promise<void>} refresh
 */
function backupSwitch(app, { backup }, refresh) {
  const control = switchControl({
    "aria-label": "Scheduled backups",
    checked: Boolean(backup),
    disabled: !app.canWrite,
  });
  control.addEventListener("click", (event) => {
    event.preventDefault();
    whileBusy(control, () => setScheduled(!backup, refresh)).catch((error) => notify(errorText(error), true));
  });
  return h(
    "label",
    { class: "cluster-switch" },
    app.canWrite ? markAsWrite(control) : control,
    backup ? frequency(backup) : "Off",
  );
}

/**
 * Turns scheduled backups on or off.
 * @param {boolean} enabled
 * @param {() => Promise<void>} refresh
 */
export async function setScheduled(enabled, refresh) {
  const text = "No new backups will be saved. The existing backups, the key and the schedule are kept.";
  if (!enabled && !(await confirm({ title: "Turn off scheduled backups?", text, action: "Turn off" }))) return;
  const result = await saveSettings({ [BACKUPS_ENABLED]: enabled });
  if (!result) return;
  notify([`Scheduled backups are ${enabled ? "on" : "off"}.`, ...result.warnings].join(" "));
  await refresh();
}

/** @param {() => Promise<void>} refresh */
export function saveKeyButton(refresh) {
  const save = async () => {
    if (!(await saveWithFirstKey())) return;
    notify("Backups now use your key.");
    await refresh();
  };
  return writeButton("Save the key", save, { class: "small" });
}

/** @param {Schedule} schedule */
function lastBackup({ last, interval_seconds: interval }) {
  if (!last) return null;
  return [
    relativeTime(last.time),
    h("span", { class: "soft" }, ` on replica ${last.replica}, ${size(last.size)} `),
    last.age_seconds > 2 * interval && badge("Overdue", "bad"),
  ];
}

/** @param {Schedule} schedule */
function backupFailures({ failures }) {
  return failures?.map(({ replica, reason }) =>
    h("p", { class: "problem" }, `The last backup on replica ${replica} failed: ${reason}`),
  );
}

/** @param {Schedule} schedule */
function frequency({ interval_seconds: seconds }) {
  const { amount, unit } = largestUnit(seconds * 1000);
  return `Every ${amount === 1 ? unit.name : count(amount, unit.name)}`;
}

/**
 * @param {import("../../types").Backup} backup
 * @param {Schedule} schedule
 */
function backupLocation({ path }, { is_local_only: isLocalOnly }) {
  const advice = [
    "A backup on a replica's own disk is lost with that server. Copy it elsewhere, or ",
    settingLink("cluster.backup.s3.url", "add a bucket"),
    ".",
  ];
  return [h("span", { class: "mono" }, breakable(path)), isLocalOnly && h("p", { class: "help" }, advice)];
}

/** @param {() => Promise<void>} refresh */
async function backUpNow(refresh) {
  const { backup } = await request("POST", "/cluster/backups");
  notify(backup ? "The backup was saved and verified." : "The backup is still being saved. This page will show it.");
  await refresh();
}

function downloadBackup() {
  const hint = "At least 8 characters. The backup cannot be restored without it, so store it separately.";
  // This also keeps the form from trimming spaces, which are part of the passphrase.
  const secret = { type: "password", autocomplete: "new-password", required: true };
  return form(
    "Download a backup",
    [
      { name: "passphrase", label: "Passphrase", hint, ...secret },
      { name: "confirmation", label: "Confirm passphrase", ...secret },
    ],
    "Download",
    async ({ passphrase, confirmation }) => {
      if (passphrase !== confirmation) throw new Error("The passphrases do not match.");
      const name = `quorumscale-${new Date().toISOString().slice(0, 10)}.snapshot`;
      saveFile(name, await download("/cluster/snapshot", { passphrase }));
      notify(`The backup was downloaded. To see its contents, run "quorumscale backup inspect ${name}".`);
    },
  );
}
