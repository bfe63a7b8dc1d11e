// DOM helpers. Strings are always inserted as text, never as HTML, so user input cannot inject scripts.

/** @typedef {import("./types").Children} Children */
/** @typedef {Record<string, unknown>} Props */

const SVG = "http://www.w3.org/2000/svg";

/**
 * Creates an HTML element. Properties that start with `on` become event handlers, and the others become attributes.
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Props} [props]
 * @param {...Children} children
 * @returns {HTMLElementTagNameMap[T]}
 */
export function h(tag, props = {}, ...children) {
  const element = document.createElement(tag);
  fill(element, props, children);
  return element;
}

/**
 * Creates an SVG element.
 * @param {string} tag
 * @param {Props} [props]
 * @param {...Children} children
 * @returns {SVGElement}
 */
export function svg(tag, props = {}, ...children) {
  const element = /** @type {SVGElement} */ (document.createElementNS(SVG, tag));
  fill(element, props, children);
  return element;
}

/**
 * @param {Element} element
 * @param {Props} props
 * @param {Children[]} children
 */
function fill(element, props, children) {
  for (const [name, value] of Object.entries(props)) {
    if (value === null || value === undefined || value === false) continue;
    if (name.startsWith("on")) {
      element.addEventListener(name.slice(2), /** @type {EventListener} */ (value));
    } else if (name === "value" && (element instanceof HTMLTextAreaElement || element instanceof HTMLSelectElement)) {
      element.value = String(value);
    } else {
      element.setAttribute(name, value === true ? "" : String(value));
    }
  }
  element.append(...flat(children).map(toNode));
  if (element instanceof HTMLSelectElement && props.value !== undefined) element.value = String(props.value);
}

/**
 * @param {Children[]} children
 * @returns {(Node | string | number)[]}
 */
function flat(children) {
  return /** @type {unknown[]} */ (children).flat(Infinity).filter(isRenderable);
}

/**
 * @param {unknown} child
 * @returns {child is Node | string | number}
 */
function isRenderable(child) {
  return child !== null && child !== undefined && child !== false;
}

/** @param {Node | string | number} child */
function toNode(child) {
  return child instanceof Node ? child : String(child);
}

/**
 * Replaces the children of an element.
 * @param {Element} element
 * @param {...Children} children
 */
export function show(element, ...children) {
  element.replaceChildren(...flat(children).map(toNode));
}

/**
 * Creates a button that ignores clicks while its action is running, and displays any error.
 * @param {string} label
 * @param {() => unknown} action
 * @param {Props} [props]
 */
export function button(label, action, props = {}) {
  const element = h("button", { type: "button", ...props }, label);
  element.addEventListener("click", async () => {
    if (element.getAttribute("aria-busy")) return;
    element.setAttribute("aria-busy", "true");
    try {
      await action();
    } catch (error) {
      notify(error instanceof Error ? error.message : String(error), true);
    } finally {
      element.removeAttribute("aria-busy");
    }
  });
  return element;
}

/** The reason that changes are disabled, or an empty string. */
let readOnlyReason = "";

/**
 * Marks a control that needs a quorum, so that it is disabled during an outage.
 * @param {HTMLButtonElement} control
 */
export function markAsWrite(control) {
  control.dataset.writes = "";
  control.disabled = Boolean(readOnlyReason);
  control.title = readOnlyReason;
  return control;
}

/**
 * Creates a button for a write action.
 * @param {string} label
 * @param {() => unknown} action
 * @param {Props} [props]
 */
export function writeButton(label, action, props = {}) {
  return markAsWrite(button(label, action, props));
}

/**
 * Disables all write controls, or enables them if the reason is empty.
 * @param {string} reason
 */
export function setReadOnly(reason) {
  if (reason === readOnlyReason) return;
  readOnlyReason = reason;
  for (const control of document.querySelectorAll("[data-writes]"))
    markAsWrite(/** @type {HTMLButtonElement} */ (control));
}

/**
 * Renders text with a copy button.
 * @param {string} text
 */
