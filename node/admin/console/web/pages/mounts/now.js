// The tab "Now playing": the studio, the source and the recent titles.

import { errorView } from "../../lib/advice.js";
import { api, mountPath } from "../../lib/api.js";
import { confirmDialog } from "../../lib/dialog.js";
import { h, patch } from "../../lib/dom.js";
import { formatBitrate, formatDuration, formatNumber, formatTime } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { button, card, emptyState, facts, notice } from "../../lib/ui.js";
import { listenerChart } from "../parts/listener-chart.js";
import { sourceText } from "../parts/mount-table.js";
import { streamName } from "./mount.js";
import { studio } from "./studio.js";

/** @typedef {import("./mount.js").Mount} Mount */
/** @typedef {import("./mount.js").MountView} MountView */

const PLAYS_SHOWN = 10;
const PLAYS_REFRESH_MS = 15_000;

/** @param {Mount} mount */
function sourceFacts({ playing, codec, bitrate_bits_per_s, origin, source, user_agent, followers }) {
  const bitrate = bitrate_bits_per_s > 0 && !codec.endsWith("kbit/s") ? `, ${formatBitrate(bitrate_bits_per_s)}` : "";
  return facts([
    ["From", sourceText(playing.kind, playing.name)],
    [
      "Playing for",
      playing.for_s !== null &&
        (playing.for_s < 60 ? "less than a minute" : formatDuration(60_000 * Math.floor(playing.for_s / 60))),
    ],
    ["Format", codec && codec + bitrate],
    ["Encoder", hasEncoder(playing) && [source, user_agent].filter(Boolean).join(" · ")],
    [
      "Server",
      origin && [
        origin,
        followers.length > 0 &&
          h("div", { class: "muted small" }, `Also received by ${followers.join(", ")}, in case ${origin} fails`),
      ],
    ],
    [
      "Waiting",
      playing.waiting_sources.length > 0 &&
        `A source that is not on air is connected to ${playing.waiting_sources.join(", ")}`,
    ],
  ]);
}

/** @param {Api.Playing} playing */
function hasEncoder({ kind }) {
  return kind === "source" || kind === "dj";
}

/** @param {MountView} view */
function kickButton(view) {
  const { name } = view.mount;
  return button(
    "Disconnect source",
    async () => {
      const text =
        "Listeners hear the standby source, the playlists or the fallback, if the mount has any. The encoder can reconnect until its password is changed.";
      if (
        !(await confirmDialog({
          title: `Disconnect the source of ${streamName(view.mount)}?`,
          text,
          confirm: "Disconnect",
          action: () => api.delete(mountPath(name, "source")),
        }))
      )
        return;
      toast("Disconnected the source.");
      await view.refresh();
    },
    { kind: "danger", small: true },
  );
}

/** @param {MountView} view */
function recentTitles({ page, mount }) {
  const failure = h("div");
  const plays = table({
    label: "Recent titles",
    key: (/** @type {Api.PlayInfo} */ play) => `${play.start_ms} ${play.text}`,
    columns: [
      { label: "Title", cell: play => play.text },
      { label: "DJ", cell: play => play.dj },
      { label: "Started", numeric: true, cell: play => formatTime(play.start_ms) },
      { label: "Listeners", numeric: true, cell: play => play.listeners !== null && formatNumber(play.listeners) },
    ],
    empty: emptyState({
      icon: "disc",
      title: "No recent titles",
      text: "Titles appear here after they have played. If none do, have the encoder send titles.",
    }),
  });
  const refresh = async () => {
    try {
      plays.update(
        (await api.get(mountPath(mount.name, "plays"), { query: { limit: PLAYS_SHOWN }, signal: page.signal })).items,
      );
      patch(failure);
    } catch (error) {
      patch(failure, notice("warn", errorView(error)));
    }
  };
  refresh();
  page.every(PLAYS_REFRESH_MS, refresh);
  const actions =
    mount.settings.record_s &&
    h("a", { href: `#/recordings?${new URLSearchParams({ mount: mount.name })}`, class: "small" }, "Recordings");
  return card({ title: "Recent titles", actions }, failure, plays.element);
}

/** @param {MountView} view */
function sourceCard(view) {
  const [state, kick] = [h("div"), kickButton(view)];
  const element = card({ title: "Source", actions: kick }, state);
  view.watch(mount => {
    element.hidden = mount.playing.kind === "nothing" && mount.playing.waiting_sources.length === 0;
    patch(state, sourceFacts(mount));
    kick.hidden = !canEdit(mount.name) || !hasEncoder(mount.playing);
  });
  return element;
}

/** @param {MountView} view */
export async function nowTab(view) {
  return [studio(view, sourceCard(view), listenerChart(view.page, view.mount.name)), recentTitles(view)];
}
