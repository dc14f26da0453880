// The card in which a DJ sets up their microphone and their headphones.

import { errorText } from "../../lib/api.js";
import { fill, h } from "../../lib/dom.js";
import { checkbox, field, formValues, input, select } from "../../lib/form.js";
import { toast } from "../../lib/toast.js";
import { button, card, fold } from "../../lib/ui.js";
import { levelMeter } from "./meter.js";
import { listInputs } from "./microphone.js";
import { DEFAULT_DUCK_DB } from "./mixer.js";

/** @param {HTMLSelectElement} devices */
function deviceForm(devices) {
  return h(
    "form",
    { class: "form" },
    field("Device", devices),
    checkbox("stereo", "Stereo", { hint: "For a mixing desk. Leave it off for a single microphone." }),
    checkbox("voice_filters", "Reduce echo and noise", { hint: "Helps a laptop's microphone, but distorts music." }),
  );
}

function mixForm() {
  return h(
    "form",
    { class: "form" },
    field("Music volume while you talk", input("duck", { type: "range", min: -30, max: 0, value: DEFAULT_DUCK_DB })),
    checkbox("monitor", "Hear the music", { checked: true, hint: "Turn it off if you have no headphones." }),
    checkbox("keys", "Keyboard shortcuts", { checked: true, hint: "The buttons show their letters." }),
  );
}

/**
 * @param {import("./mixer.js").Mixer} mixer
 * @param {import("./microphone.js").Microphone} microphone
 * @param {AbortSignal} signal
 */
export function inputs(mixer, microphone, signal) {
  const devices = select("device", [["", "Default microphone"]]);
  const [device, mix] = [deviceForm(devices), mixForm()];
  let wasTried = false;
  const showDevices = async () => {
    const found = await listInputs();
    if (found.length === 0) return;
    fill(devices, [...select("device", found).options]);
    devices.selectedIndex = Math.max(
      0,
      found.findIndex(([id]) => id === microphone.deviceId),
    );
  };
  const open = async () => {
    const values = formValues(device);
    wasTried = true;
    await microphone.open({
      deviceId: values.device,
      stereo: "stereo" in values,
      voiceFilters: "voice_filters" in values,
    });
    await showDevices();
  };
  const readLevel = () => {
    if (!microphone.isOpen) return "Test your microphone before you go on air. Listeners do not hear the test.";
    // The meter would otherwise repeat the last level before the interruption.
    if (mixer.isInterrupted || microphone.isInterrupted) return "The microphone is paused, so nothing is sent.";
    return microphone.peakDb();
  };
  const test = button("Test microphone", open);
  microphone.addEventListener("change", () => {
    if (microphone.isOpen && document.activeElement === test) element.querySelector("summary")?.focus();
    test.hidden = microphone.isOpen;
  });
  device.addEventListener("change", () => wasTried && open().catch(error => toast(errorText(error), "bad")));
  mix.addEventListener("input", () => {
    const values = formValues(mix);
    mixer.configure({ duckDb: Number(values.duck), isMonitored: "monitor" in values });
  });
  navigator.mediaDevices?.addEventListener("devicechange", showDevices, { signal });
  const element = card(
    { title: "Microphone", actions: test },
    levelMeter(readLevel, signal),
    fold({ title: "Sound and keys" }, device, mix),
  );
  return { element, open, hasShortcuts: () => "keys" in formValues(mix) };
}
