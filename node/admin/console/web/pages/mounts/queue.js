// The card that shows what a mount's playlists play now and next, the pinned tracks and the listeners' requests.

import { errorView } from "../../lib/advice.js";
import { errorText } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import { formatTime } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { announce } from "../../lib/toast.js";
import { badge, button, card, emptyState, notice, showError } from "../../lib/ui.js";
import { pickTracks, trackLabel, trackName } from "../parts/tracks.js";
import { kindOf, movableEntries, namedIfDeleted, planMove } from "./entries.js";
import { LiveQueue } from "./live-queue.js";
import { pinTimeText, pinTrack } from "./pins.js";
import { countdownText } from "./studio-rules.js";

/** @typedef {Api.QueueEntry & {isCurrent: boolean}} Row */
/** @typedef {{id: string, artist: string, title: string}} Entry */

/** A type of its own keeps dragged files and text from moving a track. */
const DRAG_TYPE = "application/x-autoradio-entry";

/**
 * @param {Row} row
 * @param {LiveQueue} queue
 */
function startText({ isCurrent, starts_in_ms, length_ms }, queue) {
  // Off air, the queue stands still and has no times.
  if (!queue.reply?.is_on_air) return "Waiting";
  const startsInMs = starts_in_ms - queue.ageMs;
  if (!isCurrent) return `in ${countdownText(startsInMs)}`;
  return [badge("Playing", "ok"), h("div", { class: "muted small" }, `${countdownText(length_ms + startsInMs)} left`)];
}

/**
 * @param {Row} row
 * @param {boolean} mayEdit
 */
function trackCell(row, mayEdit) {
  const element = trackLabel(row, row.playlist);
  if (row.kind !== "rotation") element.lastElementChild?.append(badge(...kindOf(row)));
  if (!mayEdit || row.isCurrent || movableEntries([row]).length === 0) return element;
  element.draggable = true;
  element.dataset.entry = row.id;
  return element;
}

/**
 * Lets the mouse drag a track to the row of another one. The buttons do the same by keyboard and by touch.
 * @param {HTMLElement} list
 * @param {(id: string, targetId: string) => void} drop
 */
