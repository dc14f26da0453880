// The dialogs that add, change and remove a DJ's slot. Each resolves to whether it changed the schedule.

import { api, mountPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { checkbox, field, input, select } from "../../lib/form.js";
import { toast } from "../../lib/toast.js";
import { DJ_PRIORITY, welcomeDj } from "../parts/new-dj.js";
import { DAYS, formatSlot, parseSlot } from "./slots.js";
import { groupFields, newGroup, timeFields, zoneHint } from "./time-fields.js";

const DAY_CHOICES = DAYS.map((name, day) => [String(day), name]);

/**
 * Changes a DJ's slots as they are stored now, so that other people's changes to other slots survive.
 * @param {string} mount
 * @param {string} name
 * @param {(slots: string[]) => string[]} change
 */
async function changeSlots(mount, name, change) {
  const path = mountPath(mount, "djs", name);
  const { data, etag } = await api.read(path);
  await api.patch(path, { slots: change(data.slots) }, { etag });
}

/**
 * Chooses one of the DJs, or names a new one.
 * @param {Api.Dj[]} djs
 * @param {string | undefined} selected
 */
function djFields(djs, selected) {
  const choice = select("dj", [...djs.map(dj => dj.name), ["", "New DJ…"]], selected);
  const name = input("name", { required: true });
  const nameField = field("Name of the new DJ", name, {
    hint: "They log in with this name, in their encoder and here.",
  });
  const firstSlot = h(
    "p",
    { class: "hint" },
    "This DJ can send at any time so far. With times, they can send only at those times.",
  );
  const showFields = () => {
    nameField.hidden = name.disabled = choice.value !== "";
    firstSlot.hidden = !djs.some(dj => dj.name === choice.value && dj.settings?.any_time);
  };
  choice.addEventListener("change", showFields);
  showFields();
  return [djs.length > 0 && field("DJ", choice), nameField, firstSlot];
}

/**
 * @param {string} mount
 * @param {Api.Dj[]} djs
 * @param {{day: number, hour: number, dj?: string}} preset
 */
export async function addSlot(mount, djs, { day, hour, dj }) {
  const times = groupFields(newGroup(day, hour));
  /** @param {import("../../lib/form.js").Values} values */
  async function onSubmit(values) {
    const slots = times.read();
    if (values.dj) return changeSlots(mount, values.dj, stored => [...stored, ...slots]);
    // Read the mount first, so that nothing can fail between creating the password and showing it.
    const mountInfo = await api.get(mountPath(mount));
    return {
      mountInfo,
      ...(await api.post(mountPath(mount, "djs"), { name: values.name.trim(), priority: DJ_PRIORITY, slots })),
    };
  }
  const result = await formDialog(
    { title: "Add DJ times", submit: "Add times", onSubmit },
    h(
      "p",
      { class: "muted" },
      "The DJ may go on air at these times. Unlike a show, they have no public name and no episodes.",
    ),
    djFields(djs, dj),
    times.element,
    zoneHint(),
  );
  if (typeof result === "object") {
    await welcomeDj(result.mountInfo, result);
  } else if (result) {
    toast("Added the times.");
  }
  return Boolean(result);
}

/**
 * @param {Api.Dj} dj
 * @param {string} text
 */
export async function editSlot(dj, text) {
  const slot = parseSlot(text);
  const isLast = dj.slots.length === 1;
  /** @param {import("../../lib/form.js").Values} values */
  async function onSubmit({ day, start, end, endDay, remove }) {
    await changeSlots(dj.mount, dj.name, stored => {
      if (!stored.includes(text) || (remove && stored.length === 1 && !isLast)) {
        throw new Error("Another person has changed this DJ's times. Close this dialog, and check the schedule.");
      }
      const others = stored.filter(other => other !== text);
      return remove
        ? others
        : [...others, formatSlot({ day: Number(day), start, end, endDay: endDay ? Number(endDay) : null })];
    });
    return remove ? "Removed the time." : "Saved the time.";
  }
  const hint = isLast && dj.shows.length === 0 && `This is the only time of ${dj.name}. Without it, they cannot send.`;
  const times = h(
    "fieldset",
    { class: "form" },
    field("Day", select("day", DAY_CHOICES, String(slot.day))),
    slot.endDay !== null && field("Last day", select("endDay", DAY_CHOICES, String(slot.endDay))),
    timeFields(slot).element,
    zoneHint(),
  );
  const remove = checkbox("remove", "Remove this time", { hint });
  remove.addEventListener("change", () => {
    times.disabled = remove.matches(":has(:checked)");
  });
  const message = await formDialog({ title: `Time of ${dj.name}`, submit: "Save", onSubmit }, times, remove);
  if (message) toast(message);
  return Boolean(message);
}
