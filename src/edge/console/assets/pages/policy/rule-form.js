// The forms that add and change a rule.

import { form } from "../../ui/form.js";
import { changeRow, entries, listIn, relabel, setName } from "./entries.js";
import { insert } from "./insert.js";
import { setMember } from "./modify.js";
import { define, itemsOf, loadPickers } from "./pickers.js";
import { isUnrestricted } from "./rules.js";
import { editablePolicy, savePolicy, saveRow } from "./save.js";

/** @typedef {Record<string, string>} Values */
/** @typedef {Awaited<ReturnType<typeof loadPickers>>} Pickers */

const NAME = { name: "name", label: "Name", placeholder: "Why this rule exists", maxlength: 200 };
const KINDS = [
  { value: "grant", label: "Network access" },
  { value: "ssh", label: "Tailscale SSH" },
];
const ALLOW_ALL = { path: ["grants"], value: { src: ["*"], dst: ["*"], ip: ["*"] } };
const OWN_MACHINES = {
  path: ["grants"],
  comment: "People reach their own machines",
  value: { src: ["autogroup:member"], dst: ["autogroup:self"], ip: ["*"] },
};
// A rule from tagged machines to `*` would make every machine their peer, and peers keep their open connections.
const BETWEEN_SERVERS = {
  path: ["grants"],
  comment: "Tagged machines reach each other",
  value: { src: ["autogroup:tagged"], dst: ["autogroup:tagged"], ip: ["*"] },
};
const required = true;

const isSsh = (/** @type {Values} */ { kind }) => kind === "ssh";

/**
 * Returns the rules that let everyone reach everything.
 * @param {string} policy
 */
const catchAlls = (policy) =>
  [...entries(policy, "grants"), ...entries(policy, "acls")].filter(
    (row) =>
      row.isOn &&
      ["* * *", "* *:* "].includes(["src", "dst", "ip"].map((name) => listIn(row, name)).join(" ")) &&
      ["proto", "srcPosture", "via", "app"].every((name) => !listIn(row, name).length),
  );

/** @param {{ title?: string, kind?: string, src?: string[], dst?: string[], ip?: string[], users?: string[], sshDst?: string[] }} preset */
export async function addRule({
  title = "Add a rule",
  kind,
  src = [],
  dst = [],
  ip = [],
  users = ["autogroup:nonroot"],
  sshDst = [],
} = {}) {
  const shown = await editablePolicy();
  const pickers = await loadPickers(shown);
  const fields = [
    { name: "kind", label: "Type", type: "segmented", options: KINDS, value: kind },
    pickers.field("src", "Who", "src", src, { required }),
    pickers.field("dst", "Can reach", "dst", dst, { required, when: (values) => !isSsh(values) }),
    pickers.field("hosts", "Can log in to", "sshDst", sshDst, {
      required,
      when: isSsh,
      hint: "Every machine with these tags, or autogroup:self for their own machines.",
    }),
    membersField(pickers),
    pickers.field("ip", "Ports", "ip", ip, { required, when: (values) => !isSsh(values) }),
    pickers.field("users", "Log in as", "login", users, { required, when: isSsh }),
    {
      name: "check",
      label: "Check mode",
      type: "switch",
      hint: "Require a check every 12 hours.",
      manual: "guides/policy#approve-ssh-sessions",
      when: isSsh,
    },
    {
      name: "port",
      label: "Also allow TCP port 22",
      type: "switch",
      checked: true,
      hint: "Required unless another rule allows it.",
      when: isSsh,
    },
    isOpen(shown) && {
      name: "restrict",
      label: "Stop letting everyone reach everything",
      type: "switch",
      hint: "Admins keep full access, tagged machines reach each other, and users reach their own machines.",
    },
    NAME,
  ];
  return form(title, fields, "Review", async (values) => {
    const { definitions, ...ends } = await resolveEnds(pickers, { dst: values.hosts ?? "", ...values });
    const ports = values.port === "true" ? ["tcp:22"] : portsOf(values);
    const ssh = { action: values.check === "true" ? "check" : "accept", ...ends, users: itemsOf(values.users) };
    const additions = [
      ...(ports.length ? [{ path: ["grants"], comment: values.name, value: { ...ends, ip: ports } }] : []),
      ...(isSsh(values) ? [{ path: ["ssh"], comment: values.name, value: ssh }] : []),
    ];
    await savePolicy("Add this rule?", (policy) => {
      // A first rule would otherwise deny everything else.
      let text = isUnrestricted(policy) ? insert(policy, [ALLOW_ALL]).text : policy;
      if (values.restrict === "true") text = restricted(text);
      const kept = values.restrict === "true" ? [OWN_MACHINES, BETWEEN_SERVERS] : [];
      return insert(define(text, definitions), [...kept, ...additions]).text;
    });
    return true;
  });
}

