// The lists of a mount's shows and DJs.

import { h } from "../../lib/dom.js";
import { formatDate, formatDateTime, formatDay, formatTime, fromLocalInput } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { badge, button, linkButton } from "../../lib/ui.js";
import { priorityText } from "../../lib/words.js";
import { publishingText } from "./publishing.js";
import { contentText, timesText } from "./shows.js";

/** @typedef {import("./shows.js").Show} Show */
/** @typedef {{edit: (id: string) => unknown, remove: (id: string) => unknown}} ShowActions */

/** @param {import("../../lib/dom.js").Child} text */
const detail = text => text && h("div", { class: "muted small" }, text);

/** @param {Show} show */
function nextCell({ next }) {
  if (!next) return h("span", { class: "muted" }, "None");
  return [
    next.start_ms <= Date.now()
      ? badge("Now", "ok")
      : [h("div", { class: "nowrap" }, formatDate(next.start_ms)), formatTime(next.start_ms)],
    detail(next.loses_to.length > 0 && `Overlaps with ${next.loses_to.join(", ")}`),
  ];
}

/**
 * @param {ShowActions | null} actions Null if the user may not change the schedule.
 * @param {(id: string, regularStart: string) => unknown} openChange
 */
export function showTable(actions, openChange) {
  /** @param {Show} show */
  const timesCell = show => {
    const { times, weeks } = timesText(show);
    const changes = show.changes.map(({ state, regular_start }) =>
      button(`${formatDay(fromLocalInput(regular_start))} is ${state}`, () => openChange(show.id, regular_start), {
        small: true,
      }),
    );
    return [
      h(
        "div",
        { class: "schedule-list" },
        times.map(text => h("span", {}, text)),
      ),
      detail(weeks),
      changes.length > 0 && h("div", { class: "row" }, changes),
    ];
  };
  /** @param {Show} show */
  const actionsCell = ({ id, mount, settings: { name } }) =>
    h(
      "div",
      { class: "row" },
      linkButton("Episodes", `#/episodes?${new URLSearchParams({ mount, show: id })}`, {
        small: true,
        ariaLabel: `Episodes of ${name}`,
      }),
      actions && [
        button("Edit", () => actions.edit(id), { small: true, ariaLabel: `Edit ${name}` }),
        button("Delete", () => actions.remove(id), { small: true, kind: "danger", ariaLabel: `Delete ${name}` }),
      ],
    );
  return table({
    label: "Shows",
    key: (/** @type {Show} */ show) => show.id,
    search: show => `${show.settings.name} ${contentText(show)}`,
    columns: [
      {
        label: "Show",
        wide: true,
        sort: show => show.settings.name,
        cell: show => [
          h("strong", {}, show.settings.name),
          " ",
          (show.settings.listen_again || show.settings.podcast) && badge(publishingText(show.settings), "info"),
          detail(contentText(show)),
        ],
      },
      { label: "Times", cell: timesCell },
      { label: "Next", sort: show => show.next?.start_ms ?? Number.MAX_SAFE_INTEGER, cell: nextCell },
      { label: "Actions", actions: true, cell: actionsCell },
    ],
  });
}

/** @param {Api.Dj} dj */
function dates({ from_ms: fromMs, until_ms: untilMs }) {
  if (untilMs !== null && untilMs <= Date.now()) return badge(`Ended ${formatDateTime(untilMs)}`, "warn");
  return (
    [fromMs !== null && `from ${formatDateTime(fromMs)}`, untilMs !== null && `until ${formatDateTime(untilMs)}`]
      .filter(Boolean)
      .join(" ") || "No end date"
  );
}

/** @param {Api.Dj} dj */
function slotList({ slots, shows, settings }) {
  if (slots.length + shows.length === 0)
    return h("span", { class: "muted" }, settings?.any_time ? "At any time" : "At no time");
  return [
    shows.length > 0 && h("div", {}, `During ${shows.join(", ")}`),
    h(
      "div",
      { class: "schedule-list" },
      slots.map(slot => h("span", {}, slot)),
    ),
  ];
}

/** @param {((dj: string) => unknown) | null} add */
export function djTable(add) {
  /** @type {import("../../lib/table.js").Column<Api.Dj>[]} */
  const columns = [
    { label: "DJ", cell: dj => [h("strong", {}, dj.name), " ", dj.on_air && badge("On air", "ok")] },
    { label: "May send", wide: true, cell: slotList },
    { label: "Dates", cell: dates },
    { label: "Priority", cell: dj => priorityText(dj.priority) },
  ];
  if (add)
    columns.push({
      label: "",
      actions: true,
      cell: ({ name }) =>
        button("Add", () => add(name), { small: true, icon: "plus", ariaLabel: `Add times for ${name}` }),
    });
  return table({ label: "DJs", columns, key: dj => dj.name, search: dj => dj.name });
}
