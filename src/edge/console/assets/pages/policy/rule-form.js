// The form that adds a grant or an SSH rule.

import { fieldGroup } from "../../ui/form.js";
import { defineTag } from "./examples.js";
import { definedNames } from "./hujson.js";
import { insertDialog } from "./insert-dialog.js";
import { splitList, suggestItems } from "./list-input.js";
import { isUnrestricted } from "./rules.js";

/** @typedef {Record<string, string>} Values */

/** @param {Values} values */
const isSsh = ({ kind }) => kind === "ssh";

/**
 * @param {import("./editor.js").PolicyEditor} editor
 * @param {import("./types").Suggest} suggest
 */
export function addRule(editor, suggest) {
  const { element, values } = fieldGroup(fields(editor.value));
  /** @type {Record<string, () => import("./types").Usage>} */
  const usages = {
    src: () => (isSsh(values()) ? "sshSrc" : "src"),
    dst: () => (isSsh(values()) ? "sshDst" : "dst"),
    ip: () => "ip",
    users: () => "login",
  };
  for (const input of element.querySelectorAll("input")) {
    const usage = usages[input.name];
    if (usage) suggestItems(input, () => suggest(editor.value, usage()));
  }
  return insertDialog(editor, {
    title: "Add a rule",
    action: "Add to draft",
    controls: element,
    additions: () => additions(values()),
    hints: () => hints(editor.value, values()),
  });
}

/**
 * Names the fields to change when the server has rejected a rule.
 * @param {string} policy
 * @param {Values} values
 */
function hints(policy, values) {
  const defined = definedNames(policy, "tagOwners");
  const tag = values.define !== "true" && tagsIn(values).find((name) => !defined.includes(name));
  const hasWords = !isSsh(values) && splitList(values.ip).some((ports) => !/[\d*]$/.test(ports));
  return [
    ...(tag ? [`To create ${tag}, turn on "Define new tags".`] : []),
    ...(hasWords ? [`"${values.ip}" is not a list of ports. Use numbers, such as tcp:22.`] : []),
  ];
}

/**
 * @param {string} policy
 * @returns {(import("../../ui/types").Field | false)[]}
 */
function fields(policy) {
  const defined = new Set(definedNames(policy, "tagOwners"));
  const kinds = [
    { value: "grant", label: "Network access" },
    { value: "ssh", label: "Tailscale SSH" },
  ];
  const hasNewTags = (/** @type {Values} */ values) => tagsIn(values).some((tag) => !defined.has(tag));
  return [
    { name: "kind", label: "Type", type: "segmented", options: kinds, value: "grant" },
    { name: "src", label: "Sources", required: true, hint: "Users, groups or tags, separated by commas." },
    { name: "dst", label: "Destinations", hint: "The machines that the sources can connect to.", required: true },
    {
      name: "ip",
      label: "Ports",
      required: true,
      hint: "For example, tcp:443, 8000-8080 or * for all.",
      when: (values) => !isSsh(values),
    },
    { name: "users", label: "Log in as", required: true, value: "autogroup:nonroot", when: isSsh },
    {
      name: "check",
      label: "Check mode",
      type: "switch",
      hint: "Require a check every 12 hours.",
      manual: "guides/policy#approve-ssh-sessions",
      when: isSsh,
    },
    !isUnrestricted(policy) && {
      name: "port",
      label: "Also allow TCP port 22",
      type: "switch",
      hint: "Required unless another rule allows it.",
      when: isSsh,
    },
    {
      name: "define",
      label: "Define new tags",
      type: "switch",
      hint: "Add them to tagOwners, owned by admins.",
      when: hasNewTags,
    },
    { name: "comment", label: "Comment", placeholder: "Why this rule exists", maxlength: 200 },
  ];
}

/**
 * @param {Values} values
 * @returns {import("./types").Addition[]}
 */
function additions(values) {
  const { comment } = values;
  const ends = { src: splitList(values.src), dst: splitList(values.dst) };
  const tags = values.define === "true" ? tagsIn(values).map(defineTag) : [];
  if (!isSsh(values)) return [...tags, { path: ["grants"], comment, value: { ...ends, ip: splitList(values.ip) } }];
  const port = values.port === "true" ? [{ path: ["grants"], comment, value: { ...ends, ip: ["tcp:22"] } }] : [];
  const action = values.check === "true" ? "check" : "accept";
  return [...tags, ...port, { path: ["ssh"], comment, value: { action, ...ends, users: splitList(values.users) } }];
}

/** @param {Values} values */
function tagsIn({ src, dst }) {
  return [...splitList(src), ...splitList(dst)].filter((name) => name.startsWith("tag:"));
}
