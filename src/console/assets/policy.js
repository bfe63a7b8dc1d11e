import { ApiError, request, get, onChange, onResync } from "./api.js";
import { badge, button, confirm, count, dialog, h, notify, show, table, relativeTime, writeButton } from "./dom.js";
import { diagram } from "./diagram.js";
import { lineDiff } from "./diff.js";
import { DRAFT } from "./replicas.js";

const STARTER_POLICY = `{
  // Allows all traffic. See the policy guide for examples.
  "grants": [
    {"src": ["*"], "dst": ["*"], "ip": ["*"]},
  ],
}
`;

/** @typedef {{ message: string, line?: number, column?: number }} Diagnostic */

/** @type {import("./types").Page} */
export default async function policy(app) {
  const tabs = /** @type {const} */ ([
    ["", "Edit"],
    ["diagram", "Diagram"],
    ["tests", "Tests"],
    ["history", "History"],
  ]);
  const container = h("div");
  const [name] = app.path;
  const bar = h(
    "nav",
    { class: "tabs", "aria-label": "Access policy" },
    tabs.map(([path, label]) =>
      h("a", { href: `#/policy${path && `/${path}`}`, "aria-current": (name ?? "") === path ? "page" : null }, label),
    ),
  );
  const render = async () => {
    if (name === "diagram") show(container, diagram(await current()));
    else if (name === "tests") show(container, await tests());
    else await history(app, container);
  };
  if (["diagram", "tests", "history"].includes(name ?? "")) {
    await render();
    app.onLeave(onResync(render));
  } else {
    show(container, editor(app, await current()));
  }
  return h("div", { class: "full" }, h("h1", {}, "Access policy"), await externalWarning(), bar, container);
}

/** Returns a warning if the policy is managed by a tool that would overwrite changes from the console. */
async function externalWarning() {
  /** @type {import("./types").Settings} */
  const { settings } = await get("/settings");
  const value = (/** @type {string} */ key) => settings.find((setting) => setting.key === key)?.value;
  const link = String(value("policy.external_link") ?? "");
  return (
    value("policy.managed_externally") === true &&
    h(
      "p",
      { class: "card", role: "note" },
      badge("Managed externally", "warn"),
      " Another tool manages this policy, and may overwrite the changes that you save here. ",
      /^https?:\/\//.test(link) &&
        h("a", { href: link, target: "_blank", rel: "noreferrer" }, "View the policy source"),
    )
  );
}

async function current() {
  try {
    return /** @type {string} */ ((await get("/policy")).policy);
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return "";
    throw error;
  }
}

/**
 * @param {import("./types").App} app
 * @param {string} before
 */
function editor(app, before) {
  let saved = before;
  const draft = localStorage.getItem(DRAFT);
  const text = h("textarea", {
    spellcheck: "false",
    autocapitalize: "off",
    wrap: "off",
    "aria-label": "Policy",
    "aria-describedby": "verdict",
    readonly: !app.canChangeNetwork,
    value: draft ?? (saved || STARTER_POLICY),
  });
  const numbers = h("div", { class: "numbers", "aria-hidden": "true" });
  const verdict = h("div", { id: "verdict", role: "status" });
  const state = h("span", { class: "soft" });
  /** @type {Diagnostic[]} */
  let errors = [];
  const render = () => {
    const lines = text.value.split("\n").length;
    const wrong = new Set(errors.map(({ line }) => line));
    show(
      numbers,
      ...Array.from({ length: lines }, (_, n) => h("span", { class: wrong.has(n + 1) ? "wrong" : "" }, n + 1)),
    );
    numbers.scrollTop = text.scrollTop;
    state.textContent = text.value === saved ? "" : "Not saved. Your draft is kept on this device.";
  };
  const check = async () => {
    const checkedText = text.value;
    try {
      /** @type {{ warnings?: Diagnostic[] }} */
      const { warnings = [] } = await request("POST", "/policy/check", { policy: checkedText });
      if (checkedText !== text.value) return false;
      errors = [];
      show(
        verdict,
        h("p", {}, badge("This policy can be saved.", "good")),
        ...warnings.map((warning) => diagnostic(text, warning, [badge("Warning", "warn"), " ", warning.message])),
      );
    } catch (error) {
      if (checkedText !== text.value) return false;
      errors = parseErrors(error instanceof Error ? error.message : String(error));
      show(verdict, ...errors.map((entry) => diagnostic(text, entry, h("span", { class: "problem" }, entry.message))));
    }
    render();
    return errors.length === 0;
  };
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  text.addEventListener("input", () => {
    if (text.value === saved) localStorage.removeItem(DRAFT);
    else localStorage.setItem(DRAFT, text.value);
    render();
    clearTimeout(timer);
    timer = setTimeout(check, 500);
  });
  text.addEventListener("scroll", () => {
    numbers.scrollTop = text.scrollTop;
  });
  text.addEventListener("keydown", (event) => {
    // Tab indents, unless it follows Escape, so that keyboard users can leave the editor.
    if (event.key === "Tab" && !event.shiftKey && !text.dataset.leave) {
      event.preventDefault();
      text.setRangeText("  ", text.selectionStart, text.selectionEnd, "end");
      text.dispatchEvent(new Event("input"));
    }
    text.dataset.leave = event.key === "Escape" ? "yes" : "";
  });
  app.onLeave(() => clearTimeout(timer));
  app.onLeave(onResync(check));
  app.onLeave(
    onChange(async (change) => {
      if (!change.kinds.includes("policy")) return;
      const now = await current().catch(() => saved);
      if (now === saved) return;
      if (text.value === saved) text.value = now;
      else
        notify("Someone else changed the policy while you were editing. Review the differences before you save.", true);
      saved = now;
      render();
    }),
  );
  const save = writeButton(
    "Review and save",
    async () => {
      if (!(await check())) return;
      if (!(await review("Save this policy?", "Save", saved, text.value))) return;
      await request("PUT", "/policy", { policy: text.value });
      saved = text.value;
      localStorage.removeItem(DRAFT);
      notify("The policy was saved.");
      render();
    },
    { class: "main" },
  );
  const reset = button("Discard changes", async () => {
    if (
      text.value !== saved &&
      (await confirm({
        title: "Discard your changes?",
        text: "The editor will revert to the active policy.",
        action: "Discard",
      }))
    ) {
      text.value = saved;
      text.dispatchEvent(new Event("input"));
    }
  });
  render();
  void check();
  return h(
    "div",
    { class: "full" },
    h("div", { class: "editor" }, numbers, text),
    verdict,
    app.canChangeNetwork && h("div", { class: "bar" }, save, reset, state),
    previewForm(text),
  );
}