export function copyable(text) {
  const code = h("code", { tabindex: "0" }, text);
  const copy = button("Copy", async () => {
    copy.textContent = (await copyToClipboard(text, code)) ? "Copied" : "Press Ctrl+C";
    setTimeout(() => {
      copy.textContent = "Copy";
    }, 2000);
  });
  return h("div", { class: "command" }, code, copy);
}

/**
 * @param {string} text
 * @param {HTMLElement} element
 */
async function copyToClipboard(text, element) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // The clipboard API requires TLS, so select the text instead.
    getSelection()?.selectAllChildren(element);
    return false;
  }
}

/**
 * Shows a notification, which screen readers announce.
 * @param {string} text
 * @param {boolean} [isError]
 */
export function notify(text, isError = false) {
  const container = document.querySelector("#notices") ?? document.body.appendChild(h("div", { id: "notices" }));
  const close = h("button", { type: "button", "aria-label": "Close", onclick: () => notice.remove() }, "×");
  const notice = h(
    "div",
    { class: isError ? "notice bad" : "notice", role: isError ? "alert" : "status" },
    text,
    close,
  );
  container.append(notice);
  if (!isError) setTimeout(() => notice.remove(), 5000);
}

/**
 * Asks the user to confirm a destructive action.
 * @param {{ title: string, text: string, action: string }} question
 * @returns {Promise<boolean>}
 */
export function confirm({ title, text, action }) {
  return dialog(title, (close) => [
    h("p", {}, text),
    h(
      "div",
      { class: "actions" },
      h("button", { type: "button", onclick: () => close(false), autofocus: true }, "Cancel"),
      h("button", { type: "button", class: "danger", onclick: () => close(true) }, action),
    ),
  ]).then((result) => result === true);
}

/**
 * Shows a form in a dialog. If `submit` fails, the form shows the error and keeps the input.
 * @param {string} title
 * @param {{ name: string, label: string, value?: string, hint?: string, type?: string, options?: string[], required?: boolean, checked?: boolean, heading?: string }[]} fields
 * @param {string} action
 * @param {(values: Record<string, string>) => Promise<unknown>} submit
 */
export function form(title, fields, action, submit) {
  return dialog(title, (close) => {
    const problem = h("p", { class: "problem", role: "alert" });
    const inputs = fields.map((field) => {
      const props = { name: field.name, id: `field-${field.name}`, required: field.required, value: field.value };
      if (field.options)
        return h(
          "select",
          props,
          field.options.map((option) => h("option", { selected: option === field.value }, option)),
        );
      const type = field.type ?? "text";
      return h("input", { ...props, type, checked: field.checked, autocomplete: "off", spellcheck: "false" });
    });
    const element = h(
      "form",
      {},
      fields.map((field, n) => [
        field.heading && h("h3", {}, field.heading),
        field.type === "checkbox"
          ? h("label", { class: "check" }, inputs[n], " ", field.label, field.hint && h("small", {}, ` ${field.hint}`))
          : [
              h("label", { for: `field-${field.name}` }, field.label),
              inputs[n],
              field.hint && h("small", {}, field.hint),
            ],
      ]),
      problem,
      h(
        "div",
        { class: "actions" },
        h("button", { type: "button", onclick: () => close(undefined) }, "Cancel"),
        markAsWrite(h("button", { type: "submit", class: "main" }, action)),
      ),
    );
    element.addEventListener("submit", async (event) => {
      event.preventDefault();
      const values = Object.fromEntries(
        inputs.map((input) => [
          input.name,
          input instanceof HTMLInputElement && input.type === "checkbox" ? String(input.checked) : input.value.trim(),
        ]),
      );
      try {
        close(await submit(values));
      } catch (error) {
        problem.textContent = error instanceof Error ? error.message : String(error);
        problem.scrollIntoView({ block: "nearest" });
      }
    });
    return [element];
  });
}

/**
 * Shows a secret that cannot be retrieved later.
 * @param {string} title
 * @param {string} secret
 * @param {...Children} children
 */
