// Extracts the access rules from a policy's text.

import { member, syntaxTree, valueOf } from "./hujson.js";

/** @typedef {import("./types").Rule} Rule */
/** @typedef {(field: string) => string[]} Fields Returns a field's values, or its keys if it is an object. */

export const ALL_PORTS = "All ports";

/**
 * Returns the rules in `acls`, `grants` and `ssh`.
 * @param {string} text
 * @returns {Rule[]}
 */
export function rules(text) {
  const { root } = syntaxTree(text);
  const defaultPostures = strings(valueOf(text, member(root, "defaultSrcPosture")));
  return ["acls", "grants", "ssh"].flatMap((section) =>
    (member(root, section)?.entries ?? []).flatMap(({ value: span }) => {
      if (span?.kind !== "object") return [];
      /** @type {Fields} */
      const fields = (name) => strings(valueOf(text, member(span, name)));
      const kind = section === "ssh" ? "ssh" : "network";
      const conditions = [
        ...(fields("action").includes("check") ? ["check mode"] : []),
        ...(member(span, "srcPosture")?.kind === "list" || kind === "ssh" ? fields("srcPosture") : defaultPostures),
        ...fields("via").map((tag) => `via ${tag}`),
      ];
      return readRule(section, fields).map((part) => ({ ...part, kind, conditions, span }));
    }),
  );
}

/**
 * Returns true if the policy has neither `acls` nor `grants`, and therefore allows all traffic.
 * @param {string} text
 */
export function isUnrestricted(text) {
  const { root } = syntaxTree(text);
  return ["acls", "grants"].every((section) => member(root, section)?.kind !== "list");
}

/**
 * Returns one part for each set of ports, because each destination of an ACL has its own.
 * @param {Fields} fields
 */
function readAcl(fields) {
  const [protocol] = fields("proto");
  /** @type {Map<string, string[]>} */
  const byPorts = new Map();
  // "users" and "ports" are the legacy names of "src" and "dst".
  for (const target of [...fields("dst"), ...fields("ports")]) {
    const [, name = target, ports = ""] = /^(.*):(.*)$/.exec(target) ?? [];
    byPorts.set(ports, [...(byPorts.get(ports) ?? []), name]);
  }
  return [...byPorts].map(([ports, destinations]) => ({
    sources: [...fields("src"), ...fields("users")],
    destinations,
    access: portList([protocol ? `${protocol}:${ports}` : ports]),
  }));
}

/** @param {Fields} fields */
function readGrant(fields) {
  return [
    { sources: fields("src"), destinations: fields("dst"), access: portList([...fields("ip"), ...fields("app")]) },
  ];
}

/** @param {Fields} fields */
function readSsh(fields) {
  const logins = fields("users").map((login) => (login === "autogroup:nonroot" ? "non-root" : login));
  return [{ sources: fields("src"), destinations: fields("dst"), access: `SSH as ${logins.join(", ")}` }];
}

/** @param {string[]} ports */
function portList(ports) {
  return ports.map((port) => (port === "*" ? ALL_PORTS : port)).join(", ");
}

/** @param {unknown} value */
function strings(value) {
  if (value === null) return [];
  if (Array.isArray(value)) return [...new Set(value.map((item) => String(item).trim()))];
  return typeof value === "object" ? Object.keys(value) : [String(value).trim()];
}

/** @type {(section: string, fields: (name: string) => string[]) => ReturnType<typeof readAcl>} */
export const readRule = (section, fields) =>
  (section === "acls" ? readAcl : section === "ssh" ? readSsh : readGrant)(fields);