/**
 * Lists the rules in the editor that apply to a user or a destination.
 * @param {HTMLTextAreaElement} text
 */
function previewForm(text) {
  const output = h("div", { role: "status" });
  const subject = h("input", {
    id: "preview-subject",
    placeholder: "alice, 100.64.0.4:443 or svc:web:443",
    required: true,
  });
  const element = h(
    "form",
    { class: "bar" },
    h("label", { for: "preview-subject" }, "Rules for a user or destination"),
    subject,
    h("button", {}, "Preview"),
  );
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    try {
      /** @type {{ matches: { users: string[], ports: string[], lineNumber: number, postures?: string[] }[] }} */
      const { matches } = await request("POST", "/policy/explain/rules", {
        subject: subject.value.trim(),
        policy: text.value,
      });
      const rows = matches.map(({ users, ports, lineNumber: line, postures = [] }) => [
        line ? h("button", { type: "button", onclick: () => goToLine(text, line) }, `Line ${line}`) : "default",
        users.join(", "),
        ports.join(", "),
        postures.join(", "),
      ]);
      show(output, table(["Rule", "Sources", "Destinations", "Postures"], rows, "No rule applies."));
    } catch (error) {
      show(output, h("p", { class: "problem" }, error instanceof Error ? error.message : String(error)));
    }
  });
  text.addEventListener("input", () => show(output));
  return h("div", {}, element, output);
}

/**
 * Splits the message for a rejected policy, which has one error per line.
 * @param {string} text
 * @returns {Diagnostic[]}
 */
function parseErrors(text) {
  return text.split("\n").map((message) => {
    const position = /\(line (\d+), column \d+\)$/.exec(message) ?? /hujson: line (\d+),/.exec(message);
    return position ? { message, line: Number(position[1]) } : { message };
  });
}

/**
 * Shows an error or a warning, with a button that selects its line.
 * @param {HTMLTextAreaElement} text
 * @param {Diagnostic} entry
 * @param {import("./types").Children} content
 */
function diagnostic(text, { line }, content) {
  return h(
    "p",
    {},
    content,
    " ",
    line !== undefined && h("button", { type: "button", onclick: () => goToLine(text, line) }, `Go to line ${line}`),
  );
}

/**
 * @param {HTMLTextAreaElement} text
 * @param {number} line
 */
function goToLine(text, line) {
  const start =
    text.value
      .split("\n")
      .slice(0, line - 1)
      .join("\n").length + (line > 1 ? 1 : 0);
  const end = text.value.indexOf("\n", start);
  text.focus();
  text.setSelectionRange(start, end < 0 ? text.value.length : end);
  text.scrollTop = Math.max(0, (line - 5) * (text.scrollHeight / text.value.split("\n").length));
}

