// The DJ's own recorded shows.

import { api, errorText, isAbort } from "../../lib/api.js";
import { fill, h } from "../../lib/dom.js";
import { formatDateTime, formatDuration } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { button, card, emptyState, notice } from "../../lib/ui.js";

/** @typedef {{from_ms: number, until_ms: number, recorded_ms: number}} Show */

const REFRESH_MS = 60_000;
const AUDIO_PATH = "dj/recordings/audio";

/** @param {import("../../lib/page.js").Page} page */
export function recordings({ signal, every }) {
  const [player, problem] = [h("div"), h("div")];
  /** @type {Map<number, Show>} */
  let shows = new Map();
  let audioUrl = "";
  /** A show that is on air grows, so its end is looked up at the click. @param {number} from_ms */
  const options = from_ms => ({ signal, query: { from_ms, until_ms: shows.get(from_ms)?.until_ms } });
  /** @param {number} fromMs */
  const play = async fromMs => {
    const audio = await api.blob(AUDIO_PATH, options(fromMs));
    URL.revokeObjectURL(audioUrl);
    audioUrl = URL.createObjectURL(audio);
    const tag = audio.type.startsWith("video/") ? "video" : "audio";
    fill(player, h(tag, { class: "dj-player", src: audioUrl, controls: true, autoplay: true, "aria-label": `Show of ${formatDateTime(fromMs)}` }));
  };
  /** @param {Show} show */
  const actions = ({ from_ms }) => h("div", { class: "row" },
    button("Play", () => play(from_ms), { icon: "play", small: true, ariaLabel: `Play the show of ${formatDateTime(from_ms)}` }),
    button("Download", () => api.download(AUDIO_PATH, options(from_ms)),
      { icon: "download", small: true, ariaLabel: `Download the show of ${formatDateTime(from_ms)}` }));
  const list = table({
    label: "Your recordings",
    columns: [
      { label: "Started", cell: (/** @type {Show} */ show) => formatDateTime(show.from_ms) },
      { label: "Length", cell: show => formatDuration(show.recorded_ms) },
      { label: "Actions", cell: actions, actions: true },
    ],
    key: show => String(show.from_ms),
    pageSize: 10,
    empty: emptyState({ icon: "disc", title: "No recordings yet", text: "Your shows appear here if the station records this mount." }),
  });
  // A failure here must not keep the DJ from going on air, so it stays inside the card.
  const refresh = async () => {
    try {
      /** @type {Show[]} */
      const items = await api.all("dj/recordings", { signal });
      shows = new Map(items.map(show => [show.from_ms, show]));
      list.update(items);
      fill(problem);
    } catch (error) {
      if (!isAbort(error)) fill(problem, notice("warn", errorText(error)));
    }
  };
  refresh();
  every(REFRESH_MS, refresh);
  signal.addEventListener("abort", () => URL.revokeObjectURL(audioUrl));
  return { element: card("Your recordings", problem, player, list.element), refresh };
}