/**
 * @param {string} shown
 * @param {import("./types").Row} row
 */
export async function editRule(shown, row) {
  const pickers = await loadPickers(shown, row);
  const has = (/** @type {string} */ name) => listIn(row, name).length > 0;
  const [isAcl, isShell] = [row.section === "acls", row.section === "ssh"];
  // ACLs have older names for their two lists.
  const [src, dst] = [isAcl && has("users") ? "users" : "src", isAcl && has("ports") ? "ports" : "dst"];
  const fields = [
    pickers.field("src", "Who", isShell ? "sshSrc" : "src", listIn(row, src), { required }),
    pickers.field("dst", "Can reach", isShell ? "sshDst" : "dst", listIn(row, dst), {
      required,
      ...(isAcl && pickers.withPorts),
    }),
    membersField(pickers),
    has("ip") && pickers.field("ip", "Ports", "ip", listIn(row, "ip"), { required }),
    isShell && pickers.field("users", "Log in as", "login", listIn(row, "users"), { required }),
    has("via") && pickers.field("via", "Via", "via", listIn(row, "via")),
    has("srcPosture") && pickers.field("srcPosture", "Postures", "posture", listIn(row, "srcPosture")),
    { ...NAME, value: row.name },
  ];
  return form("Edit the rule", fields, "Review", async (values) => {
    const ends = await resolveEnds(pickers, { ...values, kind: row.section });
    const lists = { [src]: ends.src, [dst]: ends.dst };
    for (const name of ["ip", "users", "via", "srcPosture"])
      if (name in values) lists[name] = name === "ip" ? portsOf(values) : itemsOf(values[name]);
    await saveRow("Save this rule?", shown, row, (policy, at) => {
      const changed = changeRow(policy, at, (text, path) =>
        Object.entries(lists).reduce((rest, [name, items]) => setMember(rest, path, name, items), text),
      );
      return define(setName(changed, at, values.name ?? ""), ends.definitions);
    });
  });
}

/** @type {(pickers: Pickers, values: Values) => string[]} */
const newGroups = ({ isNewGroup }, { src, dst }) => [...new Set([...itemsOf(src), ...itemsOf(dst)])].filter(isNewGroup);

/** @param {Pickers} pickers */
const membersField = (pickers) =>
  pickers.field("members", "Members of the new group", "member", [], {
    when: (values) => newGroups(pickers, values).length > 0,
  });

/**
 * @param {Pickers} pickers
 * @param {Values} values
 */
async function resolveEnds(pickers, values) {
  const kind = isSsh(values) ? "ssh" : "any";
  const [src, dst, members] = await Promise.all([
    pickers.resolve(itemsOf(values.src), kind),
    values.kind === "acls" ? pickers.resolveWithPorts(itemsOf(values.dst)) : pickers.resolve(itemsOf(values.dst), kind),
    pickers.resolve(itemsOf(values.members), "person"),
  ]);
  const groups = newGroups(pickers, values).map((key) => ({ path: ["groups"], key, value: members.names }));
  if (groups.length > 1)
    throw new Error(`${groups.map(({ key }) => key).join(" and ")} are new. Create one group at a time.`);
  return { src: src.names, dst: dst.names, definitions: [...groups, ...src.definitions, ...dst.definitions] };
}

/** @param {Values} values */
function portsOf({ ip }) {
  const word = itemsOf(ip).find((ports) => !/[\d*]$/.test(ports));
  if (word) throw new Error(`"${word}" is not a port. Use a number, such as 443 or tcp:22.`);
  return itemsOf(ip);
}

/** @param {string} policy */
function restricted(policy) {
  return catchAlls(policy).reduce(
    (text, row) =>
      relabel(setMember(text, [row.section, row.position], "src", ["autogroup:admin"]), row, "Admins reach everything"),
    policy,
  );
}

/** @param {string} policy */
export const isOpen = (policy) => isUnrestricted(policy) || catchAlls(policy).length > 0;
