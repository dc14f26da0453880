// The tab "DJs": the people who may send to the mount with a password of their own.

import { api, mountPath } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, input, textarea } from "../../lib/form.js";
import { formatDateTime, formatDuration, fromLocalInput, timeZone, toLocalInput } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { badge, button, card, emptyState, linkButton } from "../../lib/ui.js";
import { DJ_PRIORITY, showDjPassword } from "../parts/new-dj.js";

/** @typedef {import("./mount.js").Mount} Mount */
/** @typedef {import("../../lib/form.js").Values} Values */

const REFRESH_MS = 5000;

/** @param {number | null | undefined} ms */
const timeValue = ms => (ms ? toLocalInput(ms) : "");

/** @param {Api.Dj} [dj] */
function djFields(dj) {
  return [
    field(
      "Weekly slots (optional)",
      textarea("slots", { value: dj?.slots.join("\n"), rows: 2, placeholder: "Tue 20:00-22:00" }),
      { hint: `One per line, in ${timeZone()}. Without slots or shows, the DJ may go on air at any time.` },
    ),
    field(
      "Priority",
      input("priority", { type: "number", min: -100, max: 100, required: true, value: dj?.priority ?? DJ_PRIORITY }),
      { hint: "The source with the highest priority is on air. The mount's own encoder has 0." },
    ),
    h(
      "div",
      { class: "pair" },
      field("Valid from (optional)", input("from", { type: "datetime-local", value: timeValue(dj?.from_ms) })),
      field("Valid until (optional)", input("until", { type: "datetime-local", value: timeValue(dj?.until_ms) })),
    ),
  ];
}

/**
 * @param {Values} values
 * @param {Api.Dj} [dj] Its times are left alone unless they were edited, because the form drops their seconds.
 */
function djBody({ slots, priority, from, until }, dj) {
  /** @type {(text: string, stored: number | null | undefined) => number | undefined} */
  const time = (text, stored) => (text && text !== timeValue(stored) ? fromLocalInput(text) : undefined);
  const lines = slots
    .split("\n")
    .map(line => line.trim())
    .filter(Boolean);
  return {
    slots: lines,
    priority: Number(priority),
    from_ms: time(from, dj?.from_ms),
    until_ms: time(until, dj?.until_ms),
  };
}

/** @param {Mount} mount */
async function add(mount) {
  /** @param {Values} values */
  const onSubmit = values => api.post(mountPath(mount.name, "djs"), { name: values.name.trim(), ...djBody(values) });
  const reply = await formDialog(
    { title: "Add a DJ", submit: "Add DJ", onSubmit },
    field("Name", input("name", { required: true })),
    djFields(),
  );
  if (reply) await showDjPassword(mount, reply);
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
      "The old password stops working. The DJ is logged out, and disconnected if they are on air. Their slots, shows and recordings stay.",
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
  /** @param {Values} values */
  const onSubmit = values =>
    api
      .patch(path, { ...djBody(values, dj), clear: ["from", "until"].filter(key => !values[key]) }, { etag })
      .catch(error => {
        throw error.status === 412
          ? new Error(`Somebody else changed ${name} meanwhile, so nothing was saved. Cancel, and edit the DJ again.`)
          : error;
      });
  if (await formDialog({ title: `Edit ${name}`, submit: "Save", onSubmit }, djFields(dj))) toast(`Saved ${name}.`);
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
function times({ slots, shows, from_ms, until_ms }) {
  const period = [from_ms && `from ${formatDateTime(from_ms)}`, until_ms && `until ${formatDateTime(until_ms)}`]
    .filter(Boolean)
    .join(" ");
  return [
    h(
      "div",
      {},
      [shows.length > 0 && `During ${shows.join(", ")}`, slots.join(", ")].filter(Boolean).join("; ") || "Any time",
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
      { label: "May send", wide: true, cell: times },
      { label: "Priority", numeric: true, sort: dj => dj.priority, cell: dj => dj.priority },
      ...(canEdit(mount) ? [actions] : []),
    ],
    empty: emptyState({
      icon: "mic",
      title: "No DJs yet",
      text: `${canEdit(mount) ? "Add" : "An operator can add"} a DJ to give them their own password and weekly slots.`,
    }),
  });
  await refresh();
  page.every(REFRESH_MS, refresh);
  return [
    card(
      {
        title: "DJs",
        description: "Each DJ has a password for their encoder and for the console.",
        actions: [
          linkButton("Schedule", `#/schedule?${new URLSearchParams({ mount })}`, { icon: "calendar" }),
          canEdit(mount) && button("Add DJ", () => add(view.mount).then(refresh), { kind: "primary", icon: "plus" }),
        ],
      },
      djs.element,
    ),
  ];
}
