// The recordings of a mount, one day at a time.

import { errorView } from "../lib/advice.js";
import { ApiError, api, errorText, isAbort, mountPath } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { field, input } from "../lib/form.js";
import { addDays, formatDate, formatDuration, fromLocalInput, timeZone, toLocalInput } from "../lib/format.js";
import { mountPicker, noMounts } from "../lib/mount-picker.js";
import { mountHref } from "../lib/page.js";
import { canEdit } from "../lib/session.js";
import { button, card, emptyState, linkButton, notice, pageHeader } from "../lib/ui.js";
import { dayView, storedRanges } from "./recordings/day.js";
import { recordedShows } from "./recordings/shows.js";

const REFRESH_MS = 10_000;

/** @param {number} ms */
const dateOf = ms => toLocalInput(ms).slice(0, 10);

/**
 * Explains why a day has no audio, and offers the next step.
 * @param {string} mount
 * @param {Api.ListRecordingsReply} all The listing without a time range.
 * @param {(date: string) => unknown} showDate
 */
function nothingStored(mount, { spans, keep_s: keepS, warnings }, showDate) {
  const newest = spans.at(-1);
  const content = newest
    ? {
        title: "No audio on this day",
        text: `The newest recording is from ${formatDate(newest.until_ms - 1)}.`,
        action: button("Show the newest recording", () => showDate(dateOf(newest.until_ms - 1))),
      }
    : keepS > 0
      ? {
          title: "Nothing recorded yet",
          text: `Recording starts when ${mount} goes on air. The audio is kept for ${formatDuration(keepS * 1000)}.`,
        }
      : {
          title: "This mount is not recorded",
          text: `To record ${mount}, set “Keep recordings for” in its settings.`,
          action:
            canEdit(mount) &&
            linkButton("Open the mount's settings", mountHref(mount, "settings"), { kind: "primary" }),
        };
  return [warnings.map(text => notice("warn", errorText(text))), card(null, emptyState({ icon: "disc", ...content }))];
}

/**
 * What was on air, which names the shows. The recording can be played without it.
 * @param {string} mount
 * @param {import("./recordings/player.js").Range} day
 * @param {AbortSignal} signal
 */
async function airedEntries(mount, day, signal) {
  try {
    return (await api.get(mountPath(mount, "timeline"), { query: day, signal })).entries;
  } catch (error) {
    if (error instanceof ApiError) return [];
    throw error;
  }
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const mounts = await api.all("mounts", { signal: page.signal });
  let mount = page.query.get("mount") ?? (mounts.find(row => row.recorded) ?? mounts[0])?.name;
  if (!mount)
    return page.root.append(
      pageHeader("Recordings"),
      noMounts("The station can record everything that a mount plays."),
    );

  const date = input("date", { type: "date", value: page.query.get("date") });
  const content = h("div", { class: "stack" });
  let pending = new AbortController();
  let refresh = async () => {};

  /** @param {string} wanted */
  async function showDate(wanted) {
    date.value = fromLocalInput(wanted) >= 0 ? wanted : dateOf(Date.now());
    page.setQuery({ mount, date: date.value });
    pending.abort();
    pending = new AbortController();
    const signal = AbortSignal.any([page.signal, pending.signal]);
    const day = { from_ms: fromLocalInput(date.value), until_ms: fromLocalInput(addDays(date.value, 1)) };
    /** @type {(query: Partial<typeof day>) => Promise<Api.ListRecordingsReply>} */
    const list = query => api.get(mountPath(mount, "recordings"), { query, signal });
    /** @type {ReturnType<typeof dayView> | undefined} */
    let view;
    const load = async () => {
      const [stored, entries] = await Promise.all([list(day), airedEntries(mount, day, signal)]);
      const listing = { ...stored, shows: recordedShows(stored, entries) };
      if (view) return view.update(listing);
      if (storedRanges(listing, day).length === 0) return;
      view = dayView(mount, day, listing, signal);
      fill(content, view.element);
    };
    refresh = () => (day.until_ms > Date.now() - REFRESH_MS ? load() : Promise.resolve());
    try {
      await load();
      if (!view) fill(content, nothingStored(mount, await list({}), showDate));
    } catch (error) {
      if (!isAbort(error))
        fill(
          content,
          notice("bad", errorView(error)),
          h(
            "div",
            {},
            button("Try again", () => showDate(date.value), { icon: "refresh" }),
          ),
        );
    }
  }

  // A date is incomplete while it is being typed.
  date.addEventListener("change", () => fromLocalInput(date.value) >= 0 && showDate(date.value));
  /** @param {number} days */
  const step = days => showDate(date.value && addDays(date.value, days));
  await showDate(date.value);
  page.root.append(
    pageHeader("Recordings", { description: `Play or download what was on air. Times are in ${timeZone()}.` }),
    h(
      "div",
      { class: "toolbar" },
      mountPicker(mounts, mount, name => {
        mount = name;
        showDate(date.value);
      }),
      field("Day", date),
      h(
        "div",
        { class: "row" },
        button("Previous day", () => step(-1), { icon: "left" }),
        button("Next day", () => step(1), { icon: "right" }),
      ),
    ),
    content,
  );
  page.every(REFRESH_MS, () => refresh());
}
