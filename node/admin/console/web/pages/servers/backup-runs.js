// The runs of the nightly backup, and the items of one run at #/servers/backups/NUMBER.

import { errorView } from "../../lib/advice.js";
import { api, apiPath, errorText, isAbort } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import { formatDateTime, formatNumber } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { badge, button, card, emptyState, linkButton, notice } from "../../lib/ui.js";
import { ITEMS_TIMEOUT_MS, itemName, itemTable, restoreItems } from "../parts/items.js";
import { progressOf } from "./wording.js";

const REFRESH_MS = 2000;
/** @type {Record<string, [string, "ok" | "warn" | "bad" | "neutral"]>} */
const STATES = {
  complete: ["Complete", "ok"],
  incomplete: ["Incomplete", "warn"],
  interrupted: ["Not finished", "warn"],
  damaged: ["Damaged", "bad"],
  restored: ["Can be restored", "warn"],
  present: ["In the station", "ok"],
  skipped: ["Left as it is", "neutral"],
  failed: ["Cannot be restored", "bad"],
};

/** @param {{state: string}} runOrItem */
const stateBadge = ({ state }) => badge(...(STATES[state] ?? [state, "neutral"]));

/** @param {Api.BackupRun} run */
const browseButton = run =>
  run.state !== "damaged" &&
  linkButton("Browse", `#/servers/backups/${run.number}`, { small: true, ariaLabel: `Browse run ${run.number}` });

/**
 * A card that lists the runs. `load` reads the backup, so call it only when a run has ended.
 * @param {AbortSignal} signal
 */
export function runsCard(signal) {
  const failure = h("div");
  const runs = table({
    label: "Runs of the backup",
    key: (/** @type {Api.BackupRun} */ run) => run.number,
    columns: [
      { label: "Time", cell: run => (run.time_ms > 0 ? formatDateTime(run.time_ms) : `Run ${run.number}`) },
      { label: "State", cell: stateBadge },
      { label: "Tracks", numeric: true, cell: run => (run.tracks === null ? "" : formatNumber(run.tracks)) },
      { label: "Kept as", wide: true, cell: run => run.kept_as.join(", ") },
      { label: "Actions", actions: true, cell: browseButton },
    ],
    empty: emptyState({ icon: "download", title: "No run yet" }),
  });
  async function load() {
    try {
      runs.update(
        (await api.get("backup/runs", { query: { limit: 1000 }, signal, timeoutMs: ITEMS_TIMEOUT_MS })).items,
      );
      patch(failure, null);
    } catch (error) {
      runs.element.hidden = true;
      if (!isAbort(error)) patch(failure, notice("bad", errorView(error)));
    }
  }
  const description = "Open a run to bring back what has been deleted since.";
  return { element: card({ title: "Earlier runs", description }, failure, runs.element), load };
}

/** @param {Api.OperationState | null | undefined} copy */
function copyState(copy) {
  if (copy?.state === "running") return notice("info", progressOf(copy, "Copying the audio"));
  const failed = copy && `The audio of the restore on ${formatDateTime(copy.requested_ms)} was not copied completely. `;
  return copy?.error && notice("bad", h("strong", {}, failed), errorText(copy.error));
}

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {string} run
 */
export async function runPage({ signal, every }, run) {
  const state = h("div", { "aria-live": "polite" });
  const options = { timeoutMs: ITEMS_TIMEOUT_MS };
  let wasCopying = false;
  async function watchCopy() {
    const { restore: copy } = await api.get("backup", { signal });
    patch(state, copyState(copy));
    const hasEnded = wasCopying && copy?.state !== "running";
    wasCopying = copy?.state === "running";
    if (hasEnded) await list.refresh();
  }
  /** @param {Api.ItemInfo[]} items */
  const restore = async items => {
    const chosen = items.filter(item => item.state === "restored");
    await restoreItems(chosen, choice => api.post(apiPath("backup", "runs", run, "restore"), choice, options));
    await watchCopy();
    await list.refresh();
  };
  /** @type {ReturnType<typeof itemTable>} */
  const list = itemTable({
    label: `Items of run ${run}`,
    load: query => api.get(apiPath("backup", "runs", run, "items"), { query, signal, ...options }),
    columns: [
      { label: "State", cell: item => [stateBadge(item), h("div", { class: "muted small" }, item.notes.join("; "))] },
      {
        label: "Actions",
        actions: true,
        cell: item =>
          item.state === "restored" &&
          button("Restore", () => restore([item]), { small: true, ariaLabel: `Restore: ${itemName(item)}` }),
      },
    ],
    actions: listed =>
      listed.some(item => item.state === "restored") &&
      button("Restore all listed", () => restore(listed), { small: true }),
    empty: emptyState({ icon: "download", title: "This run has no items" }),
  });
  await Promise.all([list.refresh(), watchCopy()]);
  every(REFRESH_MS, watchCopy);
  const description = "A restore adds what the station lacks, and changes nothing that it has.";
  const actions = linkButton("All runs", "#/servers/backups");
  return [card({ title: `Run ${run} of the backup`, description, actions }, state, list.element)];
}
