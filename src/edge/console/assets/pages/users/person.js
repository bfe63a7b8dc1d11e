// One person: their machines, access, credentials and history.

import { get } from "../../core/api.js";
import { follow } from "../../core/follow.js";
import { hasApps } from "../../core/tailnet.js";
import { href } from "../../core/url.js";
import { linkButton, writeButton } from "../../ui/buttons.js";
import { h, show } from "../../ui/dom.js";
import { count, date } from "../../ui/format.js";
import { card, definitions, pageHeader, section } from "../../ui/layout.js";
import { menu } from "../../ui/menu.js";
import { pagedTable } from "../../ui/table.js";
import { fetchSummaries } from "../audit/filters.js";
import { timeline } from "../audit/timeline.js";
import { machineTable } from "../machines/summary.js";
import { PolicyCopy } from "../policy/active.js";
import { STARTER_POLICY } from "../policy/draft.js";
import { definedNames } from "../policy/hujson.js";
import { policyName, searchName } from "../policy/names.js";
import { loadMeanings } from "../policy/namesakes.js";
import { nameList } from "../policy/tables.js";
import { ACCESS_SECTIONS, accessSection, matchingSources } from "./access.js";
import { appsSection } from "./apps.js";
import { edits, ownedBy, roleLabel, status } from "./columns.js";
import { accessHistory } from "./history.js";
import { assetLabel, offboardUser } from "./lifecycle.js";

const LIMIT = 10;
const BACK = { label: "Users", href: "#/users" };

/**
 * @param {import("../../types").App} app
 * @param {string} id
 * @param {PolicyCopy} active
 * @param {{ inputs: string, lists: string[] | null }} sources The last result of `matchingSources`.
 */
async function load(app, id, active, sources) {
  const [summary] = /^\d+$/.test(id) ? (await get(`/user/search?id=${id}`)).users : [];
  if (!summary) return null;
  const [machines, owned, policyVersion, records, means, opened] = await Promise.all([
    get(`/machines?userId=${id}&limit=${LIMIT}`),
    app.session.role === "admin" ? get(`/user/${id}/assets`) : null,
    active.refresh(),
    fetchSummaries({ resource: `user:${id}` }, LIMIT),
    loadMeanings(),
    hasApps() ? get(`/user/${id}/apps`) : null,
  ]);
  const addresses = machines.machines.map(({ ipAddresses }) => ipAddresses);
  const inputs = JSON.stringify([policyVersion, summary.access.role, summary.groups, machines.total, addresses]);
  // The query reads every rule, so it is not repeated on each reload.
  if (inputs !== sources.inputs || !sources.lists)
    Object.assign(sources, { inputs, lists: machines.total ? await matchingSources(id) : [] });
  return {
    summary,
    sourceLists: sources.lists,
    machines,
    credentials: owned?.assets.filter((asset) => !asset.id.startsWith("node:")),
    policyVersion,
    records,
    means,
    apps: opened?.apps,
  };
}

/**
 * @param {import("../../types").App} app
 * @param {string} id
 */
export async function personPage(app, id) {
  const active = new PolicyCopy(ACCESS_SECTIONS);
  const [page, history] = [h("div"), accessHistory(active)];
  const sources = { inputs: "", lists: null };
  const reload = follow(
    app,
    () => load(app, id, active, sources),
    (data) => {
      if (!data)
        return show(
          page,
          pageHeader({ title: "User not found", description: "They may have been deleted or merged.", back: BACK }),
        );
      const { summary, machines, credentials, records, means, apps, sourceLists } = data;
      const policy = active.text || STARTER_POLICY;
      const { user, access, groups } = summary;
      const defined = definedNames(policy, "groups");
      /** @param {string[]} names */
      const subject = (names) => ({
        name: policyName(user),
        matches: (/** @type {string} */ name) =>
          means(user, name) ||
          [`autogroup:${access.role}`, user.email.replace(/.*@/, "user:*@"), ...names].includes(name),
      });
      show(
        page,
        header(app, summary, reload),
        card(
          {},
          definitions([
            ["Status", status(summary)],
            ["Role", roleLabel(access)],
            ["Groups", groups.length ? nameList(groups) : "None"],
            [
              "Signs in with",
              user.provider ? "Single sign-on" : summary.hasAccount ? "A passkey or password" : "No account yet",
            ],
            ["Joined", date(user.createdAt)],
          ]),
        ),
        section(
          {
            title: "Machines",
            actions:
              machines.total > LIMIT &&
              linkButton(`All ${count(machines.total, "machine")}`, ownedBy("machines", user)),
          },
          machineTable(machines.machines),
        ),
        apps && appsSection(apps),
        // A guest has no machines, so network rules don't apply.
        !access.guest &&
          accessSection(app, policy, { ...subject(groups), sourceLists, isDisabled: summary.status === "disabled" }),
        credentials &&
          section(
            { title: "Credentials", description: "What they own, created or could read." },
            pagedTable(
              ["Credential"],
              credentials.map((asset) => [assetLabel(asset)]),
              "None.",
              LIMIT,
            ),
          ),
        history(subject(groups.filter((name) => !defined.includes(name)))),
        section(
          { title: "Account history", actions: linkButton("Audit log", href("audit", { resource: `user:${id}` })) },
          timeline(records, `user:${id}`),
        ),
      );
    },
    2000,
  );
  await reload();
  return page;
}

/**
 * @param {import("../../types").App} app
 * @param {import("./types").UserSummary} summary
 * @param {() => Promise<void>} reload
 */
function header({ canWrite }, summary, reload) {
  const { user } = summary;
  return pageHeader({
    title: user.name,
    back: BACK,
    description: [user.displayName, user.email].filter(Boolean).join(" · "),
    actions: [
      linkButton("Check access", href("diagnose", { from: searchName(user) }), { icon: "activity" }),
      canWrite && writeButton("Offboard", () => offboardUser(user).then(reload), { icon: "sign-out" }),
      canWrite && menu(`Actions for ${user.name}`, edits(summary, reload).slice(1), { text: "Actions" }),
    ],
  });
}
