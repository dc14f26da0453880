// The tab "Now playing": the player, the source and the recent titles.

import { errorView } from "../../lib/advice.js";
import { api, errorText, mountPath } from "../../lib/api.js";
import { confirmDialog } from "../../lib/dialog.js";
import { fill, h, patch } from "../../lib/dom.js";
import { formatBitrate, formatDuration, formatNumber, formatTime } from "../../lib/format.js";
import { mountHref } from "../../lib/page.js";
import { canEdit } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { button, card, emptyState, facts, linkButton, notice } from "../../lib/ui.js";
import { hasVideo } from "../parts/ffmpeg.js";
import { listenerChart } from "../parts/listener-chart.js";
import { sourceText } from "../parts/mount-table.js";
import { needsEncoder, streamName } from "./mount.js";

/** @typedef {import("./mount.js").Mount} Mount */
/** @typedef {import("./mount.js").MountView} MountView */

const PLAYER_SCRIPT = "/static/player.js";
const PLAYS_SHOWN = 10;
const PLAYS_REFRESH_MS = 15_000;
/** How long the link that plays a private mount admits the player, including its reconnections. */
const LINK_VALID_S = 4 * 3600;

/** @param {MountView} view */
async function player(view) {
  await import(PLAYER_SCRIPT);
  const { name, settings } = view.mount;
  const element = /** @type {HTMLElement & {audio: HTMLAudioElement, video: HTMLVideoElement, play: () => void}} */ (
    document.createElement("autoradio-player")
  );
  element.setAttribute("mount", name);
  element.setAttribute("name", streamName(view.mount));
  element.setAttribute("query", "intro=0");
  // The player reads the public status, which leaves out hidden mounts. The page's own badge shows the state instead.
  element.setAttribute("label-off", "");
  view.watch(mount => element.toggleAttribute("video", hasVideo(mount)));
  // The player changes nodes by itself. Moving the console to another node would stop it.
  const markInUse = () => element.toggleAttribute("data-in-use", !element.audio.paused || !element.video.paused);
  for (const media of [element.audio, element.video])
    for (const event of ["play", "emptied"]) media.addEventListener(event, markInUse);
  if (!settings.private) return element;
  if (!canEdit(name)) return notice("info", "This mount is private. Ask an operator for a signed link to listen.");
  const slot = h(
    "div",
    {},
    button(
      "Listen with a signed link",
      async () => {
        const { query } = await api.post(mountPath(name, "links"), { valid_s: LINK_VALID_S });
        element.setAttribute("query", `${query}&intro=0`);
        fill(slot, element);
        element.play();
        element.shadowRoot?.querySelector("button")?.focus();
      },
      { icon: "headphones" },
    ),
  );
  return slot;
}

/** @param {Mount} mount */
function sourceFacts({
  name,
  playing,
  title,
  listeners,
  codec,
  bitrate_bits_per_s,
  origin,
  source,
  user_agent,
  followers,
}) {
  const bitrate = bitrate_bits_per_s > 0 && !codec.endsWith("kbit/s") ? `, ${formatBitrate(bitrate_bits_per_s)}` : "";
  const from = sourceText(playing.kind, playing.name);
  return facts([
    ["Title", title && h("strong", {}, title)],
    ["Listeners", formatNumber(listeners)],
    ["From", playing.kind === "playout" ? h("a", { href: mountHref(name, "playlists") }, from) : from],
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

/** @param {Mount} mount */
function sourceState(mount) {
  const { kind, impaired, reason, detail } = mount.playing;
  const why = [reason, detail].filter(Boolean).map(errorText).join(" ");
  if (kind !== "nothing") return [impaired && notice("warn", why), sourceFacts(mount)];
  const action = needsEncoder(mount)
    ? h(
        "div",
        { class: "row" },
        linkButton("Connect an encoder", mountHref(mount.name, "encoder"), { kind: "primary" }),
        linkButton("Play music", mountHref(mount.name, "playlists")),
      )
    : linkButton("Check the settings", mountHref(mount.name, "settings"));
  return emptyState({ icon: "mic", title: "Nothing is playing", text: why, action });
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
      text: "Titles appear here after they have played. If none do, turn on song titles in the encoder.",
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
export async function nowTab(view) {
  const [state, kick] = [h("div", { class: "stack" }), kickButton(view)];
  view.watch(mount => {
    patch(state, sourceState(mount));
    kick.hidden = !canEdit(mount.name) || !hasEncoder(mount.playing);
  });
  const [chart, titles] = [listenerChart(view.page, view.mount.name), recentTitles(view)];
  return [
    h(
      "div",
      { class: "columns level" },
      card({ title: hasVideo(view.mount) ? "Watch" : "Listen", actions: kick }, await player(view), state),
      chart,
    ),
    titles,
  ];
}
