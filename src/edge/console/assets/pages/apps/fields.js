// The form of an application.

import { itemsOf, loadPickers } from "../policy/pickers.js";
import { editablePolicy } from "../policy/save.js";

/** @typedef {import("./types").Application} Application */
/** @typedef {import("../../ui/types").Field} Field */
/** @typedef {Record<string, string>} Values */

const LISTS = ["targets", "publicPaths"];
const SWITCHES = ["https", "tlsSkipVerify"];
const OPTIONS = ["title", "contact", "publicPaths", "healthPath", "hostHeader", "https"];

/**
 * Returns an application's options as the form shows them.
 * @param {Application} [application]
 * @returns {Values}
 */
export const fieldValues = (application) => ({
  name: application?.name ?? "",
  domain: application?.domain ?? "",
  targets: application?.targets.map(({ target }) => target).join(", ") ?? "",
  title: application?.title ?? "",
  contact: application?.contact ?? "",
  publicPaths: application?.publicPaths.join(", ") ?? "",
  healthPath: application?.healthPath ?? "",
  hostHeader: application?.hostHeader ?? "",
  https: String(application?.https ?? false),
  tlsServerName: application?.tlsServerName ?? "",
  tlsCa: application?.tlsCa ?? "",
  tlsSkipVerify: String(application?.tlsSkipVerify ?? false),
});

const showsMore = (/** @type {Values} */ { more }) => more === "true";
const usesTls = (/** @type {Values} */ { https }) => https === "true";

/** @type {Field} */
const NAME = {
  name: "name",
  label: "Name",
  placeholder: "wiki",
  hint: "The policy calls it app:NAME.",
  required: true,
};

/** @type {Field[]} */
const BASIC = [
  {
    name: "domain",
    label: "Domain",
    placeholder: "wiki.example.com",
    hint: "The public name. Its certificate is ordered automatically. Changing it revokes the application's tokens.",
    manual: "guides/applications#dns-and-certificates",
    required: true,
  },
  {
    name: "targets",
    label: "Targets",
    placeholder: "nas:3000",
    hint: "MACHINE:PORT, svc:NAME:PORT, or ADDRESS:PORT behind a subnet router. Further targets are standbys.",
    required: true,
  },
];

/** @type {Field[]} */
const ADVANCED = [
  { name: "title", label: "Title", hint: "The name that visitors see.", when: showsMore },
  { name: "contact", label: "Contact", hint: "The person whom a refused visitor should ask.", when: showsMore },
  {
    name: "publicPaths",
    label: "Public paths",
    placeholder: "None",
    hint: "Anyone on the internet can open these prefixes, such as /api/hooks, without signing in.",
    when: showsMore,
  },
  { name: "healthPath", label: "Health check path", placeholder: "/", when: showsMore },
  { name: "hostHeader", label: "Host header", placeholder: "The domain", when: showsMore },
  { name: "https", label: "The targets serve HTTPS", type: "switch", when: showsMore },
  { name: "tlsServerName", label: "Name in their certificates", placeholder: "The domain", when: usesTls },
  {
    name: "tlsCa",
    label: "Trusted certificates",
    type: "textarea",
    hint: "In PEM format. Leave this empty to trust the public CAs.",
    when: usesTls,
  },
  { name: "tlsSkipVerify", label: "Accept any certificate", type: "switch", when: usesTls },
];

/**
 * Returns the fields, and a function that turns their values into a request. The request has only what was edited, so
 * that concurrent changes to other fields are kept.
 * @param {Application} [application]
 */
export async function loadForm(application) {
  const pickers = await loadPickers(await editablePolicy());
  const [shown, defaults, allowed] = [fieldValues(application), fieldValues(), application?.allow ?? []];
  /** @type {(field: Field) => Field} */
  const filled = (field) =>
    field.type === "switch"
      ? { ...field, checked: shown[field.name] === "true" }
      : { ...field, value: shown[field.name] };
  const options = [...(application ? [] : [NAME]), ...BASIC].map(filled);
  const people = pickers.field("allow", "Who may open it", "src", allowed, {
    hint: "People and groups. This adds a grant to the access policy.",
    vocabulary: { noun: "person or group", prefix: "", unknown: "" },
  });
  // A visitor has no machine, so tags and addresses never match.
  people.options = people.options?.filter((name) => /^(group|autogroup):(?!tagged)|@/.test(String(name)));
  const hasOptions = OPTIONS.some((name) => shown[name] !== defaults[name]);
  const more = { name: "more", label: "More options", type: "switch", checked: hasOptions };

  /** @param {Values} values */
  const changes = async (values) => {
    const edited = Object.entries(values).filter(([name, value]) => name in shown && value !== shown[name]);
    const typed = itemsOf(values.allow);
    const { names: allow } = await pickers.resolve(
      typed.filter((name) => !allowed.includes(name)),
      "person",
    );
    const disallow = allowed.filter((name) => !typed.includes(name) && !allow.includes(name));
    return { ...Object.fromEntries(edited.map(([name, value]) => [name, parse(name, value)])), allow, disallow };
  };
  /** @type {Field[]} */
  const fields = [...options, people, more, ...ADVANCED.map(filled)];
  return { fields, changes };
}

/** @type {(name: string, value: string) => string | string[] | boolean} */
function parse(name, value) {
  if (LISTS.includes(name)) return value.split(/[\s,]+/).filter(Boolean);
  return SWITCHES.includes(name) ? value === "true" : value;
}