function allowDragging(list, drop) {
  /** @param {Event} event */
  const idAt = ({ target }) =>
    target instanceof Element && target.closest("tr")?.querySelector("[data-entry]")?.getAttribute("data-entry");
  list.addEventListener("dragstart", event => {
    const id = idAt(event);
    if (id) event.dataTransfer?.setData(DRAG_TYPE, id);
  });
  list.addEventListener("dragover", event => {
    if (idAt(event) && event.dataTransfer?.types.includes(DRAG_TYPE)) event.preventDefault();
  });
  list.addEventListener("drop", event => {
    const [id, targetId] = [event.dataTransfer?.getData(DRAG_TYPE), idAt(event)];
    if (!id || !targetId) return;
    event.preventDefault();
    if (id !== targetId) drop(id, targetId);
  });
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

/**
 * @param {LiveQueue} queue
 * @param {Entry} entry
 * @param {string} action The start of the button's name.
 */
function removeButton(queue, entry, action) {
  const remove = async () => {
    const parent = element.closest(".card");
    await queue.remove(entry);
    const list = parent?.querySelector(".table");
    if (list instanceof HTMLElement && !parent?.contains(document.activeElement)) list.focus({ preventScroll: true });
  };
  const element = button("", remove, { small: true, icon: "close", ariaLabel: `${action} ${trackName(entry)}` });
  element.title = "Remove";
  return element;
}

/**
 * @param {LiveQueue} queue
 * @param {boolean} mayEdit
 */
function entryTable(queue, mayEdit) {
  /** @type {(entry: Entry, distance: number) => Promise<void>} */
  const move = async (entry, distance) => {
    const moved = await queue.move(entry, distance);
    if (!moved) return;
    // A moved track may have a new id, and so a new row. The focus follows it, so that the same key moves it further.
    const control = list.element.querySelector(`[data-move="${CSS.escape(`${moved.id} ${Math.sign(distance)}`)}"]`);
    if (control instanceof HTMLElement) control.focus();
    announce(`Moved ${trackName(entry)} ${distance < 0 ? "up" : "down"}.`);
  };
  /** @type {(row: Row, direction: string, distance: number) => HTMLElement} */
  const moveButton = (row, direction, distance) => {
    const ariaLabel = `Move ${direction} ${trackName(row)}`;
    const element = button("", () => move(row, distance), { small: true, icon: direction, ariaLabel });
    element.title = `Move ${direction}`;
    element.dataset.move = `${row.id} ${distance}`;
    element.setAttribute("aria-disabled", String(!planMove(queue.upcoming, row.id, distance)));
    return element;
  };
  // An unchanged cell is kept with its handlers, and the table's key ties those to one entry.
  /** @param {Row} row */
  const actions = row =>
    row.isCurrent
      ? button("Skip", () => queue.skip(row), { small: true, ariaLabel: `Skip ${trackName(row)}` })
      : h(
          "div",
          { class: "row" },
          movableEntries([row]).length > 0 && [moveButton(row, "up", -1), moveButton(row, "down", 1)],
          removeButton(queue, row, "Remove"),
        );
  /** @type {import("../../lib/table.js").Column<Row>[]} */
  const columns = [
    { label: "Track", wide: true, cell: row => trackCell(row, mayEdit) },
    { label: "Starts", numeric: true, cell: row => startText(row, queue) },
  ];
  if (mayEdit) columns.push({ label: "Actions", actions: true, cell: actions });
  const list = table({
    label: "Queue",
    columns,
    key: row => row.id,
    empty: emptyState({ icon: "music", title: "Nothing is queued", text: "Check that the playlists have tracks." }),
  });
  list.element.classList.add("queue");
  allowDragging(list.element, (id, targetId) => {
    const tracks = movableEntries(queue.upcoming);
    const [from, to] = [id, targetId].map(wanted => tracks.findIndex(track => track.id === wanted));
    if (from >= 0 && to >= 0) move(tracks[from], to - from).catch(showError);
  });
  return list;
}

/** @param {LiveQueue} queue */
function notices({ reply, failure }) {
  return [
    failure !== undefined && notice("warn", errorView(failure)),
    reply?.is_on_air === false &&
      notice("info", "The playlists are not on air now. The queue continues when they are."),
    reply?.warnings.map(warning => notice("warn", errorText(warning))),
  ];
}

/**
 * @param {import("./mount.js").MountView} view
 * @param {LiveQueue} [studioQueue] Given if the page shows the playing track elsewhere.
 */
export function queueCard(view, studioQueue) {
  const { name: mount } = view.mount;
  const [queue, mayEdit] = [studioQueue ?? new LiveQueue(view), canEdit(mount)];
  const [state, list] = [h("div", { class: "notices" }), entryTable(queue, mayEdit)];
  const pins = waitingTable(
    "Pinned tracks",
    {
      label: "Starts",
      cell: (/** @type {Api.PinInfo} */ pin) => [
        pinTimeText(pin.time_ms),
        h("div", { class: "muted small" }, pin.on_time ? "on the second" : "after the track"),
      ],
    },
    mayEdit && (pin => removeButton(queue, pin, "Remove the pin of")),
  );
  const listenerRequests = waitingTable(
    "Listeners' requests",
    { label: "Requested at", cell: (/** @type {Api.ListenerRequestInfo} */ request) => formatTime(request.time_ms) },
    mayEdit && (request => removeButton(queue, request, "Remove the request for")),
  );
  const add = () => pickTracks("Add to the queue", mount, view.page.signal, track => queue.add(track));
  const pin = async () => {
    const reply = await pinTrack(mount, 0);
    if (reply) await queue.accept(Promise.resolve(reply));
  };
  const actions = mayEdit && [
    button("Pin a track", pin, { icon: "clock" }),
    button("Add track", add, { icon: "plus" }),
  ];
  const element = card({ title: "Queue", actions }, state, list.element, pins.element, listenerRequests.element);
  queue.watch(() => {
    element.hidden = view.mount.settings.playlist.length === 0;
    patch(state, notices(queue));
    if (!queue.reply) return;
    const { current, upcoming } = queue.reply;
    const entries = current && !studioQueue ? [current, ...upcoming] : upcoming;
    list.update(entries.map(entry => ({ ...entry, isCurrent: entry === current })));
    pins.update(queue.reply.pins.map(namedIfDeleted));
    listenerRequests.update(queue.reply.listener_requests.map(namedIfDeleted));
  });
  return element;
}
