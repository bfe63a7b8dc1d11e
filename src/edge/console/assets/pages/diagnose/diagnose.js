// The Diagnose page: why a machine cannot reach a destination, or why the connection is slow.

import { get, request } from "../../core/api.js";
import { query, setQuery } from "../../core/url.js";
import { h, show, uniqueId } from "../../ui/dom.js";
import { field } from "../../ui/form.js";
import { errorText } from "../../ui/format.js";
import { callout, card, emptyState, help, pageHeader } from "../../ui/layout.js";
import { report } from "./report.js";

const SUGGESTIONS = 8;
const TYPING_PAUSE = 200;

/** @type {import("../../types").Page} */
export default function diagnosePage(app) {
  const initial = query();
  const from = machineInput("diagnose-from", initial.get("from"), app.isMember ? "One of your machines" : "A machine");
  const to = machineInput("diagnose-to", initial.get("to"), "A machine, service or address");
  const protocol = h(
    "select",
    { id: "diagnose-protocol" },
    h("option", { value: "" }, "TCP"),
    h("option", { value: "udp", selected: initial.get("protocol") === "udp" }, "UDP"),
  );
  const output = h("div", { role: "status" }, introduction());
  let latest = 0;
  const run = async () => {
    const sequence = (latest += 1);
    const [source, destination] = [from.input.value.trim(), to.input.value.trim()];
    setQuery({ from: source, to: destination, protocol: protocol.value });
    show(output, h("p", { class: "loading" }, `Checking the path from ${source}. This can take 15 seconds.`));
    const result = await request("POST", "/diagnose", { source, destination, protocol: protocol.value }).then(
      (diagnosis) => report(app, diagnosis),
      (error) => callout("bad", "The diagnosis could not run", errorText(error)),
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
  if (from.input.value && to.input.value) void run();
  const header = pageHeader({
    title: "Diagnose",
    description: "Find out why a machine cannot reach a destination, or why the connection is slow.",
    manual: "guides/troubleshooting",
  });
  const examples = ["db:5432", "svc:web:443", "10.0.0.5:80"].flatMap((text) => [h("code", {}, text), ", "]);
  const hint = help(["Add a port as in ", examples, "or check Tailscale SSH with ", h("code", {}, "root@db"), "."]);
  return h("div", {}, header, card({}, form, hint), output);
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
function machineInput(id, value, placeholder) {
  const list = h("datalist", { id: uniqueId() });
  const props = { id, value, placeholder, required: true, autocomplete: "off", autocapitalize: "off" };
  const input = h("input", { ...props, spellcheck: "false" });
  input.setAttribute("list", list.id);
  let timer = 0;
  const suggest = async () => {
    const search = input.value;
    const found = await get(`/machines?limit=${SUGGESTIONS}&search=${encodeURIComponent(search)}`).catch(() => null);
    if (search !== input.value) return;
    show(
      list,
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
