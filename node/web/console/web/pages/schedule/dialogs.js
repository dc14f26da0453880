// The dialogs that add, change and remove a slot. Each resolves to whether it changed the schedule.

import { api, mountPath } from "../../lib/api.js";
import { formDialog, showDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { checkbox, field, input, select } from "../../lib/form.js";
import { timeZone } from "../../lib/format.js";
import { toast } from "../../lib/toast.js";
import { encoderSettings, passwordNotice } from "../parts/encoder-settings.js";
import { DAYS, clockOf, formatSlot, parseSlot } from "./slots.js";

const DAY_CHOICES = DAYS.map((name, day) => [String(day), name]);
const NEW_SLOT_HOURS = 2;
/** The same as on the mount's page. A DJ with a lower priority than others would stay off air in their own slot. */
const NEW_DJ_PRIORITY = 10;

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
 * @param {string} start
 * @param {string} end
 */
function timeFields(start, end) {
  return [
    h("div", { class: "schedule-pair" },
      field("Start", input("start", { type: "time", value: start, required: true })),
      field("End", input("end", { type: "time", value: end.replace("24:00", "00:00"), required: true }))),
    h("p", { class: "hint" }, `Times are in ${timeZone()}. A slot may run past midnight.`),
  ];
}

/**
 * Chooses one of the DJs, or names a new one.
 * @param {Api.Dj[]} djs
 * @param {string | undefined} selected
 */
function djFields(djs, selected) {
  const choice = select("dj", [...djs.map(dj => dj.name), ["", "New DJ…"]], selected);
  const name = input("name", { required: true });
  const nameField = field("Name of the new DJ", name, { hint: "They log in with this name, in their encoder and here." });
  const firstSlot = h("p", { class: "hint" }, "This DJ can send at any time so far. With a slot, they can send only in their slots.");
  const showFields = () => {
    nameField.hidden = name.disabled = choice.value !== "";
    firstSlot.hidden = djs.find(dj => dj.name === choice.value)?.slots.length !== 0;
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
  /** @param {import("../../lib/form.js").Values} values */
  async function onSubmit(values) {
    const days = [...DAYS.keys()].filter(index => values[`day${index}`]);
    if (days.length === 0) throw new Error("Choose at least one day.");
    const slots = days.map(index => formatSlot({ day: index, start: values.start, end: values.end, endDay: null }));
    if (values.dj) return changeSlots(mount, values.dj, stored => [...stored, ...slots]);
    // Read the mount first, so that nothing can fail between creating the password and showing it.
    const mountInfo = await api.get(mountPath(mount));
    return { mountInfo, ...await api.post(mountPath(mount, "djs"), { name: values.name.trim(), priority: NEW_DJ_PRIORITY, slots }) };
  }
  const result = await formDialog({ title: "Add slot", submit: "Add slot", onSubmit },
    djFields(djs, dj),
    h("fieldset", {}, h("legend", {}, "Days"),
      h("div", { class: "schedule-days" }, DAYS.map((name, index) => checkbox(`day${index}`, name, { checked: index === day })))),
    timeFields(clockOf(hour * 60), clockOf((hour + NEW_SLOT_HOURS) % 24 * 60)));
  if (typeof result === "object") {
    await showDialog(`Settings for ${result.dj.name}`, passwordNotice(), encoderSettings(result.mountInfo, result.dj.name, result.password).element);
  } else if (result) {
    toast("Slot added.");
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
        throw new Error("Someone else has changed this DJ's slots. Close this dialog, and check the schedule.");
      }
      const others = stored.filter(other => other !== text);
      return remove ? others : [...others, formatSlot({ day: Number(day), start, end, endDay: endDay ? Number(endDay) : null })];
    });
    return remove ? "Slot removed." : "Slot saved.";
  }
  const hint = isLast && `This is the only slot of ${dj.name}. Without it, they can send at any time. To prevent that, delete the DJ.`;
  const times = h("fieldset", { class: "form" },
    field("Day", select("day", DAY_CHOICES, String(slot.day))),
    slot.endDay !== null && field("Last day", select("endDay", DAY_CHOICES, String(slot.endDay))),
    timeFields(slot.start, slot.end));
  const remove = checkbox("remove", "Remove this slot", { hint });
  remove.addEventListener("change", () => { times.disabled = remove.matches(":has(:checked)"); });
  const message = await formDialog({ title: `Slot of ${dj.name}`, submit: "Save", onSubmit }, times, remove);
  if (message) toast(message);
  return Boolean(message);
}
