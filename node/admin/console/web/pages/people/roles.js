// The roles of users and API tokens: choosing one and showing one.

import { api } from "../../lib/api.js";
import { h, setText } from "../../lib/dom.js";
import { field, input, select, showFields } from "../../lib/form.js";
import { mountChoice } from "../../lib/mount-picker.js";
import { badge, showError } from "../../lib/ui.js";

/** @type {Map<string, {label: string, hint: string, tone: import("../../lib/ui.js").Tone}>} */
const ROLES = new Map([
  [
    "viewer",
    { label: "Viewer", hint: "Can see mounts, servers and statistics, but cannot change anything.", tone: "neutral" },
  ],
  [
    "operator",
    {
      label: "Operator",
      hint: "Can also manage some mounts, with their DJs, listeners and recordings.",
      tone: "neutral",
    },
  ],
  ["owner", { label: "Owner", hint: "Can do everything, including managing users and settings.", tone: "info" }],
]);

/**
 * Each mount, and each folder that contains mounts, as a prefix with its label.
 * @param {Api.MountRow[]} mounts
 */
function prefixChoices(mounts) {
  const folders = new Set(mounts.map(({ name }) => name.slice(0, name.lastIndexOf("/") + 1)));
  folders.delete("/");
  return [...[...folders].map(folder => [folder, `All mounts in ${folder}`]), ...mounts.map(mountChoice)];
}

/**
 * The fields `role` and `prefix`. Only operators have a prefix.
 * @param {string} [chosenRole]
 * @param {string} [chosenPrefix]
 * @param {HTMLElement} [more] A further field for operators.
 */
export function roleFields(chosenRole = "viewer", chosenPrefix = "/", more = undefined) {
  const role = select(
    "role",
    [...ROLES].map(([name, { label }]) => [name, label]),
    ROLES.has(chosenRole) ? chosenRole : "viewer",
  );
  const roleHint = h("span");
  const prefix = input("prefix", { value: chosenPrefix, required: true, spellcheck: "false" });
  const prefixField = field("Start of the path", prefix, {
    hint: "The operator manages the mounts whose path starts with this, such as /dj/, also future ones. The path of a mount gives only that mount and its transcoded copies.",
  });
  const scope = select("", [
    ["/", "All mounts"],
    ["", "Mounts whose path starts with…"],
  ]);
  const operator = h("fieldset", { class: "form" }, field("Manages", scope), prefixField, more);
  scope.value = chosenPrefix === "/" ? "/" : "";
  /** @param {Api.MountRow[]} mounts */
  const offer = mounts =>
    scope.options[0].after(...prefixChoices(mounts).map(([value, label]) => h("option", { value }, label)));
  api.all("mounts").then(offer, showError);
  const update = () => {
    setText(roleHint, ROLES.get(role.value)?.hint ?? "");
    showFields(operator, role.value === "operator");
    prefixField.hidden = scope.value !== "";
  };
  role.addEventListener("change", update);
  scope.addEventListener("change", () => {
    prefix.value = scope.value;
    update();
  });
  update();
  return [field("Role", role, { hint: roleHint }), operator];
}

/**
 * @param {string[]} roles May include roles that were created with etcdctl.
 * @param {string[]} prefixes
 */
export function roleBadges(roles, prefixes) {
  if (roles.length === 0) return h("span", { class: "muted" }, "None");
  return h(
    "span",
    { class: "people-roles" },
    roles.map(role => badge(ROLES.get(role)?.label ?? role, ROLES.get(role)?.tone)),
    prefixes.map(prefix =>
      prefix === "/" ? h("span", { class: "muted small" }, "all mounts") : h("span", { class: "mono small" }, prefix),
    ),
  );
}
