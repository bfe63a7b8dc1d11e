// DOM helpers. Strings are always inserted as text, never as HTML, so user input cannot inject scripts.

/** @typedef {import("../types").Children} Children */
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

let lastId = 0;

/** Returns an element ID that is unique in the document. */
export function uniqueId() {
  lastId += 1;
  return `element-${lastId}`;
}

/**
 * Returns a function that calls `action` once its own calls have paused for `delay` milliseconds.
 * @template {unknown[]} A
 * @param {(...args: A) => unknown} action
 * @param {number} delay
 * @returns {(...args: A) => void}
 */
export function debounce(action, delay) {
  let timer = 0;
  return (...args) => {
    clearTimeout(timer);
    timer = setTimeout(() => action(...args), delay);
  };
}
