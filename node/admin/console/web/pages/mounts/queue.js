// The card that shows what a mount's playlists play now and next, the pinned tracks and the listeners' requests.

import { errorView } from "../../lib/advice.js";
import { api, mountPath } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import { formatDuration, formatTime } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { announce, toast } from "../../lib/toast.js";
import { badge, button, card, emptyState, notice } from "../../lib/ui.js";
import { pickTracks, trackLabel, trackName } from "../parts/tracks.js";
import { kindOf, movableEntries, planMove } from "./entries.js";
import { pinTimeText, pinTrack } from "./pins.js";

/** @typedef {Api.QueueEntry & {isCurrent: boolean}} Row */
/** @typedef {{id: string, artist: string, title: string}} Entry */

/** @param {Row} row */
function startText({ isCurrent, starts_in_ms, length_ms }) {
  if (!isCurrent) return starts_in_ms > 0 ? `in ${formatDuration(starts_in_ms)}` : "Next";
  return [
    badge("Playing", "ok"),
    h("div", { class: "muted small" }, `${formatDuration(length_ms + starts_in_ms)} left`),
  ];
}

/**
 * A table of tracks that wait for their turn. It is hidden while it is empty.
 * @template {Entry} Waiting
 * @param {string} label
 * @param {import("../../lib/table.js").Column<Waiting>} when
 * @param {((entry: Waiting) => HTMLElement) | false} removeButton
 */
function waitingTable(label, when, removeButton) {
  /** @type {import("../../lib/table.js").Column<Waiting>[]} */
  const columns = [{ label: "Track", wide: true, cell: entry => h("strong", {}, trackName(entry)) }, when];
  if (removeButton) columns.push({ label: "Actions", actions: true, cell: removeButton });
  const list = table({ label, columns, pageSize: 10, key: entry => entry.id });
  const element = h("div", { hidden: true }, h("h3", {}, label), list.element);
  return {
    element,
    /** @param {Waiting[]} entries */
    update(entries) {
      element.hidden = entries.length === 0;
      list.update(entries);
    },
  };
}

/** @param {import("./mount.js").MountView} view */
export function queueCard(view) {
  const { name: mount } = view.mount;
  const { signal } = view.page;
  const mayEdit = canEdit(mount);
  const state = h("div");
  /** @type {Api.QueueEntry[]} */
  let upcoming = [];
  let [requests, inFlight] = [0, 0];
  /** Shows the queue that a request returns, unless a later request has started. @param {Promise<Api.QueueReply>} reply */
  const show = async reply => {
    const request = ++requests;
    inFlight++;
    const queue = await reply.finally(() => inFlight--);
    if (request !== requests) return;
    const { current } = queue;
    upcoming = queue.upcoming;
    patch(
      state,
      !queue.is_on_air && notice("info", "The playlists are not on air now. The queue continues when they are."),
      queue.warnings.map(warning => notice("warn", `${warning.charAt(0).toUpperCase()}${warning.slice(1)}.`)),
    );
    list.update(
      [...(current ? [current] : []), ...upcoming].map(entry => ({ ...entry, isCurrent: entry === current })),
    );
    pins.update(queue.pins);
    listenerRequests.update(queue.listener_requests);
  };
  /** @type {(entry: Entry, ariaLabel: string) => HTMLElement} */
  const removeButton = (entry, ariaLabel) => {
    const remove = async () => {
      await show(api.delete(mountPath(mount, "queue", entry.id)));
      toast(`Removed ${trackName(entry)}.`);
      if (!list.element.closest(".card")?.contains(document.activeElement)) list.element.focus({ preventScroll: true });
    };
    return button("Remove", remove, { small: true, ariaLabel: `${ariaLabel} ${trackName(entry)}` });
  };
  /** @param {Row} row */
  const skip = async row => {
    await show(api.post(mountPath(mount, "queue", "skip"), { entry: row.id }));
    toast(`Skipped ${trackName(row)}.`);
  };
  /** @type {(row: Row, distance: number) => Promise<void>} */
  const move = async (row, distance) => {
    const plan = planMove(upcoming, row.id, distance);
    if (!plan) return;
    await show(api.post(mountPath(mount, "queue", row.id, "move"), { before: plan.before }));
    // A moved song may have a new id, and so a new row. The focus follows it, so that the same key moves it further.
    const moved = movableEntries(upcoming)[plan.position];
    const control = moved && list.element.querySelector(`[data-move="${CSS.escape(`${moved.id} ${distance}`)}"]`);
    if (control instanceof HTMLElement) control.focus();
    announce(`Moved ${trackName(row)} ${distance < 0 ? "up" : "down"}.`);
  };
  /** @type {(row: Row, label: string, distance: number) => HTMLElement} */
  const moveButton = (row, label, distance) => {
    const ariaLabel = `Move ${label.toLowerCase()} ${trackName(row)}`;
    const element = button(label, () => move(row, distance), { small: true, ariaLabel });
    element.dataset.move = `${row.id} ${distance}`;
    element.setAttribute("aria-disabled", String(!planMove(upcoming, row.id, distance)));
    return element;
  };
  /** @param {Row} row */
  const rowActions = row =>
    row.isCurrent
      ? button("Skip", () => skip(row), { small: true, ariaLabel: `Skip ${trackName(row)}` })
      : h(
          "div",
          { class: "row" },
          movableEntries([row]).length > 0 && [moveButton(row, "Up", -1), moveButton(row, "Down", 1)],
          removeButton(row, "Remove"),
        );
  /** @type {import("../../lib/table.js").Column<Row>[]} */
  const columns = [
    { label: "Track", wide: true, cell: row => trackLabel(row) },
    { label: "Kind", cell: row => badge(...kindOf(row)) },
    { label: "From", cell: row => row.playlist },
    { label: "Starts", numeric: true, cell: startText },
  ];
  if (mayEdit) columns.push({ label: "Actions", actions: true, cell: rowActions });
  const list = table({
    label: "Queue",
    columns,
    key: row => row.id,
    empty: emptyState({ icon: "music", title: "Nothing is queued", text: "Check that the playlists have tracks." }),
  });
  const pins = waitingTable(
    "Pinned tracks",
    {
      label: "Starts",
      cell: (/** @type {Api.PinInfo} */ pin) => [
        pinTimeText(pin.time_ms),
        h("div", { class: "muted small" }, pin.on_time ? "on the second" : "after the song"),
      ],
    },
    mayEdit && (pin => removeButton(pin, "Remove the pin of")),
  );
  const listenerRequests = waitingTable(
    "Listeners' requests",
    { label: "Requested at", cell: (/** @type {Api.ListenerRequestInfo} */ request) => formatTime(request.time_ms) },
    mayEdit && (request => removeButton(request, "Remove the request for")),
  );
  const add = () =>
    pickTracks("Add to the queue", mount, signal, track =>
      show(api.post(mountPath(mount, "queue"), { track: track.id })),
    );
  const pin = async () => {
    const queue = await pinTrack(mount, 0);
    if (queue) await show(Promise.resolve(queue));
  };
  const actions = mayEdit && [
    button("Pin a track", pin, { icon: "clock" }),
    button("Add track", add, { icon: "plus" }),
  ];
  const element = card({ title: "Queue", actions }, state, list.element, pins.element, listenerRequests.element);
  view.watch(async ({ settings }) => {
    element.hidden = settings.playlist.length === 0;
    // A poll that starts during an edit could return the queue as it was before.
    if (element.hidden || inFlight > 0) return;
    await show(api.get(mountPath(mount, "queue"), { signal })).catch(error =>
      patch(state, notice("warn", errorView(error))),
    );
  });
  return element;
}
