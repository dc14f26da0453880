// A DJ's list of tracks. It decides which files are loaded, and when each track starts and ends.

/** @typedef {Pick<import("./deck.js").Deck, keyof import("./deck.js").Deck>} Deck */
/** @typedef {import("./entries.js").Levels} Levels */
/** @typedef {{deck: Deck, levels: Levels} | {problem: string, isFinal: boolean}} Loaded */
/** @typedef {{entry: Entry, deck: Deck, id: number}} Play `id` tells two plays of one track apart. */

/** More than a day of music. */
export const ENTRIES_MAX = 500;
/** Enough music for an outage of several minutes. More would compete with the broadcast for the DJ's connection. */
const LOADED_AHEAD = 3;
const RETRY_MS = 2000;
const SKIP_FADE_MS = 1000;
/** Keeps the cut at a track's end from clicking. */
const END_FADE_MS = 20;

export class Entry {
  /** Its track in the library, or "" for a file on the DJ's computer. */
  trackId = "";
  /** The id of the DJ's file in the browser's storage. */
  fileId = 0;
  /** Why the last attempt to load it failed, or "". */
  problem = "";
  /** Whether it will not be tried again. */
  hasFailed = false;
  isResting = false;
  /** Set while it is ready to play. @type {Deck | undefined} */
  deck;

  /**
   * @param {import("./file-tags.js").Tags} tags
   * @param {Levels} levels
   * @param {(signal: AbortSignal) => Promise<Loaded>} load Must not reject.
   */
  constructor(tags, levels, load) {
    this.tags = tags;
    this.levels = levels;
    this.load = load;
  }

  get isFile() {
    return !this.trackId;
  }

  unload() {
    this.deck?.close();
    this.deck = undefined;
  }
}

/** Fires `change` when anything but the position changes. Call `tick` many times a second. */
export class RunningOrder extends EventTarget {
  /** @type {Entry[]} */
  upcoming = [];
  /** @type {Play | undefined} */
  current;
  /** True also while the next track is still loading. */
  isPlaying = false;
  /** Whether each track is followed by the next. */
  isAutomatic = true;
  /** The last track that stopped before its end, until the DJ starts another. @type {Play | undefined} */
  broken;
  /** The tracks that still sound after the next one has started. @type {Play[]} */
  #outgoing = [];
  /** The entry that the DJ wants to hear as soon as it is loaded. @type {Entry | undefined} */
  #requested;
  /** @type {{entry: Entry, abort: AbortController} | undefined} */
  #loading;
  #lastPlayId = 0;

