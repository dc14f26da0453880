// Shows times in the listener's time zone. The server renders them in the station's.

/** An older time needs its year, and not its clock. */
const RECENT_MS = 180 * 86_400_000;

/** The browser's own formats apply, unless the URL chooses the language. */
const locales = () => (new URLSearchParams(location.search).has("lang") ? [document.documentElement.lang] : []);

/** @param {Intl.DateTimeFormatOptions} options */
const formatter = options => new Intl.DateTimeFormat(locales(), options);

/** @param {Date} one @param {Date} other */
const isSameDay = (one, other) => one.toDateString() === other.toDateString();

/** Moves each show under the heading of the listener's day. @param {Element} week */
function regroup(week) {
  const heading = formatter({ weekday: "long", month: "long", day: "numeric" });
  const isUnfolded = !week.querySelector("details:not([open])");
  const shows = [...week.querySelectorAll("li")];
  week.replaceChildren();
  /** @type {{ start: Date, list: HTMLElement } | undefined} */
  let day;
  for (const show of shows) {
    // A show that is on air belongs to today, even if it began yesterday.
    const start = show.hasAttribute("aria-current") ? new Date() : new Date(show.querySelector("time")?.dateTime ?? 0);
    if (!day || !isSameDay(day.start, start)) {
      const details = Object.assign(document.createElement("details"), { open: isUnfolded || !day });
      const summary = Object.assign(document.createElement("summary"), { textContent: heading.format(start) });
      day = { start, list: document.createElement("ol") };
      details.append(summary, day.list);
      week.append(details);
    }
    day.list.append(show);
  }
}

/** @param {Document} page */
export function localizeTimes(page) {
  const clock = formatter({ hour: "numeric", minute: "2-digit" });
  const dayAndClock = formatter({
    weekday: "short",
    month: "short",
    day: "numeric",
    hour: "numeric",
    minute: "2-digit",
  });
  const date = formatter({ dateStyle: "medium" });
  for (const time of page.querySelectorAll("time")) {
    const at = new Date(time.dateTime);
    const withDay = Date.now() - at.getTime() > RECENT_MS ? date : dayAndClock;
    time.textContent = (time.classList.contains("clock") || isSameDay(at, new Date()) ? clock : withDay).format(at);
  }
  for (const zone of page.querySelectorAll(".zone"))
    zone.textContent = clock.resolvedOptions().timeZone.replaceAll("_", " ");
  for (const week of page.querySelectorAll(".week")) regroup(week);
}
