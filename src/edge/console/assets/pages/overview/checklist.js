// The steps that make a new cluster ready for production.

import { storageKey } from "../../core/tailnet.js";
import { button, linkButton, writeButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { icon } from "../../ui/icons.js";
import { card } from "../../ui/layout.js";
import { saveKeyButton, setScheduled } from "../cluster/backups.js";
import { hasQuorum, isHealthy, isVoter } from "../cluster/status.js";
import { createOwnAccount } from "../users/invites.js";

/** @typedef {import("../../types").ClusterStatus} ClusterStatus */

/** The storage key for the ID of the cluster whose checklist was dismissed in this browser. */
const DISMISSED = "quorumscale-checklist-dismissed";

/** One server is a complete setup, so this step doesn't keep the checklist open. */
const MORE_SERVERS = "More servers";

/**
 * Returns the checklist, unless it is complete or dismissed, or a fault is more urgent.
 * @param {import("../../types").App} app
 * @param {ClusterStatus} status
 * @param {() => Promise<void>} refresh
 * @param {boolean} [hasAccount]
 */
export function checklist(app, status, refresh, hasAccount = true) {
  const isCalm = hasQuorum(status) && status.members.every(isHealthy) && !status.unstable && !status.writes_refused;
  if (app.session.role !== "admin" || !isCalm) return null;
  const account = {
    title: "Your account",
    text: "Sign in without a shell on the server.",
    isDone: hasAccount,
    action: writeButton("Create my account", createOwnAccount, small),
  };
  return render(
    "Set up your tailnet",
    [account, ...tailnetSteps(status), ...clusterSteps(status, refresh)],
    status,
    refresh,
  );
}

/** @type {typeof checklist} */
export function hostedChecklist(app, status, refresh) {
  return app.session.role === "admin" ? render("Set up your tailnet", tailnetSteps(status), status, refresh) : null;
}

/**
 * @param {string} heading
 * @param {{ title: string, text: string, isDone: boolean, action: HTMLElement }[]} all
 * @param {ClusterStatus} status
 * @param {() => Promise<void>} refresh
 * @returns {HTMLElement | null}
 */
function render(heading, all, status, refresh) {
  if (localStorage.getItem(storageKey(DISMISSED)) === status.cluster_id) return null;
  const done = all.filter((step) => step.isDone).length;
  if (all.every((step) => step.isDone || step.title === MORE_SERVERS)) return null;
  const dismiss = () => {
    localStorage.setItem(storageKey(DISMISSED), status.cluster_id);
    return refresh();
  };
  const items = all.map(({ title, text, isDone, action }) =>
    h(
      "li",
      { class: isDone && "done" },
      h("h3", {}, title),
      h("small", {}, text),
      isDone ? h("span", { class: "row" }, icon("check-circle"), "Done") : action,
    ),
  );
  return card(
    {
      title: heading,
      description: `${done} of ${all.length} steps done.`,
      manual: "guides/console#setup-checklist",
      actions: button("Dismiss", dismiss, { class: "ghost small", "aria-label": "Dismiss the checklist" }),
    },
    h("ol", { class: "checklist" }, items),
  );
}

const small = { class: "small" };

/** @param {ClusterStatus} status */
function tailnetSteps({ nodes, restricts_access: isRestricted }) {
  return [
    {
      title: "First machine",
      text: "Connect a computer or phone to your tailnet.",
      isDone: nodes > 0,
      action: linkButton("Add a machine", "#/add", small),
    },
    {
      title: "Access policy",
      text: isRestricted ? "Your rules limit what machines can reach." : "All machines can reach each other.",
      isDone: isRestricted,
      action: linkButton("Add a rule", "#/policy", small),
    },
  ];
}

/**
 * @param {ClusterStatus} status
 * @param {() => Promise<void>} refresh
 */
function clusterSteps({ members, client_access: access, backup }, refresh) {
  return [
    members.filter(isVoter).length < 3
      ? {
          title: MORE_SERVERS,
          text: "Optional: with three, one can fail.",
          isDone: false,
          action: linkButton("Add replicas", "#/cluster", small),
        }
      : {
          title: "One address",
          text: "Give machines a URL that reaches every replica.",
          isDone: Boolean(access && !access.single_point_of_failure),
          action: linkButton("Set the address", "#/settings/server_url", small),
        },
    {
      title: "Backup key",
      text: "You need it to restore a backup on another server.",
      isDone: Boolean(backup && !backup.uses_cluster_secret),
      action: backup
        ? saveKeyButton(refresh)
        : writeButton("Turn on backups", () => setScheduled(true, refresh), small),
    },
    {
      title: "Backup destination",
      text: "Backups on a server are lost with it.",
      isDone: Boolean(backup?.last && !backup.is_local_only),
      action:
        backup && !backup.is_local_only
          ? linkButton("Check backups", "#/cluster", small)
          : linkButton("Choose one", "#/settings/cluster.backup.directory", small),
    },
  ];
}
