// The schedule of one mount: the week grid, and the lists of shows and DJs.

import { api, errorText, mountPath } from "../../lib/api.js";
import { fill, h, patch, setText } from "../../lib/dom.js";
import { select } from "../../lib/form.js";
import { addDays, formatDate, formatDateTime, formatDay, fromLocalInput, toLocalInput } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { button, card, emptyState, notice, showError } from "../../lib/ui.js";
import { broadcastDialog } from "./broadcast-dialog.js";
import { addSlot, editSlot } from "./dialogs.js";
import { weekGrid } from "./grid.js";
import { deleteShow, editShow } from "./show-dialog.js";
import { loadShows, overlapText } from "./shows.js";
import { DAYS, periodBlocks, slotBlocks, weekdayOf } from "./slots.js";
import { djTable, showTable } from "./tables.js";

/** @typedef {import("./shows.js").Show} Show */

const DEFAULT_HOUR = 20;
const OVERLAPS_SHOWN = 3;

const today = () => toLocalInput(Date.now()).slice(0, 10);
/** @param {string} date */
const mondayOf = date => addDays(date, -weekdayOf(date));

/** @param {Api.BroadcastInfo} broadcast */
function noteOf({ state, loses_to, has_upload }) {
  return [{ cancelled: "Cancelled", moved: "Moved" }[state], loses_to.length > 0 && "Overlap", has_upload && "File"]
    .filter(Boolean)
    .join(", ");
}

/** @param {Api.BroadcastInfo[]} broadcasts */
function overlapNotice(broadcasts) {
  const losers = broadcasts.filter(broadcast => broadcast.loses_to.length > 0 && broadcast.end_ms > Date.now());
  return (
    losers.length > 0 &&
    notice(
      "warn",
      h("strong", {}, "Shows overlap in this week."),
      losers
        .slice(0, OVERLAPS_SHOWN)
        .map(it => h("p", {}, `${it.show_name}, ${formatDateTime(it.start_ms)}: ${overlapText(it)}`)),
      losers.length > OVERLAPS_SHOWN && h("p", {}, `The grid marks ${losers.length - OVERLAPS_SHOWN} more.`),
    )
  );
}

export class MountSchedule {
  /** @type {Show[]} */
  shows = [];
  /** @type {Api.Dj[]} */
  djs = [];
  #page;
  #monday;
  #mayEdit;
  #requests = 0;
  #grid;
  #showList;
  #djList;
  #cards;
  #title = h("span", { "aria-live": "polite" });
  #day = select("day", [["", "Whole week"], ...DAYS.map((name, day) => [String(day), name])]);
  #overlaps = h("div");
  #warnings = h("div", { role: "status" });

