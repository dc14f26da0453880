// The shows and the DJs' times of a mount.

import { api } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { timeZone } from "../lib/format.js";
import { mountPicker, noMounts } from "../lib/mount-picker.js";
import { pageHeader } from "../lib/ui.js";
import { MountSchedule } from "./schedule/week.js";

const REFRESH_MS = 5000;

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const [mounts, shows] = await Promise.all([
    api.all("mounts", { signal: page.signal }),
    api.get("shows", { query: { limit: 1 }, signal: page.signal }),
  ]);
  const mount =
    page.query.get("mount") ?? shows.items[0]?.mount ?? (mounts.find(row => row.djs > 0) ?? mounts[0])?.name;
  if (!mount) return page.root.append(pageHeader("Schedule"), noMounts("Each mount has its own shows and DJs."));

  const [actions, content] = [h("div", { class: "row" }), h("div", { class: "stack" })];
  let schedule = new MountSchedule(mount, page);
  async function show() {
    const loading = schedule;
    await loading.refresh();
    if (loading !== schedule) return;
    fill(actions, schedule.actions);
    fill(content, schedule.elements);
  }
  await show();
  const picker = mountPicker(mounts, mount, name => {
    page.setQuery({ mount: name });
    schedule = new MountSchedule(name, page);
    show().catch(() => page.reload());
  });
  page.root.append(
    pageHeader("Schedule", { description: `Times are in ${timeZone()}.`, actions }),
    h("div", { class: "toolbar" }, picker),
    content,
  );
  page.every(REFRESH_MS, () => schedule.refresh());
}
