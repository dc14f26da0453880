// Builds and updates elements. Strings always become text nodes, so text from users is never parsed as markup.

/** @typedef {Node | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | readonly (Leaf | readonly (Leaf | readonly Leaf[])[])[]} Child */
/** @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => unknown)>} Attributes */

const FOCUSABLE = "a[href], button, input, select, textarea, summary, [tabindex]";
let lastId = 0;

export function uniqueId() {
  return `id-${++lastId}`;
}

/**
 * @param {readonly Child[]} children
 * @returns {Node[]}
 */
function toNodes(children) {
  return children.flatMap(child => {
    if (Array.isArray(child)) return toNodes(child);
    if (child === null || child === undefined || child === false || child === "") return [];
    return child instanceof Node ? [child] : [document.createTextNode(String(child))];
  });
}

/**
 * @template {Element} E
 * @param {E} element
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name.replace(/^on/, ""), value);
    else if (value === true) element.setAttribute(name, name.startsWith("aria-") ? "true" : "");
    else if (value !== false && value !== null && value !== undefined) element.setAttribute(name, String(value));
  }
  element.append(...toNodes(children));
  return element;
}

/**
 * Creates an HTML element. A function among the attributes, such as `onclick`, becomes an event listener.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} [attributes]
 * @param {Child[]} children
 */
export function h(tag, attributes = {}, ...children) {
  return build(document.createElement(tag), attributes, children);
}

/**
 * @template {keyof SVGElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} [attributes]
 * @param {Child[]} children
 */
export function svg(tag, attributes = {}, ...children) {
  return build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/**
 * Replaces an element's children.
 * @param {Element} element
 * @param {Child[]} children
 */
export function fill(element, ...children) {
  element.replaceChildren(...toNodes(children));
}

/**
 * Replaces only the children that differ, so that a live update keeps the focus and the selected text.
 * @param {Element} element
 * @param {Child[]} children
 */
export function patch(element, ...children) {
  const focused = document.activeElement;
  const position =
    focused && element.contains(focused) ? [...element.querySelectorAll(FOCUSABLE)].indexOf(focused) : -1;
  const wanted = toNodes(children);
  wanted.forEach((node, index) => {
    const present = element.childNodes[index];
    if (!present) element.append(node);
    else if (!present.isEqualNode(node)) present.replaceWith(node);
  });
  while (element.childNodes.length > wanted.length) element.lastChild?.remove();
  if (position < 0 || document.activeElement === focused) return;
  const successor = focused?.isConnected ? focused : element.querySelectorAll(FOCUSABLE)[position];
  if (successor instanceof HTMLElement) successor.focus({ preventScroll: true });
}

/**
 * Sets the text only if it differs, because screen readers repeat a live region on every write.
 * @param {Node} node
 * @param {string} text
 */
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}
