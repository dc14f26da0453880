// The first page: the studio of one mount, the other mounts, and whatever needs attention.

import { errorView } from "../lib/advice.js";
import { api, apiPath, errorText } from "../lib/api.js";
import { fill, h, setText } from "../lib/dom.js";
import { formatNumber, plural } from "../lib/format.js";
import { partOf } from "../lib/page.js";
import { canCreateMounts, canEdit, isOwner } from "../lib/session.js";
import { awaitStatus, clusterStatus, onStatus, statusFailure } from "../lib/status.js";
import { announce } from "../lib/toast.js";
import { button, card, linkButton, notice, pageHeader } from "../lib/ui.js";
import { withStorage } from "../shell/theme.js";
import { loadView } from "./mounts/mount.js";
import { chooseMount } from "./mounts/studio-rules.js";
import { studio } from "./mounts/studio.js";
import { checklist } from "./on-air/checklist.js";
import { problemCard } from "./on-air/problems.js";
import { serverViews } from "./on-air/servers.js";
import { TILES_MAX, switcher } from "./on-air/switcher.js";
import { listenerChart } from "./parts/listener-chart.js";
import { MOUNTS_REFRESH_MS, mountTable } from "./parts/mount-table.js";

/** @typedef {import("../lib/page.js").Page} Page */

/** @type {string} */
const MAIN_MOUNT_SETTING = "main-mount";
const DOWNLOADS_REFRESH_MS = 10_000;
const CHOICE_KEY = "autoradio-studio-mount";

/**
 * Holds the studio of one mount at a time.
 * @param {Page} page
 * @param {HTMLElement | undefined} extra A card beside the queue.
 */
function studioHolder(page, extra) {
  const element = h("div", { class: "stack on-air-studio" });
  let [shown, current] = ["", new AbortController()];
  /** @param {string} name Empty if there are no mounts. */
  const load = async name => {
    current.abort();
    const part = partOf(page, (current = new AbortController()).signal);
    shown = name;
    element.hidden = !name;
    if (!name) return fill(element);
    // The previous mount's buttons must not work while they stand under another mount's name.
    element.inert = true;
    try {
      fill(element, studio(await loadView(part, name), extra, listenerChart(part, name)));
    } catch (error) {
      if (part.signal.aborted) return;
      fill(
        element,
        notice(
          "warn",
          errorView(error),
          " ",
          button("Try again", () => load(name), { small: true }),
        ),
      );
    }
    element.inert = false;
  };
  element.hidden = true;
  return { element, shown: () => shown, show: (/** @type {string} */ name) => name === shown || load(name) };
}

/** @param {Api.MountRow[]} rows */
function summaryText(rows) {
  if (rows.length < 2) return "";
  const listeners = rows.reduce((sum, row) => sum + row.listeners, 0);
  const playing = rows.filter(row => row.playing !== "nothing").length;
  return `${plural(listeners, "listener")} in all. ${formatNumber(playing)} of ${plural(rows.length, "mount")} playing.`;
}

/** @param {Page} page */
export default async function render(page) {
  const { signal } = page;
  const [firstRows, firstDownloads, mainMount, setup] = await Promise.all([
    api.all("mounts", { signal }),
    api.all("downloads", { signal }),
    api.get(apiPath("settings", MAIN_MOUNT_SETTING), { signal }),
    awaitStatus(signal).then(() => (isOwner() ? checklist(page) : null)),
  ]);
  let [rows, downloads, previousHealth] = [firstRows, firstDownloads, clusterStatus()?.health];
  if (!previousHealth) throw new Error(errorText(statusFailure()));
  // The checklist comes first until the station is on air.
  const isNew = rows.every(row => row.playing === "nothing");
  const holder = studioHolder(page, isNew ? undefined : setup?.element);
  const choice = switcher(name => {
    withStorage(storage => storage.setItem(CHOICE_KEY, name));
    page.setQuery({ mount: name });
    drawMounts();
  });
  const [summary, mounts, problems, servers] = [h("span"), mountTable(10), problemCard(refresh), serverViews()];
  const allMounts = card("Mounts", mounts.element);

  function drawStatus() {
    const status = clusterStatus();
    if (!status) return;
    setup?.update(status, rows);
    problems.update(status, rows, downloads);
    servers.update(status);
    // Screen readers hear only changes of health, not the figures. The banner reports when changes must wait.
    if (status.health !== previousHealth && status.quorum)
      announce(status.health === "healthy" ? "The servers work again." : "The servers need attention.");
    previousHealth = status.health;
  }
  function drawMounts() {
    const remembered = withStorage(storage => storage.getItem(CHOICE_KEY));
    const main = canEdit(mainMount.value) || !rows.some(row => canEdit(row.name)) ? mainMount.value : null;
    const chosen = chooseMount(rows, [page.query.get("mount"), holder.shown(), remembered, main], canEdit)?.name ?? "";
    choice.update(rows, chosen);
    setText(summary, summaryText(rows));
    allMounts.hidden = rows.length > 0 && rows.length <= TILES_MAX;
    if (!allMounts.hidden) mounts.update(rows);
    drawStatus();
    return holder.show(chosen);
  }
  async function refresh() {
    rows = await api.all("mounts", { signal });
    await drawMounts();
  }
  await drawMounts();
  onStatus(signal, drawStatus);
  page.every(MOUNTS_REFRESH_MS, refresh);
  page.every(DOWNLOADS_REFRESH_MS, async () => {
    downloads = await api.all("downloads", { signal });
  });
  fill(
    page.root,
    pageHeader("On air", {
      description: summary,
      actions: canCreateMounts() && linkButton("New mount", "#/new-mount", { icon: "plus", small: true }),
    }),
    servers.card,
    problems.element,
    isNew && setup?.element,
    choice.elements,
    holder.element,
    allMounts,
    servers.line,
  );
}