export function reveal(title, secret, ...children) {
  return dialog(title, (close) => [
    h("p", {}, "Copy it now. It will not be shown again."),
    copyable(secret),
    ...children,
    h("div", { class: "actions" }, h("button", { type: "button", class: "main", onclick: () => close() }, "Done")),
  ]);
}

/**
 * @param {string} title
 * @param {(close: (result?: unknown) => void) => Children[]} content
 * @returns {Promise<unknown>}
 */
export function dialog(title, content) {
  return new Promise((resolve) => {
    const element = h("dialog", { "aria-labelledby": "dialog-title" });
    /** @param {unknown} result */
    const close = (result) => {
      element.remove();
      resolve(result);
    };
    element.addEventListener("cancel", () => close(undefined));
    show(element, h("h2", { id: "dialog-title" }, title), content(close));
    document.body.append(element);
    element.showModal();
  });
}

/**
 * Renders a relative time, with the absolute time as its tooltip.
 * @param {string | null | undefined} time
 */
export function relativeTime(time) {
  if (!time || time.startsWith("0001-")) return h("span", { class: "soft" }, "never");
  const seconds = (new Date(time).getTime() - Date.now()) / 1000;
  /** @type {[Intl.RelativeTimeFormatUnit, number][]} */
  const units = [
    ["year", 31536000],
    ["month", 2592000],
    ["day", 86400],
    ["hour", 3600],
    ["minute", 60],
  ];
  const [unit, length] = units.find(([, shortest]) => Math.abs(seconds) >= shortest) ?? ["second", 1];
  const formatter = new Intl.RelativeTimeFormat("en", { numeric: "auto" });
  return h(
    "time",
    { datetime: time, title: new Date(time).toLocaleString() },
    formatter.format(Math.round(seconds / length), /** @type {Intl.RelativeTimeFormatUnit} */ (unit)),
  );
}

/**
 * Formats a count with a singular or plural noun.
 * @param {number} number
 * @param {string} singular
 * @param {string} [plural]
 */
export function count(number, singular, plural = `${singular}s`) {
  return `${number} ${number === 1 ? singular : plural}`;
}

/**
 * Formats a number of bytes with a unit.
 * @param {number} bytes
 */
export function size(bytes) {
  const units = ["bytes", "KB", "MB", "GB", "TB"];
  const exponent = Math.min(units.length - 1, bytes < 1 ? 0 : Math.floor(Math.log10(bytes) / 3));
  return `${(bytes / 1000 ** exponent).toFixed(exponent && bytes / 1000 ** exponent < 10 ? 1 : 0)} ${units[exponent]}`;
}

/**
 * Renders a table. All rows are added to the DOM, so avoid it for very long lists.
 * @param {string[]} headers
 * @param {Children[][]} rows
 * @param {string} empty The text to show if there are no rows.
 */
export function table(headers, rows, empty) {
  if (!rows.length) return h("p", { class: "empty" }, empty);
  // Narrow windows show rows as cards (style.css), so screen readers need explicit roles to recognize the table.
  return h(
    "div",
    { class: "scroll", tabindex: "0", role: "region", "aria-label": headers[0] },
    h(
      "table",
      { role: "table" },
      h(
        "thead",
        { role: "rowgroup" },
        h(
          "tr",
          { role: "row" },
          headers.map((header) =>
            header ? h("th", { scope: "col", role: "columnheader" }, header) : h("td", { role: "cell" }),
          ),
        ),
      ),
      h(
        "tbody",
        { role: "rowgroup" },
        rows.map((row) =>
          h(
            "tr",
            { role: "row" },
            row.map((cell, n) => h("td", { role: "cell", "data-head": headers[n] || null }, cell)),
          ),
        ),
      ),
    ),
  );
}

/**
 * @param {string} text
 * @param {"good" | "bad" | "warn" | ""} [kind]
 */
export function badge(text, kind = "") {
  return h("span", { class: `badge ${kind}` }, text);
}

/** Returns the badge for an online machine, which reads "was online" while the data is stale. */
export function onlineBadge() {
  return h("span", { class: "badge good" }, h("span", { class: "if-stale" }, "was "), "online");
}