  get #playable() {
    return this.upcoming.filter(entry => !entry.hasFailed);
  }

  /** The playing time of the current track that is left. */
  get trackLeftMs() {
    return this.current ? Math.max(0, this.current.entry.levels.end_ms - this.current.deck.positionMs) : 0;
  }

  /** The time until the music ends. */
  get totalLeftMs() {
    const parts = this.#playable.map(({ levels }) => ({ levels, fromMs: levels.start_ms }));
    if (this.current) parts.unshift({ levels: this.current.entry.levels, fromMs: this.current.deck.positionMs });
    const endOf = (/** @type {Levels} */ levels, /** @type {number} */ index) =>
      this.isAutomatic && index < parts.length - 1 ? levels.segue_ms : levels.end_ms;
    return parts.reduce((sum, { levels, fromMs }, index) => sum + Math.max(0, endOf(levels, index) - fromMs), 0);
  }

  get hasNext() {
    return this.#playable.length > 0;
  }

  /** @param {Entry} entry */
  add(entry) {
    if (this.upcoming.length >= ENTRIES_MAX) throw new Error(`The list is full: it holds ${ENTRIES_MAX} tracks.`);
    this.upcoming.push(entry);
    this.changed();
  }

  /** @param {Entry} entry */
  remove(entry) {
    this.upcoming = this.upcoming.filter(other => other !== entry);
    entry.unload();
    this.changed();
  }

  /**
   * @param {Entry} entry
   * @param {number} index
   */
  move(entry, index) {
    if (!this.upcoming.includes(entry)) return;
    this.upcoming = this.upcoming.filter(other => other !== entry).toSpliced(Math.max(0, index), 0, entry);
    this.changed();
  }

  /**
   * Replaces the current track, which keeps playing until the entry is loaded.
   * @param {Entry} entry
   */
  playNow(entry) {
    if (!this.#playable.includes(entry)) return;
    if (!this.isPlaying) this.#endCurrent();
    this.#requested = entry;
    this.broken = undefined;
    this.isPlaying = true;
    this.move(entry, 0);
    this.tick();
  }

  play() {
    if (!this.current) return this.next();
    this.isPlaying = true;
    this.current.deck.play();
    this.changed();
  }

  pause() {
    this.isPlaying = false;
    this.#requested = undefined;
    this.current?.deck.pause();
    for (const { deck } of this.#outgoing) deck.fadeOut(END_FADE_MS);
    this.changed();
  }

  /** Fades to the next track, or to silence after the last one. */
  next() {
    const playable = this.#playable;
    const entry = playable.find(it => !it.problem) ?? playable[0];
    if (entry) return this.playNow(entry);
    this.#endCurrent(SKIP_FADE_MS);
    this.isPlaying = false;
    this.changed();
  }

  tick() {
    for (const { entry, deck } of [...this.#outgoing, ...(this.current ? [this.current] : [])])
      if (deck.positionMs >= entry.levels.end_ms) deck.fadeOut(END_FADE_MS);
    const ended = this.#outgoing.filter(({ deck }) => deck.hasEnded);
    for (const { deck } of ended) deck.close();
    this.#outgoing = this.#outgoing.filter(play => !ended.includes(play));
    if (!this.isPlaying) return;
    if (this.current?.deck.isPaused) return this.pause();
    if (this.#requested?.deck) return this.#start(this.#requested, SKIP_FADE_MS);
    const { current } = this;
    const isOver = !current || current.deck.hasEnded;
    if (current?.deck.problem) this.broken = current;
    const isDue = current
      ? this.isAutomatic && (isOver || current.deck.positionMs >= current.entry.levels.segue_ms)
      : !this.#requested || Boolean(this.#requested.problem);
    // A track that has not arrived yet keeps its place, and must not cause silence while another is ready.
    const ready = this.upcoming.find(entry => entry.deck);
    if (isDue && ready) return this.#start(ready);
    if (!isOver || (!current && this.hasNext)) return;
    this.#endCurrent();
    this.isPlaying = this.hasNext && (this.isAutomatic || Boolean(this.#requested));
    this.changed();
  }

  close() {
    this.#endCurrent();
    for (const { deck } of this.#outgoing.splice(0)) deck.close();
    for (const entry of this.upcoming.splice(0)) entry.unload();
    this.pause();
  }

  /** Loads what is due, and reports a change. Call it after editing an entry. */
  changed() {
    const playable = this.#playable;
    if (this.#requested && !playable.includes(this.#requested)) this.#requested = undefined;
    // Entries that fail to load must not keep the others from loading.
    const ahead = playable.filter(entry => !entry.problem).slice(0, LOADED_AHEAD);
    for (const entry of playable) if (!ahead.includes(entry)) entry.unload();
    const end = ahead.length < LOADED_AHEAD ? playable.length : playable.indexOf(ahead[LOADED_AHEAD - 1]) + 1;
    const missing = playable.slice(0, end).filter(entry => !entry.deck && !entry.isResting);
    const loading = this.#loading;
    const isUrgent = this.#requested && missing.includes(this.#requested) && loading?.entry !== this.#requested;
    if (loading && (isUrgent || !missing.includes(loading.entry))) {
      loading.abort.abort();
      this.#loading = undefined;
    }
    const wanted = missing.find(entry => entry === this.#requested || !entry.problem) ?? missing[0];
    if (!this.#loading && wanted) this.#load(wanted);
    this.dispatchEvent(new Event("change"));
  }

  /** @param {Entry} entry */
  async #load(entry) {
    const { abort } = (this.#loading = { entry, abort: new AbortController() });
    const loaded = await entry.load(abort.signal);
    if (abort.signal.aborted) return "deck" in loaded ? loaded.deck.close() : undefined;
    this.#loading = undefined;
    if ("deck" in loaded) Object.assign(entry, loaded, { problem: "" });
    else Object.assign(entry, { problem: loaded.problem, hasFailed: loaded.isFinal, isResting: true });
    this.changed();
    if (!entry.isResting || entry.hasFailed) return;
    await new Promise(resolve => setTimeout(resolve, RETRY_MS));
    entry.isResting = false;
    this.changed();
  }

  /**
   * @param {Entry} entry
   * @param {number} [fadeMs] Without it, the current track plays to its end.
   */
  #start(entry, fadeMs) {
    const { deck } = entry;
    if (!deck) return;
    this.#endCurrent(fadeMs);
    entry.deck = undefined;
    this.#requested = undefined;
    this.upcoming = this.upcoming.filter(other => other !== entry);
    this.#lastPlayId = Math.max(Date.now(), this.#lastPlayId + 1);
    this.current = { entry, deck, id: this.#lastPlayId };
    deck.play();
    this.changed();
  }

  /** @param {number} [fadeMs] */
  #endCurrent(fadeMs) {
    const { current } = this;
    this.current = undefined;
    if (!current) return;
    if (current.deck.isPaused) return current.deck.close();
    if (fadeMs) current.deck.fadeOut(fadeMs);
    this.#outgoing.push(current);
  }
}
