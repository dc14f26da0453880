// The card that shows what a mount's playlists play now and next.

import { errorView } from "../../lib/advice.js";
import { api, mountPath } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import { formatDuration } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { badge, button, card, emptyState, notice } from "../../lib/ui.js";
import { pickTracks, trackLabel, trackName } from "../parts/tracks.js";

/** @typedef {Api.QueueEntry & {isCurrent: boolean}} Row */

/** @param {Row} row */
function startText({ isCurrent, starts_in_ms, length_ms }) {
  if (!isCurrent) return starts_in_ms > 0 ? `in ${formatDuration(starts_in_ms)}` : "Next";
  return [
    badge("Playing", "ok"),
    h("div", { class: "muted small" }, `${formatDuration(length_ms + starts_in_ms)} left`),
  ];
}

/** @param {import("./mount.js").MountView} view */
export function queueCard(view) {
  const { name: mount } = view.mount;
  const { signal } = view.page;
  const state = h("div");
  let requests = 0;
  /** Shows the queue that a request returns, unless a later request has started. @param {Promise<Api.QueueReply>} reply */
  const show = async reply => {
    const request = ++requests;
    const { is_on_air, current, upcoming, warnings } = await reply;
    if (request !== requests) return;
    patch(
      state,
      !is_on_air && notice("info", "The playlists are not on air now. The queue continues when they are."),
      warnings.map(warning => notice("warn", `${warning.charAt(0).toUpperCase()}${warning.slice(1)}.`)),
    );
    list.update(
      [...(current ? [current] : []), ...upcoming].map(entry => ({ ...entry, isCurrent: entry === current })),
    );
  };
  /** @param {Row} row */
  const drop = async row => {
    await show(
      row.isCurrent
        ? api.post(mountPath(mount, "queue", "skip"), { entry: row.id })
        : api.delete(mountPath(mount, "queue", row.id)),
    );
    toast(`${row.isCurrent ? "Skipped" : "Removed"} ${trackName(row)}.`);
  };
  /** @type {import("../../lib/table.js").Column<Row>[]} */
  const columns = [
    { label: "Track", wide: true, cell: row => trackLabel(row) },
    { label: "From", cell: row => [row.playlist || "Added by hand", " ", row.is_jingle && badge("Jingle")] },
    { label: "Starts", numeric: true, cell: startText },
  ];
  /** @type {(row: Row, label?: string) => HTMLElement} */
  const dropButton = (row, label = row.isCurrent ? "Skip" : "Remove") =>
    button(label, () => drop(row), { small: true, ariaLabel: `${label} ${trackName(row)}` });
  if (canEdit(mount)) columns.push({ label: "Actions", actions: true, cell: row => dropButton(row) });
  const list = table({
    label: "Queue",
    columns,
    key: row => row.id,
    empty: emptyState({ icon: "music", title: "Nothing is queued", text: "Check that the playlists have tracks." }),
  });
  const add = () =>
    pickTracks("Add to the queue", mount, signal, track =>
      show(api.post(mountPath(mount, "queue"), { track: track.id })),
    );
  const element = card(
    { title: "Queue", actions: canEdit(mount) && button("Add track", add, { icon: "plus" }) },
    state,
    list.element,
  );
  let isLoading = false;
  view.watch(async ({ settings }) => {
    element.hidden = settings.playlist.length === 0;
    if (element.hidden || isLoading) return;
    isLoading = true;
    await show(api.get(mountPath(mount, "queue"), { signal })).catch(error =>
      patch(state, notice("warn", errorView(error))),
    );
    isLoading = false;
  });
  return element;
}
