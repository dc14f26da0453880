// Short messages about the result of an action.

import { h } from "./dom.js";
import { icon } from "./icons.js";

/** Errors stay until they are dismissed. */
const SHOWN_MS = 6000;
const TOASTS_MAX = 3;

const toasts = h("div", { class: "toasts", "aria-live": "polite" });
const announcements = h("div", { class: "visually-hidden", "aria-live": "polite" });
document.body.append(toasts, announcements);

/**
 * @param {string | HTMLElement} text
 * @param {import("./ui.js").Tone} [tone]
 */
export function toast(text, tone = "ok") {
  const dismiss = h("button", { type: "button", class: "button quiet small", "aria-label": "Dismiss" }, icon("close"));
  const element = h(
    "div",
    { class: `toast tone-${tone}` },
    icon(tone === "ok" ? "check" : "alert"),
    h("p", {}, text),
    dismiss,
  );
  dismiss.addEventListener("click", () => element.remove());
  toasts.append(element);
  if (toasts.childElementCount > TOASTS_MAX) toasts.firstElementChild?.remove();
  if (tone !== "bad") setTimeout(() => element.remove(), SHOWN_MS);
}

export function clearToasts() {
  toasts.replaceChildren();
}

/**
 * Has screen readers speak the text.
 * @param {string} text
 */
export function announce(text) {
  announcements.replaceChildren(h("p", {}, text));
}
