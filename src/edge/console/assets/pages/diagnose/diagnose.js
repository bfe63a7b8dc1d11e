// The Diagnose page: why a machine cannot reach a destination, or why the connection is slow.

import { get } from "../../core/api.js";
import { query, setQuery } from "../../core/url.js";
import { h, show, uniqueId } from "../../ui/dom.js";
import { field } from "../../ui/form.js";
import { errorText } from "../../ui/format.js";
import { callout, card, emptyState, help, pageHeader, section } from "../../ui/layout.js";
import { diagramTab } from "../policy/diagram.js";
import { searchName } from "../policy/names.js";
import { answer } from "./answer.js";

const SUGGESTIONS = 8;
const TYPING_PAUSE = 200;

/** @type {import("../../types").Page} */
export default async function diagnosePage(app) {
  const initial = query();
  const from = machineInput(
    "diagnose-from",
    initial.get("from"),
    app.isMember ? "One of your machines" : "A person, group or machine",
    !app.isMember,
  );
  const to = machineInput("diagnose-to", initial.get("to"), "A machine, service, tag or address");
  const protocol = h(
    "select",
    { id: "diagnose-protocol" },
    h("option", { value: "" }, "TCP"),
    h("option", { value: "udp", selected: initial.get("protocol") === "udp" }, "UDP"),
  );
  from.input.required = to.input.required = app.isMember;
  const diagram = app.isMember ? null : await diagramTab(app);
  const overview = diagram
    ? section({ title: "Access diagram", actions: diagram.actions }, diagram.content)
    : introduction();
  const output = h("div", { role: "status" });
  let latest = 0;
  const run = async () => {
    const sequence = (latest += 1);
    const [source, destination] = [from.input.value.trim(), to.input.value.trim()];
    setQuery({ from: source, to: destination, protocol: protocol.value });
    overview.hidden = Boolean(source && destination);
    if (!source && !destination) return show(output);
    show(output, h("p", { class: "loading" }, "Checking… Testing a path can take 15 seconds."));
    const result = await answer(app, { source, destination, protocol: protocol.value }, run).catch((error) =>
      callout("bad", "The diagnosis could not run", errorText(error)),
    );
    if (sequence === latest) show(output, result);
  };
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    void run();
  };
  const form = h(
    "form",
    { class: "diagnose-form", onsubmit },
    field({ label: "From" }, from.element),
    field({ label: "To" }, to.element),
    field({ label: "Protocol" }, protocol),
    h("button", { class: "main" }, "Diagnose"),
  );
  if (from.input.value && (to.input.value || !app.isMember)) void run();
  const header = pageHeader({
    title: "Diagnose",
    description: "Check access, and find out why a connection fails or is slow.",
    manual: "guides/troubleshooting",
  });
  const examples = ["db:5432", "svc:web:443", "10.0.0.5:80"].flatMap((text) => [h("code", {}, text), ", "]);
  const hint = help([
    "Add a port as in ",
    examples,
    "or check Tailscale SSH with ",
    h("code", {}, "root@db"),
    ".",
    !app.isMember && " Fill in only a destination to see who can reach it, or only a source to list its rules.",
  ]);
  return h("div", {}, header, card({}, form, hint), output, overview);
}

const introduction = () =>
  emptyState({
    icon: "activity",
    title: "Check a connection",
    text: "The server checks the name, access, policy, routes and client settings, and then asks the machine to ping.",
  });

/**
 * Creates a text field that suggests machines while the user types.
 * @param {string} id
 * @param {string | null} value
 * @param {string} placeholder
 */
function machineInput(id, value, placeholder, withPeople = false) {
  const list = h("datalist", { id: uniqueId() });
  const props = { id, value, placeholder, autocomplete: "off", autocapitalize: "off" };
  const input = h("input", { ...props, spellcheck: "false" });
  input.setAttribute("list", list.id);
  let timer = 0;
  const suggest = async () => {
    const search = input.value;
    const found = await get(`/machines?limit=${SUGGESTIONS}&search=${encodeURIComponent(search)}`).catch(() => null);
    const people = withPeople
      ? await get(`/user/search?limit=${SUGGESTIONS}&q=${encodeURIComponent(search)}`).catch(() => null)
      : null;
    if (search !== input.value) return;
    show(
      list,
      people?.users.map(({ user }) => h("option", { value: searchName(user) }, "Person")),
      found?.machines.map((machine) => h("option", { value: machine.givenName })),
    );
  };
  for (const type of ["focus", "input"]) {
    input.addEventListener(type, () => {
      clearTimeout(timer);
      timer = setTimeout(suggest, TYPING_PAUSE);
    });
  }
  return { input, element: h("div", {}, input, list) };
}
