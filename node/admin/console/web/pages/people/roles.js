// The roles of users and API tokens: choosing one and showing one.

import { h, setText } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { badge } from "../../lib/ui.js";

/** @type {Map<string, {label: string, hint: string, tone: import("../../lib/ui.js").Tone}>} */
const ROLES = new Map([
  [
    "viewer",
    { label: "Viewer", hint: "Can see mounts, nodes and statistics, but cannot change anything.", tone: "neutral" },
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

/** The fields `role` and `prefix`. Only operators have a prefix. */
export function roleFields() {
  const role = select(
    "role",
    [...ROLES].map(([name, { label }]) => [name, label]),
    "viewer",
  );
  const roleHint = h("span");
  const prefix = input("prefix", { value: "/", required: true, spellcheck: "false" });
  const prefixField = field("Mount prefix", prefix, {
    hint: "The operator manages the mounts whose path starts with this, such as /dj/. Use / for all mounts.",
  });
  const update = () => {
    setText(roleHint, ROLES.get(role.value)?.hint ?? "");
    // A disabled field is neither validated nor submitted.
    prefix.disabled = role.value !== "operator";
    prefixField.hidden = prefix.disabled;
  };
  role.addEventListener("change", update);
  update();
  return [field("Role", role, { hint: roleHint }), prefixField];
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
