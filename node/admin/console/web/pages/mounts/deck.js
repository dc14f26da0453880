// The panel with what listeners hear now: its cover, its progress, who is live, and the buttons to listen and to skip.

import { errorText } from "../../lib/api.js";
import { fill, h, patch, setText } from "../../lib/dom.js";
import { formatTime } from "../../lib/format.js";
import { icon } from "../../lib/icons.js";
import { mountHref, urlPath } from "../../lib/page.js";
import { canEdit } from "../../lib/session.js";
import { button, linkButton, notice } from "../../lib/ui.js";
import { positionText } from "../episodes/position.js";
import { sourceText, stateBadge } from "../parts/mount-table.js";
import { trackName } from "../parts/tracks.js";
import { needsEncoder, streamName } from "./mount.js";
import { player } from "./player.js";
import { countdownText, playedMs } from "./studio-rules.js";

/** @typedef {import("./mount.js").Mount} Mount */
/** @typedef {import("./live-queue.js").LiveQueue} LiveQueue */

/** The time left turns red for this long, as a cue for a presenter. */
const ENDING_MS = 10_000;

/** The latest cover that failed to load. The icon stands in for it. */
let brokenCover = "";

/** @param {Api.Playing} playing */
const isLive = ({ kind }) => kind === "dj" || kind === "source";

/**
 * @param {Mount} mount
 * @param {Api.QueueEntry | null} track
 */
function coverView({ name, playing, settings }, track) {
  // The console's content security policy allows no pictures from other sites, and only public mounts serve theirs.
  const hasCover = settings.cover?.startsWith("file:") && !settings.hidden && !settings.private;
  const src = track?.cover || (hasCover && `/api/cover${urlPath(name)}`);
  return [
    icon(track ? "music" : isLive(playing) ? "mic" : "radio"),
    src && src !== brokenCover && h("img", { src, alt: "", onerror: () => (brokenCover = src) }),
  ];
}

/**
 * @param {Mount} mount
 * @param {Api.QueueEntry | null} track
 */
function sourceLine({ playing }, track) {
  const { kind, name, since_ms } = playing;
  if (kind === "nothing") return null;
  if (kind === "transcoder") return ["Transcoded from ", h("a", { href: mountHref(name) }, name)];
  if (track?.playlist) return `Playlist ${track.playlist}`;
  const since = kind !== "playout" && since_ms !== null && ` since ${formatTime(since_ms)}`;
  return isLive(playing)
    ? [h("strong", {}, `${sourceText(kind, name)} is live`), since]
    : [sourceText(kind, name), since];
}

/** @param {Mount} mount */
function startActions(mount) {
  const { name } = mount;
  if (!needsEncoder(mount)) return linkButton("Check the settings", mountHref(name, "settings"));
  return [
    linkButton("Play music", mountHref(name, "playlists"), { kind: "primary" }),
    linkButton("Connect an encoder", mountHref(name, "encoder")),
  ];
}

/**
 * @param {Mount} mount
 * @param {Api.QueueEntry | null} track
 */
function titleView(mount, track) {
  const { kind, name, impaired, reason, detail } = mount.playing;
  const why = [reason, detail].filter(Boolean).map(errorText).join(" ");
  /** @param {string} text */
  const title = text => h("p", { class: "deck-title" }, h("bdi", {}, text));
  if (kind === "nothing")
    return [
      title("Nothing is playing"),
      h("p", { class: "muted" }, why),
      canEdit(mount.name) && h("div", { class: "row" }, startActions(mount)),
    ];
  return [
    title(track ? track.title || "Untitled" : mount.title || sourceText(kind, name)),
    track?.artist && h("p", { class: "deck-artist" }, h("bdi", {}, track.artist)),
    impaired && notice("warn", why),
  ];
}

function progressBar() {
  const bar = h("progress", { "aria-label": "Progress of the track" });
  const [played, left] = [h("span"), h("strong")];
  const element = h("div", { class: "deck-progress" }, bar, played, left);
  /** @type {(track: Api.QueueEntry | null, ageMs: number) => void} */
  const update = (track, ageMs) => {
    element.hidden = !track?.length_ms;
    if (!track?.length_ms) return;
    const ms = playedMs(track, ageMs);
    bar.max = track.length_ms;
    bar.value = ms;
    setText(played, positionText(ms - (ms % 1000)));
    setText(left, `${countdownText(track.length_ms - ms)} left`);
    element.classList.toggle("ending", track.length_ms - ms <= ENDING_MS);
  };
  return { element, update };
}

/**
 * @param {import("./mount.js").MountView} view
 * @param {LiveQueue} queue
 */
export function deck(view, queue) {
  const [cover, state] = [h("div", { class: "deck-cover" }), h("div", { class: "row deck-state" })];
  const [title, next] = [h("div", { class: "deck-text" }), h("p", { class: "deck-next" })];
  const [progress, listen] = [progressBar(), h("div", { class: "deck-player" })];
  // A DJ can take over between two polls of the queue.
  const playingTrack = () => (view.mount.playing.kind === "playout" && queue.reply?.current) || null;
  const skipTrack = () => {
    const track = playingTrack();
    return track && queue.skip(track);
  };
  const skip = button("Skip", skipTrack, { icon: "skip" });
  const draw = () => {
    const [{ mount }, track, [following]] = [view, playingTrack(), queue.upcoming];
    element.dataset.source = isLive(mount.playing) ? "live" : mount.playing.kind;
    patch(cover, coverView(mount, track));
    patch(
      state,
      stateBadge(mount.playing.kind, mount.playing.impaired),
      h("a", { href: mountHref(mount.name) }, streamName(mount)),
      h("span", { class: "muted" }, sourceLine(mount, track)),
    );
    patch(title, titleView(mount, track));
    progress.update(track, queue.ageMs);
    patch(next, track && following && [h("span", { class: "muted" }, "Next: "), h("bdi", {}, trackName(following))]);
    skip.hidden = !track || !canEdit(mount.name);
    skip.ariaLabel = track && `Skip ${trackName(track)}`;
  };
  const element = h(
    "section",
    { class: "deck", "aria-label": "Now playing" },
    cover,
    h("div", { class: "deck-main" }, state, title),
    h("div", { class: "deck-controls" }, progress.element, h("div", { class: "row" }, listen, next, skip)),
  );
  view.watch(draw);
  queue.watch(draw);
  player(view).then(
    loaded => fill(listen, loaded),
    () => fill(listen, notice("warn", "The player could not be loaded. Reload the page to listen.")),
  );
  return element;
}
