// The cards with which a DJ makes a show in the browser.

import { errorText } from "../../lib/api.js";
import { h, patch } from "../../lib/dom.js";
import { icon } from "../../lib/icons.js";
import { plainWords } from "../../lib/messages.js";
import { button, card, notice, showError } from "../../lib/ui.js";
import { trackName } from "../parts/tracks.js";
import { inputs } from "./inputs.js";
import { handleKeys, withKey } from "./keys.js";
import { trackList } from "./list.js";
import { SILENT_DB } from "./meter.js";
import { Microphone } from "./microphone.js";
import { Mixer } from "./mixer.js";
import { player } from "./player.js";
import { RunningOrder } from "./running-order.js";
import { keepList } from "./saved-list.js";
import { clockText, endWarning } from "./time-left.js";
import { titleOf } from "./titles.js";

/** @typedef {import("./broadcast.js").Broadcast} Broadcast */
/** @typedef {import("./titles.js").Titles} Titles */
/** @typedef {{mayUseLibrary: boolean, leftMs: number}} Access */

const DRAW_INTERVAL_MS = 250;
/** Longer than a pause between two sentences. */
const SILENCE_MS = 3000;
/** Enough time to add another track. */
const LAST_TRACK_WARNING_MS = 30_000;

/**
 * Keeps a phone's screen on during a show, because a locked phone stops recording.
 * @param {Broadcast} broadcast
 * @param {AbortSignal} signal
 */
function keepScreenOn(broadcast, signal) {
  /** @type {Promise<WakeLockSentinel | undefined> | undefined} */
  let lock;
  const update = () => {
    const isWanted = broadcast.state !== "off" && !document.hidden;
    if (!isWanted) lock?.then(held => held?.release());
    // A browser may refuse, for example to save its battery. The show works without the lock.
    lock = isWanted ? (lock ?? navigator.wakeLock?.request("screen").catch(() => undefined)) : undefined;
  };
  broadcast.addEventListener("change", update);
  document.addEventListener("visibilitychange", update, { signal });
}

/** Fires `draw` several times a second, also in a hidden tab. */
export class Studio extends EventTarget {
  #order = new RunningOrder();
  #alerts = h("div", { class: "notices", role: "alert" });
  #switch = button("", () => this.#toggleBroadcast());
  #talk = withKey(
    "T",
    button("Talk", () => this.#setTalking(!this.#mixer.isTalking), { icon: "mic" }),
  );
  #broadcast;
  #titles;
  #access;
  #mixer;
  #microphone;
  #inputs;
  #player;
  #list;
  /** What the DJ last chose. It takes effect once the microphone is open. */
  #wantsToTalk = false;
  #soundAtMs = 0;
  #drawnAtMs = 0;
  #warning = "";
  #pageTitle = "";

