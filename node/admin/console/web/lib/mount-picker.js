// The choice of a mount, for pages that show one mount at a time.

import { field, select } from "./form.js";
import { canCreateMounts } from "./session.js";
import { card, emptyState, linkButton } from "./ui.js";

/**
 * A mount as a choice of a list: its path, and a label with the stream's name.
 * @param {{name: string, stream_name?: string}} mount
 */
export const mountChoice = ({ name, stream_name }) => [name, stream_name ? `${stream_name} (${name})` : name];

/**
 * @param {{name: string, stream_name?: string}[]} mounts
 * @param {string} selected May name a deleted mount, whose history and recordings remain.
 * @param {(mount: string) => unknown} onChange
 * @param {string} [all] The label of a first choice, whose value is the empty string.
 */
export function mountPicker(mounts, selected, onChange, all) {
  const choices = [
    ...mounts,
    ...(selected && !mounts.some(mount => mount.name === selected) ? [{ name: selected }] : []),
  ].map(mountChoice);
  const control = select("mount", all ? [["", all], ...choices] : choices, selected);
  control.addEventListener("change", () => onChange(control.value));
  return field("Mount", control);
}

/** @param {string} text */
export function noMounts(text) {
  const action = canCreateMounts() && linkButton("Create mount", "#/new-mount", { kind: "primary", icon: "plus" });
  return card(null, emptyState({ icon: "radio", title: "No mounts yet", text, action }));
}
