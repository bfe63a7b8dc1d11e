// A control for choosing tags, or other names from a list.

import { button, iconButton } from "./buttons.js";
import { h, show } from "./dom.js";

const MAX_SUGGESTIONS = 8;

/** @type {import("./types").Vocabulary} */
const TAGS = { noun: "tag", prefix: "tag:", unknown: "is not defined in the policy." };

/**
 * Creates a tag picker. Text that is typed but not confirmed is part of the value, so it is never dropped.
 * @param {{ id: string, options: readonly string[], value?: string[], allowNew?: boolean, required?: boolean,
 *   vocabulary?: import("./types").Vocabulary }} options
 */
export function tagPicker({ id, options, value: initial = [], allowNew, required, vocabulary = TAGS }) {
  const { noun, prefix } = vocabulary;
  let chosen = initial;
  const input = h("input", {
    id,
    placeholder: `Add a ${noun}`,
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: "false",
  });
  const chips = h("span", { class: "tag-chips" });
  const suggestions = h("div", { class: "tag-suggestions" });
  const problem = h("p", { class: "problem", role: "alert" });

  const value = () => [...new Set([...chosen, ...parseNames(input.value, prefix)])];
  /** @type {(tags: string[], text: string) => void} */
  const set = (tags, text) => {
    chosen = tags;
    input.value = text;
    input.focus();
    input.dispatchEvent(new Event("input", { bubbles: true }));
  };
  const render = () => {
    const [, earlier = "", word = ""] = /^(.*?)([^\s,]*)$/.exec(input.value) ?? [];
    const matches = options
      .filter((tag) => !chosen.includes(tag) && tag.toLowerCase().includes(word.toLowerCase()))
      .slice(0, MAX_SUGGESTIONS);
    const unknown = !allowNew && value().find((tag) => !options.includes(tag) && !initial.includes(tag));
    const error = unknown ? `${unknown} ${vocabulary.unknown}` : "";
    input.setCustomValidity(error || (required && !value().length ? `Choose at least one ${noun}.` : ""));
    // The beginning of a valid tag is not reported until the form is submitted.
    problem.textContent = word && matches.length ? "" : error;
    show(
      chips,
      chosen.map((tag) =>
        chip(tag, () =>
          set(
            chosen.filter((other) => other !== tag),
            input.value,
          ),
        ),
      ),
    );
    show(
      suggestions,
      matches.map((tag) => button(tag, () => set([...chosen, tag], earlier), { icon: "plus", class: "small" })),
    );
  };
  input.addEventListener("input", render);
  input.addEventListener("paste", () =>
    setTimeout(() => input.validity.valid && /\S[\s,]+\S/.test(input.value) && set(value(), "")),
  );
  input.addEventListener("invalid", (event) => {
    event.preventDefault();
    problem.textContent = input.validationMessage;
    input.focus();
  });
  input.addEventListener("keydown", (event) => {
    if (event.key === "Backspace" && !input.value && !event.repeat) set(chosen.slice(0, -1), "");
    if (!["Enter", ",", " "].includes(event.key) || !input.value) return;
    event.preventDefault();
    if (input.validity.valid) set(value(), "");
    else if (event.key === "Enter") suggestions.querySelector("button")?.click();
  });
  render();
  const element = h("div", {}, h("div", { class: "tag-input" }, chips, input), suggestions, problem);
  return { element, input, value };
}

/**
 * @param {string} text
 * @param {string} prefix
 */
function parseNames(text, prefix) {
  return (text.match(/[^\s,]+/g) ?? []).map((word) => (word.startsWith(prefix) ? word : prefix + word));
}

/**
 * @param {string} tag
 * @param {() => void} remove
 */
function chip(tag, remove) {
  return h("span", { class: "tag-chip" }, tag, iconButton("x", `Remove ${tag}`, remove, { class: "small" }));
}
