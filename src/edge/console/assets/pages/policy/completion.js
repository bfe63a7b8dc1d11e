// Decides what to suggest at the cursor. A path such as "grants//src/" has the lowercase key of each enclosing object,
// and an empty segment for each list.

import { expectsKey, parse, syntaxTree, tokens } from "./hujson.js";

/** @typedef {import("./types").Suggest} Suggest */

/** The field names of the object at each path. */
const FIELDS = new Map([
  [
    "",
    [
      "grants",
      "acls",
      "ssh",
      "groups",
      "tagOwners",
      "hosts",
      "ipsets",
      "postures",
      "defaultSrcPosture",
      "autoApprovers",
      "nodeAttrs",
      "tests",
      "sshTests",
    ],
  ],
  ["grants/", ["src", "dst", "ip", "app", "via", "srcPosture"]],
  ["acls/", ["action", "src", "dst", "proto", "srcPosture"]],
  [
    "ssh/",
    [
      "action",
      "src",
      "dst",
      "users",
      "checkPeriod",
      "acceptEnv",
      "forwarding",
      "srcPosture",
      "recorder",
      "enforceRecorder",
    ],
  ],
  ["tests/", ["src", "proto", "accept", "deny", "srcPostureAttrs"]],
  ["sshtests/", ["src", "dst", "accept", "check", "deny"]],
  ["nodeattrs/", ["target", "attr", "app"]],
  ["autoapprovers", ["routes", "exitNode", "services"]],
]);

const KEYWORDS = new Map([
  ["acls//action", ["accept"]],
  ["acls//proto", ["tcp", "udp", "icmp"]],
  ["ssh//action", ["accept", "check"]],
]);

/** The destinations that end with a colon and ports. */
const WITH_PORTS = /^(acls\/\/(dst|ports)|tests\/\/(accept|deny))\/$/;

/** @type {[RegExp, import("./types").Usage][]} */
const USAGES = [
  [/^groups\/.+\/$/, "member"],
  [/^(grants\/\/via|ssh\/\/recorder|autoapprovers\/services\/.+)\/$/, "via"],
  [/^(tagowners|autoapprovers)\/.+\/$/, "owner"],
  [/srcposture\/$/, "posture"],
  [/^ssh(\/\/src\/|tests\/\/src)$/, "sshSrc"],
  [/^ssh(tests)?\/\/dst\/$/, "sshDst"],
  [/^ssh\/\/users\/$/, "login"],
  [/^(\w+\/\/(src|users|target)\/|tests\/\/src)$/, "src"],
  [/^grants\/\/dst\/$/, "dst"],
  [WITH_PORTS, "dst"],
  [/^grants\/\/ip\/$/, "ip"],
];

/**
 * @param {Suggest} suggest
 * @returns {import("./types").TextViewOptions["complete"]}
 */
export function completer(suggest) {
  return (text, offset, isExplicit) => {
    const typed = typedBefore(text.slice(0, offset));
    if (typed === null || (!typed && !isExplicit)) return null;
    const start = offset - typed.length;
    const isQuoted = typed.startsWith('"');
    const options = suggestionsAt(text, start, suggest).map((option) => {
      const quoted = JSON.stringify(option.apply ?? option.label);
      return { ...option, apply: isQuoted ? quoted.slice(1, -1) : quoted };
    });
    return { from: isQuoted ? start + 1 : start, options };
  };
}

/**
 * Returns the unfinished string or word at the end of a text, or `null` in a comment or after a closing quote.
 * @param {string} text
 */
function typedBefore(text) {
  const last = [...tokens(text)].at(-1);
  if (!last || last.index + last[0].length < text.length) return "";
  if (last[0].startsWith("/")) return null;
  if (last[0].startsWith('"')) return parse(last[0]) === null ? last[0] : null;
  // An unquoted name such as tag:web consists of several tokens.
  return /\w[\w@.:-]*$/.exec(text.slice(text.lastIndexOf('"') + 1))?.[0] ?? "";
}

/**
 * @param {string} text
 * @param {number} offset
 * @param {Suggest} suggest
 * @returns {import("./types").Suggestion[]}
 */
function suggestionsAt(text, offset, suggest) {
  const { open } = syntaxTree(text.slice(0, offset));
  const parent = open.at(-1);
  if (!parent) return [];
  const keys = open.map(({ entries }) => entries.at(-1)?.key.toLowerCase() ?? "");
  const path = keys.join("/");
  const words = expectsKey(parent) ? (FIELDS.get(keys.slice(0, -1).join("/")) ?? []) : KEYWORDS.get(path);
  if (words) return words.map((label) => ({ label, detail: "" }));
  const usage = USAGES.find(([pattern]) => pattern.test(path))?.[1];
  const names = usage ? suggest(text, usage) : [];
  return WITH_PORTS.test(path) ? names.map((name) => ({ ...name, apply: `${name.label}:` })) : names;
}
