// The tokens with which programs use the HTTP API.

import { api, apiPath } from "../../lib/api.js";
import { confirmDialog, formDialog, showDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { formatDate, formatDateTime } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { button, card, copyField, emptyState } from "../../lib/ui.js";
import { roleBadges, roleFields } from "./roles.js";

/** @typedef {() => Promise<void>} Refresh */

const REFRESH_MS = 10_000;
const DAY_S = 86_400;
const LIFETIMES = [
  ["0", "Never"],
  ["7", "After 7 days"],
  ["30", "After 30 days"],
  ["90", "After 90 days"],
  ["365", "After a year"],
];

/** @param {Refresh} refresh */
async function createToken(refresh) {
  /** @param {Record<string, string>} values */
  const onSubmit = ({ days, role, ...values }) =>
    api.post("api-tokens", { ...values, role, valid_s: Number(days) * DAY_S });
  const created = await formDialog(
    { title: "Create an API token", submit: "Create token", onSubmit },
    field("Name", input("name", { required: true, maxlength: 64 }), {
      hint: "The program that uses the token. The audit log shows this name.",
    }),
    roleFields(),
    field("Expires", select("days", LIFETIMES, "0")),
  );
  if (!created) return;
  const example = `curl -H "Authorization: Bearer $TOKEN" ${api.url("status")}`;
  await Promise.all([
    showDialog(
      "Token created",
      h("p", {}, "Copy the token now. It is shown only once."),
      copyField("Token", created.token),
      copyField("Example request", example, { multiline: true }),
    ),
    refresh(),
  ]);
}

/**
 * @param {Api.ApiTokenInfo} token
 * @param {Refresh} refresh
 */
async function revokeToken({ id, name }, refresh) {
  const text = "Programs that use this token will lose access at once. This cannot be undone.";
  const action = () => api.delete(apiPath("api-tokens", id));
  if (!(await confirmDialog({ title: `Revoke ${name || id}?`, text, confirm: "Revoke token", action }))) return;
  toast(`Revoked ${name || id}.`);
  await refresh();
}

/** @param {Refresh} refresh */
function tokensTable(refresh) {
  /** @type {import("../../lib/table.js").Column<Api.ApiTokenInfo>[]} */
  const columns = [
    {
      label: "Name",
      sort: token => token.name,
      cell: token => [
        h("strong", { class: "people-text" }, token.name || "Unnamed"),
        h("div", { class: "mono small muted" }, token.id),
      ],
    },
    {
      label: "Role",
      sort: token => token.role,
      cell: token => roleBadges([token.role], token.prefix ? [token.prefix] : []),
    },
    {
      label: "Created",
      sort: token => token.created_ms,
      cell: token => [
        formatDate(token.created_ms),
        h("div", { class: "small muted people-text" }, `by ${token.created_by}`),
      ],
    },
    { label: "Expires", cell: token => (token.expires_ms ? formatDateTime(token.expires_ms) : "Never") },
    {
      label: "Actions",
      actions: true,
      cell: token =>
        button("Revoke", () => revokeToken(token, refresh), {
          small: true,
          kind: "danger",
          icon: "trash",
          ariaLabel: `Revoke ${token.name || token.id}`,
        }),
    },
  ];
  const empty = emptyState({
    icon: "key",
    title: "No API tokens yet",
    text: "Create a token for each program that reads statistics or manages mounts and DJs.",
  });
  return table({
    label: "API tokens",
    columns,
    key: token => token.id,
    search: token => `${token.name} ${token.id} ${token.role} ${token.prefix}`,
    empty,
  });
}

/** @param {import("../../lib/page.js").Page} page */
export async function tokensTab({ signal, every }) {
  const tokens = tokensTable(refresh);
  async function refresh() {
    tokens.update(await api.all("api-tokens", { signal }));
  }
  await refresh();
  every(REFRESH_MS, refresh);
  const description = [
    "Programs use the HTTP API with a token. The ",
    h("a", { href: api.url("openapi.json") }, "OpenAPI description"),
    " lists all routes.",
  ];
  const create = button("Create token", () => createToken(refresh), { kind: "primary", icon: "plus" });
  return [card({ title: "API tokens", description, actions: create }, tokens.element)];
}