/**
 * Previews the effects of a policy and asks for confirmation.
 * @param {string} title
 * @param {string} action
 * @param {string} before
 * @param {string} after
 */
async function review(title, action, before, after) {
  /** @type {[import("./types").PolicyTests, import("./types").PolicyComparison]} */
  const [results, comparison] = await Promise.all([
    request("POST", "/policy/test", { policy: after }),
    request("POST", "/policy/compare", { policy: after }),
  ]);
  return dialog(title, (close) => [
    results.tests.length > 0 &&
      h(
        "p",
        {},
        results.failed
          ? badge(count(results.failed, "test fails", "tests fail"), "bad")
          : badge(count(results.passed, "test passes", "tests pass"), "good"),
      ),
    before === after ? h("p", {}, "No changes.") : changes(lineDiff(before, after)),
    h("h3", {}, "Who gains or loses access"),
    access(comparison),
    h("p", { class: "soft" }, "The new rules take effect within a second. You can roll back from the History tab."),
    h(
      "div",
      { class: "actions" },
      h("button", { type: "button", onclick: () => close(false), autofocus: true }, "Cancel"),
      h("button", { type: "button", class: "main", onclick: () => close(true) }, action),
    ),
  ]);
}

/** @param {import("./types").PolicyComparison} comparison */
function access({ changes: all, more, losingMachines, gainingMachines, complete }) {
  if (!all.length) return h("p", {}, complete ? "No changes in access." : "The policies are too large to compare.");
  return [
    h(
      "p",
      {},
      [
        losingMachines > 0 && `${count(losingMachines, "machine loses", "machines lose")} access.`,
        gainingMachines > 0 && `${count(gainingMachines, "machine gains", "machines gain")} access.`,
      ]
        .filter(Boolean)
        .join(" ") || "No existing machines are affected.",
    ),
    h(
      "ul",
      { class: "access", tabindex: "0", "aria-label": "Who gains or loses access" },
      all.map(({ change, text }) => h("li", { class: change }, text)),
      more > 0 && h("li", {}, `And ${count(more, "more change")}.`),
      !complete && h("li", {}, "The comparison is incomplete because the policies are too large."),
    ),
  ];
}

/** @param {import("./diff.js").Line[]} lines */
function changes(lines) {
  return h(
    "pre",
    { class: "diff", tabindex: "0" },
    lines.map(({ kind, text }) => h(kind === "+" ? "ins" : kind === "-" ? "del" : "span", {}, `${kind} ${text}\n`)),
  );
}

async function tests() {
  /** @type {import("./types").PolicyTests} */
  const { tests: all, passed, failed } = await request("POST", "/policy/test", {});
  return h(
    "div",
    {},
    all.length > 0 && h("p", {}, `${passed} passed, ${failed} failed.`),
    table(
      ["Line", "From", "Expected", "To", "Result"],
      all.map((test) => [
        String(test.line),
        test.source,
        test.expected,
        test.what,
        test.passed ? badge("passes", "good") : [badge("fails", "bad"), " ", test.fault],
      ]),
      'The policy has no tests. Add a "tests" section to assert access. Changes that break a test are rejected.',
    ),
  );
}

/**
 * @param {import("./types").App} app
 * @param {HTMLElement} container
 */
async function history(app, container) {
  /** @type {{ versions: import("./types").PolicyVersion[] }} */
  const { versions } = await get("/policy/history");
  show(
    container,
    table(
      ["Version", "Time", "Author", "Changes", ""],
      versions.map((entry) => [
        [entry.version, " ", entry.inForce && badge("active", "good")],
        relativeTime(entry.updatedAt),
        entry.author,
        entry.summary,
        h(
          "div",
          { class: "actions" },
          Number(entry.version) > 1 &&
            versions.some((other) => Number(other.version) === Number(entry.version) - 1) &&
            button("Show changes", async () => {
              const { diff } = await get(`/policy/diff?to=${entry.version}`);
              await dialog(`Changes in version ${entry.version}`, (close) => [
                changes(
                  diff
                    .split("\n")
                    .slice(2)
                    .map((/** @type {string} */ line) => ({ kind: line[0] ?? " ", text: line.slice(1) })),
                ),
                h("div", { class: "actions" }, h("button", { type: "button", onclick: () => close() }, "Close")),
              ]);
            }),
          app.canChangeNetwork &&
            !entry.inForce &&
            writeButton("Restore", async () => {
              const [now, { policy: old }] = await Promise.all([current(), get(`/policy/history/${entry.version}`)]);
              if (await review(`Restore version ${entry.version}?`, "Restore", now, old)) {
                await request("POST", "/policy/rollback", { version: entry.version });
                notify(`Version ${entry.version} was restored.`);
                await history(app, container);
              }
            }),
        ),
      ]),
      "No policy has been saved yet.",
    ),
  );
}
