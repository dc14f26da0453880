// The card with which a DJ goes on air from the browser.

import { errorText } from "../../lib/api.js";
import { fill, h, patch, setText } from "../../lib/dom.js";
import { checkbox, field, formValues, select } from "../../lib/form.js";
import { icon } from "../../lib/icons.js";
import { toast } from "../../lib/toast.js";
import { button, card, notice } from "../../lib/ui.js";
import { recordingFormat } from "./broadcast.js";
import { levelMeter } from "./meter.js";
import { Microphone, listInputs } from "./microphone.js";

/** @typedef {import("./broadcast.js").Broadcast} Broadcast */

const TITLE = "Broadcast from this browser";

/** Why this browser cannot go on air, or "". */
function obstacle() {
  if (!navigator.mediaDevices)
    return "Browsers allow the microphone only over HTTPS. Open this page with https://, or use an encoder.";
  return recordingFormat() ? "" : "This browser cannot record Opus audio. Update it, or use an encoder.";
}

/**
 * @param {Broadcast} broadcast
 * @param {Microphone | undefined} microphone
 */
function warnings({ state, problem, isCongested, silence }, microphone) {
  const reason = errorText(problem);
  return [
    problem && state === "off" && notice("bad", h("strong", {}, "You are not on air. "), reason),
    state === "reconnecting" && notice("warn", h("strong", {}, "Reconnecting. "), `${reason} Keep this page open.`),
    state === "waiting" &&
      silence &&
      notice(
        "warn",
        h("strong", {}, "You are sending silence. "),
        "Other audio keeps playing until there is sound from you.",
      ),
    isCongested &&
      notice("warn", "Your internet connection is too slow, so listeners may hear gaps. Stop other uploads."),
    microphone?.isLost && notice("bad", "The microphone was disconnected. Connect it again, or choose another."),
    microphone?.isInterrupted && notice("bad", "A call or another app has paused your audio. Tap here to continue."),
  ];
}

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

/** @param {HTMLSelectElement} devices */
function inputForm(devices) {
  return h(
    "form",
    { class: "dj-input" },
    field("Microphone", devices),
    checkbox("stereo", "Stereo", { hint: "For a mixer or music. Leave it off for a single microphone." }),
    checkbox("voice_filters", "Reduce echo and noise", { hint: "Helps a laptop's microphone, but distorts music." }),
  );
}

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {Broadcast} broadcast
 */
export function studio({ signal, hold }, broadcast) {
  if (obstacle()) return card(TITLE, notice("info", obstacle()));
  /** Created at the first click, because browsers start audio only then. @type {Microphone | undefined} */
  let microphone;
  const devices = select("device", [["", "Default microphone"]]);
  const settings = inputForm(devices);
  const alerts = h("div", { class: "notices", role: "alert" });

  const showDevices = async () => {
    const inputs = await listInputs();
    if (inputs.length === 0) return;
    fill(devices, [...select("device", inputs).options]);
    devices.selectedIndex = Math.max(
      0,
      inputs.findIndex(([id]) => id === microphone?.deviceId),
    );
  };
  const open = async () => {
    if (!microphone) (microphone = new Microphone()).addEventListener("change", update);
    const values = formValues(settings);
    await microphone.open({
      deviceId: values.device,
      stereo: "stereo" in values,
      voiceFilters: "voice_filters" in values,
    });
    await showDevices();
    return microphone;
  };
  const reopen = () => microphone && open().catch(error => toast(errorText(error), "bad"));
  const toggle = button("", async () => {
    if (broadcast.state !== "off") return broadcast.stop();
    const { stream } = microphone?.isOpen ? microphone : await open();
    if (signal.aborted) return;
    broadcast.run(stream).catch(error => {
      broadcast.stop();
      toast(errorText(error), "bad");
    });
  });
  const test = button("", () => (microphone?.isOpen ? (microphone.isMuted = !microphone.isMuted) : open()));

  function update() {
    const isOff = broadcast.state === "off";
    toggle.className = `button dj-switch ${isOff ? "primary" : "danger solid"}`;
    patch(toggle, icon(isOff ? "mic" : "stop"), isOff ? "Go on air" : "End broadcast");
    setText(test, !microphone?.isOpen ? "Test microphone" : microphone.isMuted ? "Unmute" : "Mute");
    patch(alerts, warnings(broadcast, microphone));
    // After a failover, the console would otherwise load another node's page, and the DJ would not see the reason.
    alerts.toggleAttribute("data-in-use", Boolean(broadcast.problem));
  }
  const readLevel = () => {
    if (!microphone?.isOpen) return "Test your microphone before you go on air. Nobody hears the test.";
    // The meter would otherwise repeat the last level before the interruption.
    if (microphone.isInterrupted) return "The microphone is paused, so nothing is sent.";
    return microphone.isMuted ? "The microphone is muted." : microphone.peakDb();
  };
  /** @param {boolean} isSilent */
  const reportSilence = isSilent => {
    broadcast.silence = microphone?.isMuted
      ? "your microphone is muted"
      : isSilent
        ? "your microphone picks up no sound"
        : "";
  };

  update();
  settings.addEventListener("change", reopen);
  broadcast.addEventListener("change", update);
  navigator.mediaDevices.addEventListener("devicechange", showDevices, { signal });
  keepScreenOn(broadcast, signal);
  hold(() => (broadcast.state === "off" ? "" : "Your broadcast will end."));
  signal.addEventListener("abort", () => {
    broadcast.stop();
    microphone?.close();
  });
  return card(
    { title: TITLE, description: "Wear headphones, and keep this page open during your show." },
    alerts,
    levelMeter(readLevel, reportSilence, signal),
    h("div", { class: "row dj-controls" }, toggle, test),
    settings,
  );
}
