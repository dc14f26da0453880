// The tab "DJs": the people who may send to the mount with a password of their own.

import { api, mountPath } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { formatDateTime, formatDuration, timeZone } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { badge, button, card, emptyState, fold, linkButton } from "../../lib/ui.js";
import { priorityText } from "../../lib/words.js";
import { DJ_PRIORITY, showDjPassword, welcomeDj } from "../parts/new-dj.js";
import { SettingsForm, explainStale, givenValues } from "../parts/settings-form.js";
import { showLink } from "../people/invitations.js";

/** @typedef {import("./mount.js").Mount} Mount */
/** @typedef {import("../../lib/form.js").Values} Values */

const REFRESH_MS = 5000;

/** @param {SettingsForm} fields */
const djFields = fields => [
  fields.elements("slots", "library"),
  h("div", { class: "pair" }, fields.elements("from_ms", "until_ms")),
  h("p", { class: "hint" }, `Times are in ${timeZone()}.`),
  fold({ title: "If several sources connect at once" }, fields.elements("priority")),
  fields.others(),
];

/** @param {Mount} mount */
async function add(mount) {
  const fields = await SettingsForm.load("dj", { priority: DJ_PRIORITY });
  /** @param {Values} values */
  const onSubmit = values =>
    api.post(mountPath(mount.name, "djs"), { name: values.name.trim(), ...givenValues(fields.read()) });
  const reply = await formDialog(
    { title: "Add a DJ", submit: "Add DJ", onSubmit },
    field("Name", input("name", { required: true })),
    djFields(fields),
  );
  if (reply) await welcomeDj(mount, reply);
}

/**
 * @param {Mount} mount
 * @param {string} name
 */
async function resetPassword(mount, name) {
  const onSubmit = () => api.post(mountPath(mount.name, "djs", name, "password"));
  const reply = await formDialog(
    { title: `Reset the password of ${name}?`, submit: "Reset password", danger: true, onSubmit },
    h(
      "p",
      {},
      "The old password stops working. The DJ is logged out, and disconnected if they are on air. Their times, shows and recordings stay.",
    ),
  );
  if (reply) await showDjPassword(mount, reply);
}

/**
 * @param {string} mount
 * @param {string} name
 */
async function edit(mount, name) {
  const path = mountPath(mount, "djs", name);
  const { data: dj, etag } = await api.read(path);
  const fields = await SettingsForm.load("dj", dj.settings ?? dj);
  const [elements, before] = [djFields(fields), fields.read()];
  const onSubmit = () => {
    const { settings, clear } = fields.changes(before, fields.read());
    return api.patch(path, { ...settings, clear }, { etag }).catch(explainStale(name));
  };
  if (await formDialog({ title: `Edit ${name}`, submit: "Save", onSubmit }, elements)) toast(`Saved ${name}.`);
}

/**
 * @param {string} mount
 * @param {string} name
 */
async function takeOver(mount, name) {
  const reply = await formDialog(
    {
      title: `Put ${name} on air?`,
      submit: "Put on air",
      onSubmit: () => api.post(mountPath(mount, "takeover"), { user: name }),
    },
    h("p", {}, "The DJ replaces the source on air, whatever its priority, and stays on air until they disconnect."),
  );
  if (reply) toast(`${name} goes on air if they are connected, or connect within ${formatDuration(reply.open_ms)}.`);
}

/**
 * @param {string} mount
 * @param {string} name
 */
async function remove(mount, name) {
  const text =
    "The DJ's password stops working, and they are disconnected if they are on air. Files that they uploaded for shows still play.";
  const action = () => api.delete(mountPath(mount, "djs", name));
  if (await confirmDialog({ title: `Delete ${name}?`, text, confirm: "Delete DJ", action })) toast(`Deleted ${name}.`);
}

/** @param {Api.Dj} dj */
function times({ slots, shows, from_ms, until_ms, settings }) {
  const period = [from_ms && `from ${formatDateTime(from_ms)}`, until_ms && `until ${formatDateTime(until_ms)}`]
    .filter(Boolean)
    .join(" ");
  return [
    h(
      "div",
      {},
      [shows.length > 0 && `During ${shows.join(", ")}`, slots.join(", ")].filter(Boolean).join("; ") ||
        (settings?.any_time ? "Any time" : "No time"),
    ),
    period && h("div", { class: "muted small" }, period),
  ];
}

/** @param {import("./mount.js").MountView} view */
export async function djsTab(view) {
  const {
    page,
    mount: { name: mount },
  } = view;
  const refresh = async () => djs.update(await api.all(mountPath(mount, "djs"), { signal: page.signal }));
  /** @type {import("../../lib/table.js").Column<Api.Dj>} */
  const actions = {
    label: "Actions",
    actions: true,
    cell: ({ name, may_send, on_air }) =>
      h(
        "div",
        { class: "row" },
        may_send &&
          !on_air &&
          button("Put on air", () => takeOver(mount, name).then(refresh), {
            small: true,
            ariaLabel: `Put on air: ${name}`,
          }),
        button("Edit", () => edit(mount, name).then(refresh), { small: true, ariaLabel: `Edit ${name}` }),
        button("Invite", () => api.post(mountPath(mount, "djs", name, "invitation")).then(showLink), {
          small: true,
          ariaLabel: `Invite ${name}`,
        }),
        button("Reset password", () => resetPassword(view.mount, name), {
          small: true,
          ariaLabel: `Reset password of ${name}`,
        }),
        button("Delete", () => remove(mount, name).then(refresh), {
          small: true,
          kind: "danger",
          ariaLabel: `Delete ${name}`,
        }),
      ),
  };
  /** @type {{element: HTMLElement, update: (rows: Api.Dj[]) => void}} */
  const djs = table({
    label: "DJs",
    key: dj => dj.name,
    search: dj => dj.name,
    columns: [
      {
        label: "DJ",
        sort: dj => dj.name,
        cell: dj => [h("strong", {}, dj.name), " ", dj.on_air && badge("On air", "ok")],
      },
      { label: "Times", wide: true, cell: times },
      { label: "Library", cell: dj => (dj.settings?.library ? "Yes" : "No") },
      { label: "Priority", sort: dj => dj.priority, cell: dj => priorityText(dj.priority) },
      ...(canEdit(mount) ? [actions] : []),
    ],
    empty: emptyState({
      icon: "mic",
      title: "No DJs yet",
      text: `${canEdit(mount) ? "Add" : "An operator can add"} a DJ to give them their own password and times.`,
    }),
  });
  await refresh();
  page.every(REFRESH_MS, refresh);
  return [
    card(
      {
        title: "DJs",
        description: "An invitation lets a DJ choose their password, for their own page and their encoder.",
        actions: [
          linkButton("Schedule", `#/schedule?${new URLSearchParams({ mount })}`, { icon: "calendar" }),
          canEdit(mount) && button("Add DJ", () => add(view.mount).then(refresh), { kind: "primary", icon: "plus" }),
        ],
      },
      djs.element,
    ),
  ];
}
