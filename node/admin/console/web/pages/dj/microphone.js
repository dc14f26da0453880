// The DJ's audio input. It feeds the mixer, so a change of the device does not end a show.

import { newAnalyser, peakDb } from "./mixer.js";

/** @typedef {{deviceId: string, stereo: boolean, voiceFilters: boolean}} InputSettings */

/** @type {Record<string, string>} */
const ERRORS = {
  NotAllowedError: "The browser may not use the microphone. Allow it in this site's permissions, and try again.",
  NotFoundError: "No microphone was found. Connect one, and try again.",
  OverconstrainedError: "That microphone is no longer connected. Choose another.",
  NotReadableError: "The microphone cannot be opened. Close other programs that use it, and try again.",
};

/** Fires `change` when an input is opened, interrupted or lost. */
export class Microphone extends EventTarget {
  #mixer;
  /** Mixes the channels down, unless the input is stereo. */
  #input;
  #analyser;
  /** @type {MediaStreamAudioSourceNode | undefined} */
  #source;
  /** Counts requests for a device, so that only the newest takes effect. */
  #requests = 0;

  /** @param {import("./mixer.js").Mixer} mixer */
  constructor(mixer) {
    super();
    this.#mixer = mixer;
    this.#input = new GainNode(mixer.context, { channelCountMode: "explicit" });
    this.#analyser = newAnalyser(mixer.context);
    this.#input.connect(this.#analyser).connect(mixer.voice);
  }

  /** Whether the system has paused an open input. */
  get isInterrupted() {
    return this.isOpen && Boolean(this.#track?.muted);
  }

  get #track() {
    return this.#source?.mediaStream.getAudioTracks()[0];
  }

  get isOpen() {
    return this.#track?.readyState === "live";
  }

  /** Whether the device was unplugged, or its permission was withdrawn. */
  get isLost() {
    return this.#track?.readyState === "ended";
  }

  get deviceId() {
    return this.#track?.getSettings().deviceId ?? "";
  }

  /**
   * Opens a device, and then closes the previous one. An empty `deviceId` is the system's default.
   * @param {InputSettings} settings
   */
  async open({ deviceId, stereo, voiceFilters }) {
    if (!navigator.mediaDevices)
      throw new Error("Browsers allow the microphone only over HTTPS. Open this page with https://.");
    const request = ++this.#requests;
    // Browsers allow this only during the click, so it must come before the permission prompt.
    this.#mixer.wake();
    // A device that is already open would keep its filters.
    if (deviceId === this.deviceId) this.#release();
    const audio = {
      deviceId: deviceId ? { exact: deviceId } : undefined,
      channelCount: { ideal: 2 },
      echoCancellation: voiceFilters,
      noiseSuppression: voiceFilters,
      autoGainControl: voiceFilters,
    };
    const mediaStream = await navigator.mediaDevices.getUserMedia({ audio }).catch(cause => {
      throw new Error(ERRORS[cause.name] ?? `The microphone cannot be opened: ${cause.message}`, { cause });
    });
    if (request !== this.#requests) return mediaStream.getTracks().forEach(track => track.stop());
    this.#release();
    this.#input.channelCount = stereo ? 2 : 1;
    this.#source = new MediaStreamAudioSourceNode(this.#mixer.context, { mediaStream });
    this.#source.connect(this.#input);
    for (const event of ["ended", "mute", "unmute"])
      this.#track?.addEventListener(event, () => this.dispatchEvent(new Event("change")));
    this.dispatchEvent(new Event("change"));
  }

  /** The recent peak level in dBFS; -Infinity for silence. */
  peakDb() {
    return peakDb(this.#analyser);
  }

  #release() {
    this.#source?.disconnect();
    this.#track?.stop();
  }

  close() {
    this.#requests += 1;
    this.#release();
  }
}

/** The audio inputs, as pairs of an id and a label. Browsers list them only after a device has been opened. */
export async function listInputs() {
  const devices = await navigator.mediaDevices.enumerateDevices();
  const inputs = devices.filter(device => device.kind === "audioinput" && device.deviceId);
  return inputs.map(({ deviceId, label }, index) => [deviceId, label || `Microphone ${index + 1}`]);
}