  /**
   * @param {string} mount
   * @param {import("../../lib/page.js").Page} page
   */
  constructor(mount, page) {
    this.mount = mount;
    this.#page = page;
    const week = page.query.get("week") ?? "";
    this.#monday = mondayOf(week.length === 10 && fromLocalInput(week) > 0 ? week : today());
    const mayEdit = (this.#mayEdit = canEdit(mount));
    const newShow = () => button("New show", () => this.#edit(null), { kind: "primary", icon: "plus" });
    this.actions = mayEdit && [button("Add DJ times", () => this.#addSlot(), { icon: "plus" }), newShow()];
    this.#grid = weekGrid(mayEdit ? (date, hour) => this.#edit(null, { date, hour }).catch(showError) : null);
    const showActions = {
      edit: (/** @type {string} */ id) => this.#edit(this.#show(id)),
      remove: (/** @type {string} */ id) => this.#apply(deleteShow(this.#show(id))),
    };
    this.#showList = showTable(mayEdit ? showActions : null, (id, start) =>
      this.#open(this.#show(id).changes.find(it => it.regular_start === start)),
    );
    this.#djList = djTable(mayEdit ? name => this.#addSlot(name) : null);
    this.#day.ariaLabel = "Days to show";
    this.#day.className = "schedule-days";
    this.#day.addEventListener("change", () => this.refresh().catch(showError));
    const weeks = [
      this.#day,
      button("", () => this.#turn(addDays(this.#monday, -7)), {
        icon: "left",
        small: true,
        ariaLabel: "Previous week",
      }),
      button("This week", () => this.#turn(null), { small: true }),
      button("", () => this.#turn(addDays(this.#monday, 7)), { icon: "right", small: true, ariaLabel: "Next week" }),
    ];
    const text = mayEdit
      ? "A show has a name and a time, and plays DJs, a playlist, another station or a repeat. Choose “New show” to add one."
      : "An operator of this mount can add shows.";
    this.#cards = {
      empty: card(null, emptyState({ icon: "calendar", title: "No shows yet", text })),
      week: card(
        null,
        h("div", { class: "card-header" }, h("h2", {}, this.#title), h("div", { class: "row" }, weeks)),
        this.#overlaps,
        this.#grid.element,
      ),
      shows: card("Shows", this.#showList.element),
      djs: card(
        {
          title: "DJs",
          description: "A DJ may connect up to an hour early, and goes on air when their show or their time starts.",
        },
        this.#djList.element,
      ),
    };
    this.elements = [this.#warnings, ...Object.values(this.#cards)];
  }

  async refresh() {
    const [{ signal }, from, request] = [this.#page, this.#monday, ++this.#requests];
    const [shows, djs, { broadcasts }] = await Promise.all([
      loadShows(this.mount, signal),
      api.all(mountPath(this.mount, "djs"), { signal }),
      api.get(mountPath(this.mount, "broadcasts"), { query: { from }, signal }),
    ]);
    if (request !== this.#requests) return;
    Object.assign(this, { shows, djs });
    const cards = this.#cards;
    cards.shows.hidden = shows.length === 0;
    cards.week.hidden = shows.length === 0 && djs.every(dj => dj.slots.length === 0);
    cards.empty.hidden = !cards.week.hidden;
    cards.djs.hidden = djs.length === 0;
    setText(
      this.#title,
      `${formatDay(fromLocalInput(from))} to ${formatDate(fromLocalInput(addDays(from, 6))).slice("Sun ".length)}`,
    );
    patch(this.#overlaps, overlapNotice(broadcasts));
    this.#grid.update(from, this.#entries(broadcasts), this.#day.value ? Number(this.#day.value) : null);
    this.#showList.update(shows);
    this.#djList.update(djs);
  }

  /**
   * @param {Api.BroadcastInfo[]} broadcasts
   * @returns {import("./grid.js").Entry[]}
   */
  #entries(broadcasts) {
    const ids = this.shows.map(show => show.id);
    return [
      ...broadcasts.map(it => ({
        key: `${it.show_id} ${it.regular_start}`,
        name: it.show_name,
        kind: it.state,
        note: noteOf(it),
        colour: ids.indexOf(it.show_id),
        blocks: periodBlocks(it, this.#monday),
        open: () => this.#open(it).catch(showError),
      })),
      ...this.djs.flatMap((dj, index) =>
        dj.slots.map(slot => ({
          key: `${dj.name} ${slot}`,
          name: dj.name,
          kind: "dj",
          note: "DJ time",
          colour: ids.length + index,
          blocks: slotBlocks(slot),
          open: this.#mayEdit ? () => this.#apply(editSlot(dj, slot)) : null,
        })),
      ),
    ];
  }

  /** @param {string | null} monday Null for this week. */
  #turn(monday) {
    this.#monday = monday ?? mondayOf(today());
    this.#page.setQuery({ week: monday });
    return this.refresh();
  }

  /** @param {string} id */
  #show(id) {
    const show = this.shows.find(it => it.id === id);
    if (!show) throw new Error("Another person has deleted this show.");
    return show;
  }

  /**
   * Waits for a dialog, shows the warnings of its change until the next one, and reloads.
   * @param {Promise<string[] | boolean | void>} change
   */
  async #apply(change) {
    const warnings = await change;
    if (Array.isArray(warnings)) {
      fill(
        this.#warnings,
        warnings.length > 0 &&
          notice(
            "warn",
            h("strong", {}, "Saved, with a warning."),
            warnings.map(text => h("p", {}, errorText(text))),
          ),
      );
      if (warnings.length > 0) this.#warnings.scrollIntoView({ block: "center" });
    }
    await this.refresh().catch(() => this.#page.reload());
  }

  /** @param {Show | null} show */
  #edit(show, preset = { date: today(), hour: DEFAULT_HOUR }) {
    return this.#apply(editShow(this, show, preset));
  }

  /** @param {string} [dj] */
  #addSlot(dj) {
    return this.#apply(addSlot(this.mount, this.djs, { day: weekdayOf(today()), hour: DEFAULT_HOUR, dj }));
  }

  /** @param {Api.BroadcastInfo | undefined} broadcast */
  async #open(broadcast) {
    if (!broadcast) return;
    const id = broadcast.show_id;
    await broadcastDialog(broadcast, this.#show(id), {
      edit: () => this.#edit(this.#show(id)),
      apply: change => this.#apply(change),
    });
  }
}
