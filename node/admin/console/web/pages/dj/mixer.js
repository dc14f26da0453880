// Mixes the music and the microphone into the stream that goes on air. The headphones get only the music.

import { Outputs } from "./outputs.js";

/** A hidden tab's timers run once a second or less, so the audio clock makes the ticks that start the next track. */
const TICK_S = 0.05;
/** About 85 ms, which is longer than the interval between two readings, so that no peak is missed. */
const ANALYSED_SAMPLES = 4096;
/** Time constants. The music gives way quickly, and returns slowly. */
const DUCK_S = 0.08;
const RETURN_S = 0.25;
const SWITCH_S = 0.01;
const LIMITER = { threshold: -2, knee: 0, ratio: 20, attack: 0.002, release: 0.15 };
/** Cancels the make-up gain that the Web Audio specification prescribes for these settings. */
const LIMITER_TRIM_DB = -1.14;
const BEEP = { hz: 880, db: -18, seconds: 0.25 };
export const DEFAULT_DUCK_DB = -14;

/** @param {number} db */
export const gainOf = db => 10 ** (db / 20);

/**
 * The recent peak level in dBFS; -Infinity for silence.
 * @param {AnalyserNode} analyser
 */
export function peakDb(analyser) {
  const samples = new Float32Array(analyser.fftSize);
  analyser.getFloatTimeDomainData(samples);
  return 20 * Math.log10(samples.reduce((peak, sample) => Math.max(peak, Math.abs(sample)), 0));
}

/** @param {AudioContext} context */
export const newAnalyser = context => new AnalyserNode(context, { fftSize: ANALYSED_SAMPLES });

/** Fires `tick` while the audio runs, and `change` when the DJ starts or stops talking, or the audio is interrupted. */
export class Mixer extends EventTarget {
  context = new AudioContext();
  outputs = new Outputs(this.context);
  /** The input for tracks. */
  music = new GainNode(this.context);
  /** The input for the microphone. */
  voice = new GainNode(this.context, { gain: 0 });
  #headphones = new GainNode(this.context);
  #analyser = newAnalyser(this.context);
  #output = new MediaStreamAudioDestinationNode(this.context);
  #duckDb = DEFAULT_DUCK_DB;
  #isTalking = false;
  #isWanted = false;
  #hasRun = false;

  /** @param {AbortSignal} signal */
  constructor(signal) {
    super();
    const { context } = this;
    const limiter = new DynamicsCompressorNode(context, LIMITER);
    // Without a running input, the browser would record nothing instead of silence.
    const silence = new ConstantSourceNode(context, { offset: 0 });
    for (const input of [this.music, this.voice, silence]) input.connect(limiter);
    silence.start();
    const trim = new GainNode(context, { gain: gainOf(LIMITER_TRIM_DB) });
    limiter.connect(trim).connect(this.#analyser).connect(this.#output);
    this.music.connect(this.#headphones).connect(context.destination);
    // After a call or a locked screen, a browser may leave the audio suspended. Some resume it only during a tap.
    const resume = () => this.#isWanted && this.#resume();
    for (const event of ["click", "keydown", "visibilitychange"]) document.addEventListener(event, resume, { signal });
    const onStateChange = () => {
      resume();
      this.dispatchEvent(new Event("change"));
    };
    context.addEventListener("statechange", onStateChange, { signal });
    signal.addEventListener("abort", () => context.close());
    this.#scheduleTick();
  }

  get stream() {
    return this.#output.stream;
  }

  /** Whether the browser or the system has paused the audio, so that nothing is sent. */
  get isInterrupted() {
    return this.#isWanted && this.#hasRun && this.context.state !== "running";
  }

  get isTalking() {
    return this.#isTalking;
  }

  /** The level of the audio that is sent. */
  peakDb() {
    return peakDb(this.#analyser);
  }

  /** Starts the audio. Browsers allow that only during a click or a key press. */
  wake() {
    this.#isWanted = true;
    this.#resume();
    this.outputs.unlock();
  }

  /** @param {boolean} isTalking */
  setTalking(isTalking) {
    this.#isTalking = isTalking;
    this.voice.gain.setTargetAtTime(isTalking ? 1 : 0, this.context.currentTime, SWITCH_S);
    this.#duck();
    this.dispatchEvent(new Event("change"));
  }

  /** @param {{duckDb: number, isMonitored: boolean}} settings */
  configure({ duckDb, isMonitored }) {
    this.#duckDb = duckDb;
    this.#duck();
    this.#headphones.gain.setTargetAtTime(isMonitored ? 1 : 0, this.context.currentTime, SWITCH_S);
  }

  /** Sounds a short tone in the headphones only. */
  beep() {
    const tone = new OscillatorNode(this.context, { frequency: BEEP.hz });
    tone.connect(new GainNode(this.context, { gain: gainOf(BEEP.db) })).connect(this.context.destination);
    tone.start();
    tone.stop(this.context.currentTime + BEEP.seconds);
  }

  #resume() {
    // `isInterrupted` reports a refusal.
    if (this.context.state !== "running") this.context.resume().catch(() => {});
  }

  #duck() {
    const [gain, timeS] = this.#isTalking ? [gainOf(this.#duckDb), DUCK_S] : [1, RETURN_S];
    this.music.gain.setTargetAtTime(gain, this.context.currentTime, timeS);
  }

  #scheduleTick() {
    const timer = new ConstantSourceNode(this.context, { offset: 0 });
    timer.connect(this.context.destination);
    const onEnded = () => {
      timer.disconnect();
      if (this.context.state === "closed") return;
      this.#hasRun = true;
      this.#scheduleTick();
      this.dispatchEvent(new Event("tick"));
    };
    timer.addEventListener("ended", onEnded, { once: true });
    timer.start();
    timer.stop(this.context.currentTime + TICK_S);
  }
}
