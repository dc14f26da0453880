// The weekly slots of a mount's DJs.

import { api, mountPath } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { formatDateTime, timeZone, zonedParts } from "../lib/format.js";
import { mountPicker, noMounts } from "../lib/mount-picker.js";
import { canEdit } from "../lib/session.js";
import { table } from "../lib/table.js";
import { badge, button, card, emptyState, pageHeader } from "../lib/ui.js";
import { addSlot, editSlot } from "./schedule/dialogs.js";
import { weekGrid } from "./schedule/grid.js";

const REFRESH_MS = 5000;
const DEFAULT_HOUR = 20;

/** @param {Api.Dj} dj */
function dates({ from_ms: fromMs, until_ms: untilMs }) {
  if (untilMs !== null && untilMs <= Date.now()) return badge(`Ended ${formatDateTime(untilMs)}`, "warn");
  return [fromMs !== null && `from ${formatDateTime(fromMs)}`, untilMs !== null && `until ${formatDateTime(untilMs)}`].filter(Boolean).join(" ") || "No end date";
}

/** @param {Api.Dj} dj */
function slotList({ slots }) {
  if (slots.length === 0) return h("span", { class: "muted" }, "None: may send at any time");
  return h("div", { class: "schedule-list" }, slots.map(slot => h("span", {}, slot)));
}

/** @param {((dj: string) => unknown) | null} add */
function djTable(add) {
  /** @type {import("../lib/table.js").Column<Api.Dj>[]} */
  const columns = [
    { label: "DJ", cell: dj => [h("strong", {}, dj.name), " ", dj.on_air && badge("On air", "ok")] },
    { label: "Slots", wide: true, cell: dj => slotList(dj) },
    { label: "Dates", cell: dates },
    { label: "Priority", numeric: true, cell: dj => dj.priority },
  ];
  if (add) columns.push({ label: "", actions: true, cell: ({ name }) => button("Add", () => add(name), { small: true, icon: "plus", ariaLabel: `Add a slot for ${name}` }) });
  return table({ label: "DJs", columns, key: dj => dj.name, search: dj => dj.name });
}

/**
 * @param {string} mount
 * @param {import("../lib/page.js").Page} page
 */
async function mountSchedule(mount, page) {
  const { signal } = page;
  /** @type {Api.Dj[]} */
  let djs = [];
  /** @param {Promise<boolean>} dialog */
  const refreshAfter = async dialog => await dialog && refresh().catch(() => page.reload());
  /** @type {(day?: number, hour?: number, dj?: string) => Promise<unknown>} */
  const add = (day = zonedParts(Date.now()).weekday, hour = DEFAULT_HOUR, dj = undefined) => refreshAfter(addSlot(mount, djs, { day, hour, dj }));
  /** @type {(name: string, slot: string) => unknown} */
  const edit = (name, slot) => {
    const dj = djs.find(it => it.name === name);
    return dj && refreshAfter(editSlot(dj, slot));
  };
  const mayEdit = canEdit(mount);
  const grid = weekGrid(mayEdit ? { add, edit } : null);
  const list = djTable(mayEdit ? name => add(undefined, undefined, name) : null);
  const empty = card(null, emptyState({
    icon: "calendar", title: "No slots yet",
    text: mayEdit ? "Choose “Add slot” to give a DJ a weekly time on this mount. You can create the DJ in the same step." : "An operator of this mount can give each DJ a weekly time.",
  }));
  const week = card(null, grid.element);
  const djCard = card({ title: "DJs", description: "A DJ may connect up to an hour early, and goes on air when their slot starts." }, list.element);

  async function refresh() {
    djs = await api.all(mountPath(mount, "djs"), { signal });
    week.hidden = djs.every(dj => dj.slots.length === 0);
    empty.hidden = !week.hidden;
    djCard.hidden = djs.length === 0;
    grid.update(djs);
    list.update(djs);
  }
  await refresh();
  return { cards: [empty, week, djCard], action: mayEdit && button("Add slot", () => add(), { kind: "primary", icon: "plus" }), refresh };
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const mounts = await api.all("mounts", { signal: page.signal });
  let mount = page.query.get("mount") ?? (mounts.find(row => row.djs > 0) ?? mounts[0])?.name;
  if (!mount) return page.root.append(pageHeader("Schedule"), noMounts("Each mount has its own DJs and its own schedule."));

  const [action, content] = [h("div"), h("div", { class: "stack" })];
  let refresh = async () => {};
  /** @param {string} name */
  async function show(name) {
    mount = name;
    const schedule = await mountSchedule(name, page);
    if (mount !== name) return;
    fill(action, schedule.action);
    fill(content, schedule.cards);
    refresh = schedule.refresh;
  }
  await show(mount);
  const picker = mountPicker(mounts, mount, name => {
    page.setQuery({ mount: name });
    show(name).catch(() => page.reload());
  });
  page.root.append(
    pageHeader("Schedule", { description: `Slots repeat every week. Times are in ${timeZone()}.`, actions: action }),
    h("div", { class: "toolbar" }, picker), content);
  page.every(REFRESH_MS, () => refresh());
}