  /**
   * @param {import("../../lib/page.js").Page} page
   * @param {Pick<Api.DjStatus, "mount" | "name">} dj
   * @param {Broadcast} broadcast
   * @param {Titles} titles
   * @param {() => Access} access
   */
  constructor({ root, signal, hold }, dj, broadcast, titles, access) {
    super();
    const [order, mixer] = [this.#order, new Mixer(signal)];
    this.#broadcast = broadcast;
    this.#titles = titles;
    this.#access = access;
    this.#mixer = mixer;
    this.#microphone = new Microphone(mixer);
    this.#inputs = inputs(mixer, this.#microphone, signal);
    this.#player = player(order, mixer, this.#talk);
    this.#list = trackList(order, mixer, signal);
    keepList(order, mixer, dj, signal);
    this.#talk.classList.add("dj-talk");
    // The notices come last, so that they never move a button from under the pointer.
    this.main = [
      card({ title: "Studio", actions: this.#switch }, this.#player.element, this.#alerts),
      this.#list.element,
    ];
    this.side = this.#inputs.element;

    mixer.addEventListener("tick", () => this.#tick());
    order.addEventListener("change", () => titles.follow(titleOf(order)));
    this.#microphone.addEventListener("change", () => this.#microphone.isLost && this.#setTalking(false));
    for (const part of [order, mixer, this.#microphone, broadcast, titles])
      part.addEventListener("change", () => this.draw(), { signal });
    const stopTalking = () => this.#setTalking(false);
    handleKeys(root, { isEnabled: this.#inputs.hasShortcuts, talk: this.#talk, stopTalking }, signal);
    keepScreenOn(broadcast, signal);
    hold(() => {
      if (broadcast.state !== "off") return "Your broadcast will end.";
      return order.current || order.upcoming.length > 0 ? "Your list of tracks may be lost." : "";
    });
    // The mixer's ticks start only after the first click.
    const timer = setInterval(() => this.#drawIfDue(), DRAW_INTERVAL_MS);
    signal.addEventListener("abort", () => {
      clearInterval(timer);
      broadcast.stop();
      order.close();
      this.#microphone.close();
    });
  }

  draw() {
    const [{ state, problem }, { mayUseLibrary, leftMs }] = [this.#broadcast, this.#access()];
    this.#drawnAtMs = performance.now();
    this.#switch.className = `button dj-switch ${state === "off" ? "primary" : "danger solid"}`;
    patch(this.#switch, icon(state === "off" ? "radio" : "stop"), state === "off" ? "Go on air" : "End broadcast");
    this.#talk.setAttribute("aria-pressed", String(this.#mixer.isTalking));
    this.#warnOfEnd(state === "off" ? Infinity : leftMs);
    patch(this.#alerts, this.#notices());
    // After a failover, the console would otherwise load another node's page, and the DJ would not see the reason.
    this.#alerts.toggleAttribute("data-in-use", Boolean(problem));
    this.#player.update();
    this.#list.update(mayUseLibrary, leftMs);
    this.dispatchEvent(new Event("draw"));
  }

  #drawIfDue() {
    if (performance.now() - this.#drawnAtMs >= DRAW_INTERVAL_MS) this.draw();
  }

  #tick() {
    this.#order.tick();
    if (this.#mixer.peakDb() > SILENT_DB) this.#soundAtMs = performance.now();
    const isSilent = performance.now() - this.#soundAtMs >= SILENCE_MS;
    const reason = this.#mixer.isTalking ? "your microphone picks up no sound" : "no music plays and Talk is off";
    this.#broadcast.silence = isSilent ? reason : "";
    this.#drawIfDue();
  }

  /**
   * The tone and the tab's title reach a DJ who is looking at another tab.
   * @param {number} leftMs
   */
  #warnOfEnd(leftMs) {
    const warning = endWarning(leftMs);
    if (warning && !this.#warning) this.#pageTitle = document.title;
    if (warning && warning !== this.#warning) this.#mixer.beep();
    if (warning || this.#warning) document.title = warning ? `${clockText(leftMs)} left on air` : this.#pageTitle;
    this.#warning = warning;
  }

  #notices() {
    const [{ state, problem, isCongested, silence }, order] = [this.#broadcast, this.#order];
    const [reason, isConnected] = [errorText(plainWords(problem)), state === "waiting" || state === "on_air"];
    const isEnding = order.isPlaying && !order.hasNext && order.trackLeftMs < LAST_TRACK_WARNING_MS;
    return [
      problem && state === "off" && notice("bad", h("strong", {}, "You are not on air. "), reason),
      state === "reconnecting" && notice("warn", h("strong", {}, "Reconnecting. "), `${reason} Keep this page open.`),
      this.#warning && notice("warn", h("strong", {}, this.#warning), " You then go off air."),
      isConnected &&
        silence &&
        notice(
          "warn",
          h("strong", {}, "You are sending silence. "),
          this.#mixer.isTalking ? "Check your microphone." : "Press Play or Talk.",
          state === "waiting" && " Other audio keeps playing until there is sound from you.",
        ),
      isConnected && isEnding && notice("info", "This is the last track of your list."),
      order.broken && notice("warn", `${trackName(order.broken.entry.tags)} stopped: ${order.broken.deck.problem}.`),
      Boolean(this.#titles.problem) &&
        notice("warn", `The title has not arrived yet. ${errorText(this.#titles.problem)}`),
      isCongested &&
        notice("warn", "Your internet connection is too slow, so listeners may hear gaps. Stop other uploads."),
      this.#microphone.isLost && notice("bad", "The microphone was disconnected. Connect it again, or choose another."),
      (this.#mixer.isInterrupted || this.#microphone.isInterrupted) &&
        notice("bad", "A call or another app has paused your audio. Tap here to continue."),
    ];
  }

  /** @param {boolean} wantsToTalk */
  async #setTalking(wantsToTalk) {
    this.#wantsToTalk = wantsToTalk;
    if (wantsToTalk && !this.#microphone.isOpen) await this.#inputs.open();
    this.#mixer.setTalking(this.#wantsToTalk && this.#microphone.isOpen);
  }

  async #toggleBroadcast() {
    const [broadcast, order] = [this.#broadcast, this.#order];
    if (broadcast.state !== "off") return broadcast.stop();
    this.#mixer.wake();
    // Without music, the show is the microphone.
    if (!order.current && !order.hasNext) await this.#setTalking(true);
    if (this.#mixer.context.state === "closed") return;
    this.#soundAtMs = performance.now();
    broadcast.silence = "";
    this.#runBroadcast();
  }

  async #runBroadcast() {
    await this.#broadcast.run(this.#mixer.stream).catch(error => {
      this.#broadcast.stop();
      showError(error);
    });
    // The DJ may have gone on air again meanwhile.
    if (this.#broadcast.state !== "off") return;
    this.#order.pause();
    await this.#setTalking(false);
  }
}
