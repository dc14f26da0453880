// The card in which people see, hear and set a track's cue points and gain.

import { api, apiPath } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { field, form, input } from "../../lib/form.js";
import { toast } from "../../lib/toast.js";
import { button, card, facts, notice, showError } from "../../lib/ui.js";
import { parsePosition } from "../episodes/position.js";
import { canManage } from "../parts/mount-playlists.js";
import { Audition } from "./audition.js";
import { CUES, cueEdit, cueRange, cueText, cuesOf, moveCue } from "./cues.js";
import { gainField } from "./fields.js";
import { Waveform, keyStepMs } from "./waveform.js";

/** @typedef {import("./cues.js").CueName} CueName */

const HINTS = {
  start_ms: "Minutes and seconds, such as 0:01.5.",
  segue_ms: "The next track starts here, at most 15 s before the end.",
  end_ms: "Nothing after it is played.",
};
const CLEARABLE = [...CUES.map(([name]) => name), "gain_db"];

/** @param {Api.TrackInfo} track */
function silenceNotice({ silences }) {
  const times = silences.map(silence => `${cueText(silence.start_ms)} to ${cueText(silence.end_ms)}`);
  return times.length > 0 && notice("warn", `Long silences, which are shortened on air: ${times.join(", ")}.`);
}

class CueEditor {
  #inputs = CUES.map(([name, label]) => this.#input(name, label));
  #reset = button("Use the measured values", () => this.#save({ clear: CLEARABLE }).then(() => this.#submit?.focus()));
  #track;
  #cues;
  #gain;
  #waveform;
  #form;
  #submit;
  #onSaved;

  /**
   * @param {Api.TrackInfo} track
   * @param {AbortSignal} signal
   * @param {(track: Api.TrackInfo) => void} onSaved
   */
  constructor(track, signal, onSaved) {
    this.#track = track;
    this.#cues = cuesOf(track);
    this.#gain = gainField([track]);
    this.#onSaved = onSaved;
    this.#waveform = new Waveform(track, {
      onMove: canManage(track) ? (name, ms) => this.#move(name, ms) : null,
      onSeek: ms => this.audition.playFrom(ms).catch(showError),
    });
    /** @type {Audition} */
    this.audition = new Audition(
      () => ({ ...this.#track, ...this.#cues, gain_db: this.#gainDb() }),
      this.#waveform,
      signal,
    );
    const fields = CUES.map(([name, label], index) => field(label, this.#inputs[index], { hint: HINTS[name] }));
    this.#form = form(
      { submit: "Save cue points", onSubmit: () => this.#save(this.#edit()), actions: this.#reset },
      h("div", { class: "pair" }, fields, this.#gain.element),
    );
    this.#submit = /** @type {HTMLElement | null} */ (this.#form.querySelector("[type=submit]"));
    const description = "A playlist with a crossfade of its own ignores the segue point.";
    this.element = card(
      { title: "Cue points", description },
      this.#waveform.element,
      this.audition.status,
      silenceNotice(track),
      this.audition.controls,
      canManage(track) ? this.#form : facts(CUES.map(([name, label]) => [label, cueText(this.#cues[name])])),
    );
    this.#show(track);
  }

  /** An invalid gain is not played, because it may be deafening. */
  #gainDb() {
    return this.#gain.control.validity.valid ? Number(this.#gain.control.value) : this.#track.gain_db;
  }

  /**
   * @param {CueName} name
   * @param {string} label
   */
  #input(name, label) {
    const control = input(name, { required: true, spellcheck: "false" });
    control.addEventListener("change", () => {
      const [ms, [min, max]] = [
        parsePosition(control.value.replace(",", ".")),
        cueRange(this.#cues, name, this.#track.file_length_ms),
      ];
      if (ms >= min && ms <= max) this.#move(name, ms);
      else control.setCustomValidity(`${label} must be a time from ${cueText(min)} to ${cueText(max)}.`);
    });
    control.addEventListener("keydown", event => {
      const stepMs = ["ArrowUp", "ArrowDown"].includes(event.key) && keyStepMs(event);
      if (!stepMs) return;
      event.preventDefault();
      const typedMs = parsePosition(control.value);
      this.#move(name, (Number.isNaN(typedMs) ? this.#cues[name] : typedMs) + stepMs);
    });
    return control;
  }

  /**
   * @param {CueName} name
   * @param {number} ms
   */
  #move(name, ms) {
    const before = this.#cues;
    this.#cues = moveCue(before, name, ms, this.#track.file_length_ms);
    this.#draw(other => other === name || this.#cues[other] !== before[other]);
    // A time that was out of range may be valid now.
    for (const control of this.#inputs) if (control.validity.customError) control.dispatchEvent(new Event("change"));
    // The form then counts as unsaved.
    this.#form.dispatchEvent(new Event("input"));
  }

  /** @param {(name: CueName) => boolean} isChanged The other fields keep what the user has typed. */
  #draw(isChanged) {
    this.#waveform.setCues(this.#cues);
    CUES.forEach(([name], index) => {
      if (!isChanged(name)) return;
      this.#inputs[index].value = cueText(this.#cues[name]);
      this.#inputs[index].setCustomValidity("");
    });
  }

  /** @param {Api.TrackInfo} track */
  #show(track) {
    this.#track = track;
    this.#cues = cuesOf(track);
    this.#form.reset();
    this.#gain.control.value = String(track.gain_db);
    this.#reset.hidden = !CLEARABLE.some(name => track.edited.includes(name));
    this.#draw(() => true);
  }

  #edit() {
    const gainDb = this.#gainDb();
    return { ...cueEdit(cuesOf(this.#track), this.#cues), ...(gainDb !== this.#track.gain_db && { gain_db: gainDb }) };
  }

  /** @param {import("./tags.js").TrackEdit} edit */
  async #save(edit) {
    if (Object.keys(edit).length > 0) {
      this.#show(await api.patch(apiPath("tracks", this.#track.id), edit));
      this.#onSaved(this.#track);
    }
    toast("Saved the cue points.");
  }
}

/**
 * @param {Api.TrackInfo} track
 * @param {AbortSignal} signal
 * @param {(track: Api.TrackInfo) => void} onSaved
 */
export async function cueCard(track, signal, onSaved) {
  const editor = new CueEditor(track, signal, onSaved);
  await editor.audition.prepare();
  return editor.element;
}
