// The field that lists the steps of a clock.

import { fill, h } from "../../lib/dom.js";
import { InvalidFields, field, select } from "../../lib/form.js";
import { table } from "../../lib/table.js";
import { announce } from "../../lib/toast.js";
import { button } from "../../lib/ui.js";
import { roleText } from "../parts/playlist-summary.js";

/**
 * @param {string[]} stored
 * @param {() => Api.PlaylistInfo[]} candidates The playlists that may be a step. `offer` reads them again.
 */
export function stepsField(stored, candidates) {
  /** A playlist may be several steps, so each step has a key of its own. */
  const steps = stored.map((name, key) => ({ name, key }));
  let nextKey = steps.length;
  /** @typedef {(typeof steps)[number]} Step */
  /** @param {string} message */
  const changed = message => {
    list.update([...steps]);
    // The form then counts as unsaved.
    list.element.dispatchEvent(new Event("input", { bubbles: true }));
    announce(message);
  };
  /** @type {(step: Step, label: string, distance: number) => HTMLElement} */
  const moveButton = (step, label, distance) => {
    const move = () => {
      const from = steps.indexOf(step);
      if (!steps[from + distance]) return;
      steps.splice(from + distance, 0, ...steps.splice(from, 1));
      changed(`${step.name} is now step ${from + distance + 1}.`);
      // The buttons were replaced. The focus follows the step, so that the same key moves it further.
      const successor = list.element.querySelector(`[data-move="${step.key} ${distance}"]`);
      if (successor instanceof HTMLElement) successor.focus();
    };
    const index = steps.indexOf(step);
    const element = button(label, move, { small: true, ariaLabel: `${label} step ${index + 1}, ${step.name}` });
    element.dataset.move = `${step.key} ${distance}`;
    element.setAttribute("aria-disabled", String(!steps[index + distance]));
    return element;
  };
  /** @param {Step} step */
  const remove = step => {
    steps.splice(steps.indexOf(step), 1);
    changed(`Removed ${step.name}.`);
  };
  /** @type {{element: HTMLElement, update: (rows: Step[]) => void}} */
  const list = table({
    label: "Steps",
    // A step that moves must not leave the page.
    pageSize: Number.MAX_SAFE_INTEGER,
    key: step => step.key,
    columns: [
      {
        label: "Step",
        wide: true,
        cell: step => {
          const playlist = candidates().find(({ name }) => name === step.name);
          return [
            h("strong", {}, `${steps.indexOf(step) + 1}. ${step.name}`),
            playlist && h("div", { class: "muted small" }, roleText(playlist)),
          ];
        },
      },
      {
        label: "Actions",
        actions: true,
        cell: step =>
          h(
            "div",
            { class: "row" },
            moveButton(step, "Move up", -1),
            moveButton(step, "Move down", 1),
            button("Remove", () => remove(step), {
              small: true,
              kind: "danger",
              ariaLabel: `Remove step ${steps.indexOf(step) + 1}, ${step.name}`,
            }),
          ),
      },
    ],
  });
  const choice = select("step", []);
  const offer = () => {
    const names = candidates().map(playlist => playlist.name);
    fill(choice, [...select("step", names).options]);
    list.update([...steps]);
  };
  const add = () => {
    if (!choice.value) throw new Error("A clock takes its tracks from other playlists. Create those first.");
    steps.push({ name: choice.value, key: nextKey++ });
    changed(`Added ${choice.value} as step ${steps.length}.`);
  };
  offer();
  const about =
    "The clock takes one track from each step in turn, and then starts again. Each step follows the Playback settings of its own playlist. If you make it inserts below, it plays all its steps as one break.";
  return {
    element: h(
      "fieldset",
      { class: "form", "data-field": "clock" },
      h("p", { class: "hint" }, about),
      list.element,
      h(
        "div",
        { class: "toolbar" },
        field("Playlist for the next step", choice),
        button("Add step", add, { icon: "plus" }),
      ),
    ),
    offer,
    read() {
      if (steps.length === 0) throw new InvalidFields({ control: choice, message: "A clock needs at least one step." });
      return steps.map(step => step.name);
    },
  };
}
