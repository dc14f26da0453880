// The DJ's audio input. Its output stream stays the same when the device changes, so a change does not end a show.

/** @typedef {{deviceId: string, stereo: boolean, voiceFilters: boolean}} InputSettings */

/** About 85 ms, which is longer than the meter's interval, so that the meter misses no peak. */
const ANALYSED_SAMPLES = 4096;

/** @type {Record<string, string>} */
const ERRORS = {
  NotAllowedError: "The browser may not use the microphone. Allow it in this site's permissions, and try again.",
  NotFoundError: "No microphone was found. Connect one, and try again.",
  OverconstrainedError: "That microphone is no longer connected. Choose another.",
  NotReadableError: "The microphone cannot be opened. Close other programs that use it, and try again.",
};

/** Fires `change` when an input is opened, muted, interrupted or lost. */
export class Microphone extends EventTarget {
  #context = new AudioContext();
  #gain = new GainNode(this.#context, { channelCountMode: "explicit" });
  #analyser = new AnalyserNode(this.#context, { fftSize: ANALYSED_SAMPLES });
  #output = new MediaStreamAudioDestinationNode(this.#context);
  #samples = new Float32Array(ANALYSED_SAMPLES);
  /** @type {MediaStreamAudioSourceNode | undefined} */
  #source;
  /** Counts requests for a device, so that only the newest takes effect. */
  #requests = 0;
  #closed = new AbortController();

  constructor() {
    super();
    this.#gain.connect(this.#analyser).connect(this.#output);
    const options = { signal: this.#closed.signal };
    // After a call or a locked screen, a browser may leave the audio suspended. Some resume it only during a tap.
    const resume = () => {
      if (this.#context.state !== "running" && this.isOpen) this.#context.resume().catch(() => {});
    };
    for (const event of ["click", "keydown", "visibilitychange"]) document.addEventListener(event, resume, options);
    this.#context.addEventListener("statechange", resume, options);
    this.#context.addEventListener("statechange", () => this.dispatchEvent(new Event("change")), options);
  }

  /** Whether the browser or the system has paused an open input, so that nothing is sent. */
  get isInterrupted() {
    return this.isOpen && (this.#context.state !== "running" || Boolean(this.#track?.muted));
  }

  get stream() {
    return this.#output.stream;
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

  get isMuted() {
    return this.#gain.gain.value === 0;
  }

  set isMuted(isMuted) {
    this.#gain.gain.value = isMuted ? 0 : 1;
    this.dispatchEvent(new Event("change"));
  }

  /**
   * Opens a device, and then closes the previous one. An empty `deviceId` is the system's default.
   * @param {InputSettings} settings
   */
  async open({ deviceId, stereo, voiceFilters }) {
    const request = ++this.#requests;
    // Browsers allow this only during the click, so it must come before the permission prompt.
    this.#context.resume();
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
    this.#gain.channelCount = stereo ? 2 : 1;
    this.#source = new MediaStreamAudioSourceNode(this.#context, { mediaStream });
    this.#source.connect(this.#gain);
    for (const event of ["ended", "mute", "unmute"])
      this.#track?.addEventListener(event, () => this.dispatchEvent(new Event("change")));
    this.dispatchEvent(new Event("change"));
  }

  /** The recent peak level in dBFS; -Infinity for silence. */
  peakDb() {
    this.#analyser.getFloatTimeDomainData(this.#samples);
    return 20 * Math.log10(this.#samples.reduce((peak, sample) => Math.max(peak, Math.abs(sample)), 0));
  }

  #release() {
    this.#source?.disconnect();
    this.#track?.stop();
  }

  close() {
    this.#requests += 1;
    this.#closed.abort();
    this.#release();
    this.#context.close();
  }
}

/** The audio inputs, as pairs of an id and a label. Browsers list them only after a device has been opened. */
export async function listInputs() {
  const devices = await navigator.mediaDevices.enumerateDevices();
  const inputs = devices.filter(device => device.kind === "audioinput" && device.deviceId);
  return inputs.map(({ deviceId, label }, index) => [deviceId, label || `Microphone ${index + 1}`]);
}
