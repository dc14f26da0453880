// Follows a mount's current and next show, and the station's name and colour.

/** @typedef {{ name: string, start_ms: number, end_ms: number }} ScheduledShow */
/**
 * @typedef {object} ShowsReply
 * @property {string | null} name
 * @property {ScheduledShow | null} now
 * @property {ScheduledShow | null} next
 * @property {string | null} color
 * @property {number} refresh_ms
 */

const SHOWS_RETRY_MS = 15_000;
/** Spreads the requests of all listeners at the start of a show. */
const SHOWS_SPREAD_MS = 2_000;

// eslint-disable-next-line no-unused-vars -- The node joins this file with element.js, which uses the class.
class Shows {
  /** @type {ShowsReply | null} */
  reply = null;
  #following = new AbortController();
  #onChange;

  /** @param {() => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** Polls `url` until the next call. With null, it only stops. @param {string | null} url */
  follow(url) {
    this.#following.abort();
    this.#following = new AbortController();
    this.reply = null;
    if (url) void this.#poll(url, this.#following.signal);
  }

  /** @param {string} url @param {AbortSignal} signal */
  async #poll(url, signal) {
    while (!signal.aborted) {
      /** @type {ShowsReply | null} */
      const reply = await fetch(url, { credentials: "omit", signal: AbortSignal.timeout?.(SHOWS_RETRY_MS) })
        .then(response => (response.ok ? response.json() : null))
        .catch(() => null);
      if (signal.aborted) return;
      // Without a reply, the shows may be over, but the colour stays.
      this.reply = reply ?? (this.reply && { ...this.reply, now: null, next: null });
      this.#onChange();
      const delayMs = (reply?.refresh_ms ?? SHOWS_RETRY_MS) + Math.random() * SHOWS_SPREAD_MS;
      await new Promise(resolve => setTimeout(resolve, delayMs));
    }
  }

  /** The next show with its start in the listener's time zone, or "". @param {string[]} locales */
  nextText(locales) {
    const next = this.reply?.next;
    if (!next) return "";
    const [start, hoursAhead] = [new Date(next.start_ms), (next.start_ms - Date.now()) / 3_600_000];
    /** @type {Intl.DateTimeFormatOptions} */
    const laterDay = hoursAhead < 6 * 24 ? { weekday: "short" } : { month: "short", day: "numeric" };
    const day = start.toDateString() === new Date().toDateString() ? {} : laterDay;
    return `${start.toLocaleString(locales, { ...day, hour: "numeric", minute: "2-digit" })} ${next.name}`;
  }
}
