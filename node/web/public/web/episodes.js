// Plays an episode in the bar at the bottom of the public page. The browser's own controls seek in it.

/** @typedef {{ startTime: number, title: string }} Chapter */
/** @typedef {HTMLElement & { stop(): void, audio: HTMLMediaElement, video: HTMLMediaElement }} LivePlayer */

const TIMEOUT_MS = 8_000;
/** The retries last long enough for DNS to lead to another node after a node's death. */
const RETRY_MS = 3_000;
const RETRIES_MAX = 8;

/** @param {number} seconds */
function position(seconds) {
  const [hours, minutes, rest] = [seconds / 3600, (seconds / 60) % 60, seconds % 60].map(Math.floor);
  const padded = (/** @type {number} */ number) => String(number).padStart(2, "0");
  return `${hours ? `${hours}:${padded(minutes)}` : minutes}:${padded(rest)}`;
}

export class EpisodeBar {
  #bar;
  #audio;
  #chapters;
  #failure;
  #livePlayer;
  /** Ends the requests and timers of the current episode. */
  #episode = new AbortController();
  #retries = 0;
  /** The link that opened the bar. It gets the focus back. @type {HTMLElement | null} */
  #opener = null;

  /** @param {HTMLElement} bar @param {() => LivePlayer | null} livePlayer */
  constructor(bar, livePlayer) {
    this.#bar = bar;
    this.#livePlayer = livePlayer;
    const audio = (this.#audio = /** @type {HTMLAudioElement} */ (bar.querySelector("audio")));
    const chapters = (this.#chapters = /** @type {HTMLSelectElement} */ (bar.querySelector("select")));
    this.#failure = /** @type {HTMLElement} */ (bar.querySelector("[role=alert]"));
    bar.querySelector("button")?.addEventListener("click", () => this.#close());
    chapters.addEventListener("change", () => (audio.currentTime = Number(chapters.value)));
    audio.addEventListener("timeupdate", () => this.#markChapter());
    audio.addEventListener("play", () => this.#replaceLiveStream());
    audio.addEventListener("playing", () => (this.#retries = 0));
    audio.addEventListener("error", () => this.#resume());
  }

  /** Plays the episode that a "Listen" link leads to. @param {HTMLAnchorElement} link */
  play(link) {
    this.#reset();
    this.#opener = link;
    const title = link.closest("li")?.querySelector(".title")?.textContent ?? "";
    this.#bar.querySelector(".title")?.replaceChildren(title);
    this.#audio.setAttribute("aria-label", title);
    this.#audio.src = link.href;
    this.#bar.hidden = false;
    this.#start();
    this.#audio.focus({ preventScroll: true });
    if (link.dataset.chapters) void this.#loadChapters(link.dataset.chapters, this.#episode.signal);
  }

  #start() {
    // A failure also fires the event "error". If the browser refuses to start by itself, its play button remains.
    this.#audio.play().catch(() => {});
  }

  #reset() {
    this.#episode.abort();
    this.#episode = new AbortController();
    this.#retries = 0;
    this.#chapters.replaceChildren();
    this.#chapters.hidden = this.#failure.hidden = true;
  }

  #close() {
    this.#reset();
    this.#audio.removeAttribute("src");
    this.#audio.load();
    this.#bar.hidden = true;
    this.#opener?.focus();
  }

  /** Only one of the live stream and the episode plays at a time. */
  #replaceLiveStream() {
    const live = this.#livePlayer();
    live?.stop();
    for (const media of live ? [live.audio, live.video] : []) {
      media.addEventListener("play", () => this.#audio.pause(), { once: true, signal: this.#episode.signal });
    }
    if (!navigator.mediaSession) return;
    navigator.mediaSession.setActionHandler("play", null);
    navigator.mediaSession.metadata = new MediaMetadata({ title: this.#audio.getAttribute("aria-label") ?? "" });
  }

  /** Continues at the same position. Every node serves the same bytes. */
  #resume() {
    const { src, currentTime } = this.#audio;
    const [url, { signal }] = [currentTime > 0 ? `${src.split("#")[0]}#t=${currentTime}` : src, this.#episode];
    if (++this.#retries > RETRIES_MAX) {
      this.#failure.hidden = false;
      return;
    }
    setTimeout(() => {
      if (signal.aborted) return;
      this.#audio.src = url;
      this.#start();
    }, RETRY_MS);
  }

  /** @param {string} url @param {AbortSignal} signal */
  async #loadChapters(url, signal) {
    // The episode also plays without its chapters.
    const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(() => null);
    /** @type {Chapter[]} */
    const chapters = (response?.ok && (await response.json().catch(() => null))?.chapters) || [];
    if (signal.aborted) return;
    const options = chapters.map(it => new Option(`${position(it.startTime)} ${it.title}`, String(it.startTime)));
    this.#chapters.replaceChildren(...options);
    this.#chapters.hidden = options.length === 0;
  }

  #markChapter() {
    // A browser may land slightly before the position that it was asked for.
    const begun = [...this.#chapters.options].filter(option => Number(option.value) <= this.#audio.currentTime + 0.1);
    if (this.#chapters.selectedIndex !== begun.length - 1) this.#chapters.selectedIndex = begun.length - 1;
  }
}
