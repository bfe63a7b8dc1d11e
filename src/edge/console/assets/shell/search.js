// The search dialog, which opens with Ctrl+K, Cmd+K or a slash.

import { debounce, h, show, uniqueId } from "../ui/dom.js";
import { count } from "../ui/format.js";
import { icon } from "../ui/icons.js";

/** @typedef {import("./sources.js").Source} Source */

/** How long typing must pause before the sources are queried. */
const DELAY = 120;
/** Stays within the API's limits on search text, even with multibyte characters. */
const MAX_LENGTH = 80;

/**
 * Creates the button that opens the search. The shortcuts work while it is on the page.
 * @param {string} label
 * @param {() => Source[] | Promise<Source[]>} sources Called each time the search opens.
 */
export function searchButton(label, sources) {
  const shortcut = h("kbd", { "aria-hidden": "true" }, /Mac|iP/.test(navigator.platform) ? "⌘K" : "Ctrl K");
  const onclick = () => openSearch("Search", label, sources());
  const props = { type: "button", id: "search", title: "Search", "aria-keyshortcuts": "Control+K Meta+K /" };
  return h("button", { ...props, onclick }, icon("search"), h("span", {}, "Search"), shortcut);
}

/** @type {(title: string, label: string, sources: Source[] | Promise<Source[]>) => void} */
export const openSearch = (title, label, sources) => new Search(label, sources).open(title);

addEventListener("keydown", (event) => {
  const [target] = event.composedPath();
  const isTyping = target instanceof Element && target.matches(":read-write, select");
  const isShortcut = event.ctrlKey || event.metaKey ? event.key === "k" : event.key === "/" && !isTyping;
  const trigger = document.getElementById("search");
  if (!isShortcut || !trigger || event.defaultPrevented) return;
  event.preventDefault();
  if (!document.querySelector("dialog[open]")) trigger.click();
});

class Search {
  #list = h("div", { id: "search-results", role: "listbox", "aria-label": "Results", tabindex: "-1" });
  #input = h("input", {
    role: "combobox",
    "aria-controls": this.#list.id,
    "aria-autocomplete": "list",
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: "false",
    maxlength: MAX_LENGTH,
  });
  #status = h("span", { role: "status" });
  #dialog = h("dialog", { class: "search" });
  /** @type {Source[] | undefined} */
  #sources;
  /** The dialog opens before its sources are loaded, so that no typing is lost. */
  #loaded;
  /** The text of the latest query. @type {string | null} */
  #text = null;
  /** Resolves when the latest query's first result is final. */
  #ready = Promise.resolve();
  /** Whether the user has moved the selection since the latest query. */
  #hasMoved = false;

  /**
   * @param {string} label
   * @param {Source[] | Promise<Source[]>} sources
   */
  constructor(label, sources) {
    this.#loaded = Promise.resolve(sources).then(
      (loaded) => {
        this.#sources = loaded;
        this.#update();
      },
      () => show(this.#status, "Could not load the search. Reload the page."),
    );
    this.#input.ariaLabel = this.#input.placeholder = label;
    this.#input.addEventListener(
      "input",
      debounce(() => this.#update(), DELAY),
    );
    this.#input.addEventListener("keydown", (event) => this.#handleKey(event));
    this.#dialog.addEventListener("close", () => this.#dialog.remove());
    this.#dialog.addEventListener("click", ({ target }) => {
      if (target === this.#dialog || (target instanceof Element && target.closest("a"))) this.#dialog.close();
    });
  }

  /** @param {string} title */
  open(title) {
    this.#dialog.ariaLabel = title;
    const keys = Object.entries({ "↑↓": "Select", Enter: "Open", Esc: "Close" });
    const hints = keys.map(([key, action]) => h("span", { class: "hide-on-phone" }, h("kbd", {}, key), " ", action));
    show(
      this.#dialog,
      h("div", { class: "search-field" }, icon("search"), this.#input),
      this.#list,
      h("div", { class: "search-footer" }, this.#status, hints),
    );
    document.body.append(this.#dialog);
    this.#dialog.showModal();
  }

  /** Queries all sources. Each one fills its own group, so that a slow source does not hold up the others. */
  #update() {
    const text = this.#input.value.trim();
    if (!this.#sources || text === this.#text) return;
    this.#text = text;
    this.#hasMoved = false;
    this.#status.textContent = "Searching…";
    show(this.#list);
    this.#select(undefined);
    const sources = this.#sources.filter((source) => text || source.isDefault);
    const counts = sources.map((source) => this.#fill(source, text));
    this.#ready = (async () => {
      for (const found of counts) if (await found) return;
    })();
    void Promise.all(counts).then((all) => {
      if (text !== this.#text) return;
      const failed = sources.filter((_, n) => all[n] === null).map(({ title }) => title.toLowerCase());
      const total = this.#options().length;
      const summary = total ? count(total, "result") : `No results for “${text}”`;
      show(
        this.#status,
        text ? summary : "Type to search",
        failed.length > 0 && `. Could not search: ${failed.join(", ")}.`,
      );
    });
  }

  /**
   * Shows the results of a source. Returns their number, or null if the source failed.
   * @param {Source} source
   * @param {string} text
   */
  async #fill(source, text) {
    const group = this.#list.appendChild(h("div", { role: "group", "aria-label": source.title }));
    const results = await source.find(text).catch(() => null);
    if (!results || !group.isConnected) return null;
    show(
      group,
      results.map((result) => this.#option(source, result)),
    );
    if (!this.#hasMoved) this.#select(this.#options()[0]);
    return results.length;
  }

  /**
   * @param {Source} source
   * @param {import("./sources.js").Result} result
   */
  #option(source, { href, title, detail, icon: name = source.icon }) {
    const target = source.opensTab && "_blank";
    const option = h(
      "a",
      { id: uniqueId(), role: "option", tabindex: "-1", href, target },
      icon(name),
      h("span", { class: "truncate" }, title),
      h("small", { class: "truncate" }, detail),
    );
    option.addEventListener("pointermove", () => this.#move(option));
    return option;
  }

  #options() {
    return [...this.#list.querySelectorAll("a")];
  }

  /** @param {HTMLElement | undefined} selected */
  #select(selected) {
    for (const option of this.#options()) option.ariaSelected = String(option === selected);
    this.#input.setAttribute("aria-activedescendant", selected?.id ?? "");
    this.#input.ariaExpanded = String(Boolean(selected));
    this.#list.hidden = !selected;
  }

  /** @param {HTMLElement | undefined} option */
  #move(option) {
    this.#hasMoved = Boolean(option);
    this.#select(option);
  }

  /** @param {KeyboardEvent} event */
  async #handleKey(event) {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key];
    if (step === undefined || event.isComposing) return;
    event.preventDefault();
    await this.#loaded;
    // Enter must not open a result of the text as it was a moment ago.
    this.#update();
    const text = this.#text;
    // An arrow key waits only if there is nothing to select yet.
    if (step ? this.#options().length === 0 : !this.#hasMoved) await this.#ready;
    if (!this.#dialog.open || text !== this.#text) return;
    const options = this.#options();
    const option = options.at(
      (options.findIndex(({ ariaSelected }) => ariaSelected === "true") + step) % options.length,
    );
    this.#move(option);
    if (step) option?.scrollIntoView({ block: "nearest" });
    else option?.click();
  }
}
