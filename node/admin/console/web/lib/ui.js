// The building blocks of pages.

import { errorView } from "./advice.js";
import { isAbort } from "./api.js";
import { h, setText, uniqueId } from "./dom.js";
import { icon } from "./icons.js";
import { toast } from "./toast.js";

/** @typedef {import("./dom.js").Child} Child */
/** @typedef {"ok" | "warn" | "bad" | "info" | "neutral" | "live"} Tone */
/** @typedef {{kind?: "primary" | "danger" | "quiet", icon?: string, small?: boolean, ariaLabel?: string}} ButtonOptions */

const COPIED_SHOWN_MS = 2500;

/**
 * @param {string} title
 * @param {{description?: Child, actions?: Child}} [options]
 */
export function pageHeader(title, { description, actions } = {}) {
  return h(
    "div",
    { class: "page-header" },
    h("div", {}, h("h1", { tabindex: -1 }, title), description && h("p", { class: "muted" }, description)),
    actions && h("div", { class: "row" }, actions),
  );
}

/**
 * @param {string | null | {title: string, description?: Child, actions?: Child}} heading
 * @param {Child[]} children
 */
export function card(heading, ...children) {
  if (heading === null) return h("div", { class: "card" }, ...children);
  const { title, description, actions } = typeof heading === "string" ? { title: heading } : heading;
  const id = uniqueId();
  return h(
    "section",
    { class: "card", "aria-labelledby": id },
    h(
      "div",
      { class: "card-header" },
      h("div", {}, h("h2", { id }, title), description && h("p", { class: "muted" }, description)),
      actions && h("div", { class: "row" }, actions),
    ),
    ...children,
  );
}

/**
 * A section that is closed until the user opens it.
 * @param {{title: string, summary?: Child, open?: boolean}} heading
 * @param {Child[]} children
 */
export function fold({ title, summary, open }, ...children) {
  return h(
    "details",
    { class: "fold", open },
    h("summary", {}, icon("right"), h("strong", {}, title), " ", h("span", { class: "muted small" }, summary)),
    h("div", { class: "form" }, ...children),
  );
}

/** @param {ButtonOptions} options */
function buttonAttributes({ kind, small, ariaLabel }) {
  return { class: ["button", kind, small && "small"].filter(Boolean).join(" "), "aria-label": ariaLabel };
}

/**
 * Runs the action unless the control is already busy. The control is not disabled, because it would lose the focus.
 * @param {HTMLElement} control
 * @param {() => unknown} action
 */
export async function whileBusy(control, action) {
  if (control.hasAttribute("aria-busy")) return;
  control.setAttribute("aria-busy", "true");
  try {
    await action();
  } finally {
    control.removeAttribute("aria-busy");
  }
}

/** @param {unknown} error */
export function showError(error) {
  if (!isAbort(error)) toast(errorView(error), "bad");
}

/**
 * A button that is busy while its action runs, and shows the action's error as a toast.
 * @param {string} label
 * @param {(event: MouseEvent) => unknown} onClick
 * @param {ButtonOptions} [options]
 */
export function button(label, onClick, options = {}) {
  const element = h(
    "button",
    { type: "button", ...buttonAttributes(options) },
    options.icon && icon(options.icon),
    label,
  );
  element.addEventListener("click", event => whileBusy(element, () => onClick(event)).catch(showError));
  return element;
}

/**
 * @param {string} label
 * @param {string} href
 * @param {ButtonOptions} [options]
 */
export function linkButton(label, href, options = {}) {
  return h("a", { href, ...buttonAttributes(options) }, options.icon && icon(options.icon), label);
}

/**
 * @param {string} text
 * @param {Tone} [tone]
 */
export function badge(text, tone = "neutral") {
  return h("span", { class: `badge tone-${tone}` }, text);
}

/**
 * @param {Tone} tone
 * @param {Child[]} children
 */
export function notice(tone, ...children) {
  const name = { ok: "check", warn: "alert", bad: "alert", info: "info", neutral: "info", live: "radio" }[tone];
  return h("div", { class: `notice tone-${tone}` }, icon(name), h("div", {}, ...children));
}

/** @param {{icon?: string, title: Child, text?: Child, action?: Child}} content */
export function emptyState({ icon: name = "info", title, text, action }) {
  return h(
    "div",
    { class: "empty" },
    h("span", { class: "empty-icon" }, icon(name)),
    h("p", { class: "empty-title" }, title),
    text && h("p", { class: "muted" }, text),
    action,
  );
}

/**
 * A headline figure, for an element of class `stats`.
 * @param {string} label
 * @param {Child} value
 * @param {Child} [hint]
 */
export function stat(label, value, hint) {
  return h(
    "dl",
    { class: "stat" },
    h("dt", {}, label),
    h("dd", { class: "stat-value" }, value),
    hint && h("dd", { class: "muted small" }, hint),
  );
}

/**
 * A list of labelled values. Rows without a value are left out.
 * @param {[string, Child][]} rows
 */
export function facts(rows) {
  const shown = rows.filter(([, value]) => value || value === 0);
  return h(
    "dl",
    { class: "facts" },
    shown.flatMap(([label, value]) => [h("dt", {}, label), h("dd", {}, value)]),
  );
}

/**
 * @param {string} label
 * @param {{label: string, href: string, current?: boolean}[]} links
 */
export function tabs(label, links) {
  return h(
    "nav",
    { class: "tabs", "aria-label": label },
    links.map(link => h("a", { href: link.href, "aria-current": link.current && "page" }, link.label)),
  );
}

/**
 * A bar that shows how much of a capacity is in use.
 * @param {number} fraction
 * @param {string} label
 */
export function meter(fraction, label) {
  const percent = Math.round(100 * Math.min(1, Math.max(0, fraction || 0)));
  const tone = percent >= 95 ? "bad" : percent >= 80 ? "warn" : "ok";
  const bar = h("span");
  bar.style.width = `${percent}%`;
  return h("span", { class: `meter tone-${tone}`, role: "meter", "aria-label": label, "aria-valuenow": percent }, bar);
}

/**
 * Copies an element's text, and returns whether that worked. The text stays selected, for copying it by hand.
 * @param {HTMLElement} element
 */
async function copyText(element) {
  getSelection()?.selectAllChildren(element);
  // Browsers offer the Clipboard API only over HTTPS and on loopback.
  if (!navigator.clipboard) return document.execCommand("copy");
  return navigator.clipboard.writeText(element.textContent ?? "").then(
    () => true,
    () => document.execCommand("copy"),
  );
}

/**
 * Read-only text with a button that copies it.
 * @param {string} label
 * @param {string} text
 * @param {{multiline?: boolean}} [options]
 */
export function copyField(label, text, { multiline = false } = {}) {
  const id = uniqueId();
  const value = h("code", {}, text);
  const result = h("span", { class: "copy-result small", "aria-live": "polite" });
  const copy = button(
    "Copy",
    async () => {
      setText(result, (await copyText(value)) ? "Copied" : "Press Ctrl+C to copy");
      setTimeout(() => setText(result, ""), COPIED_SHOWN_MS);
    },
    { kind: "quiet", icon: "copy", small: true, ariaLabel: `Copy ${label}` },
  );
  return h(
    "div",
    { class: multiline ? "copy-field multiline" : "copy-field", role: "group", "aria-labelledby": id },
    h("div", { class: "copy-label" }, h("span", { id, class: "label" }, label), result),
    h("div", { class: "copy-box" }, value, copy),
  );
}
