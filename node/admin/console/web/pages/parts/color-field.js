// The field that gives a mount its own colour.

import { h } from "../../lib/dom.js";
import { checkbox, input } from "../../lib/form.js";

/** The colour that the picker shows while none is set. */
const FIRST_COLOR = "#4f3fd0";

/**
 * A colour picker cannot be empty, so a checkbox turns it on.
 * @param {string} hint
 */
export function colorField(hint) {
  const isOwn = checkbox("has_color", "Own colour", { hint });
  const box = /** @type {HTMLInputElement} */ (isOwn.querySelector("input"));
  const picker = input("station_color", { type: "color", "aria-label": "Colour" });
  /** The stored text and the picker's form of it. An untouched colour keeps its spelling. */
  let [stored, shown] = [/** @type {string | null} */ (null), FIRST_COLOR];
  box.addEventListener("change", () => {
    picker.hidden = !box.checked;
  });
  /** @param {string | null | undefined} value */
  function write(value) {
    const digits = (value ?? FIRST_COLOR).replace("#", "").toLowerCase();
    [stored, shown] = [value ?? null, `#${digits.length === 3 ? digits.replace(/./g, "$&$&") : digits}`];
    box.checked = Boolean(value);
    Object.assign(picker, { value: shown, hidden: !value });
  }
  const read = () => (box.checked ? (picker.value === shown && stored) || picker.value : null);
  return { element: h("div", { class: "field" }, isOwn, picker), write, read };
}
