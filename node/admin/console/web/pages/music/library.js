// The tab "Library": add, find, hear, edit, queue and delete tracks.

import { api, apiPath, mountPath } from "../../lib/api.js";
import { confirmDialog, formDialog, showDialog } from "../../lib/dialog.js";
import { fill, h } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { formatBytes, formatDateTime, formatDuration, formatNumber, plural } from "../../lib/format.js";
import { canCreateMounts } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { button, card, emptyState, facts, notice, showError } from "../../lib/ui.js";
import { canManage } from "../parts/mount-playlists.js";
import { isUsable, trackLabel, trackName, trackTable } from "../parts/tracks.js";
import { dropCard } from "./drop.js";
import { ownerChoice } from "./owner.js";

const REFRESH_MS = 10_000;
const DELETIONS_PER_REQUEST = 1000;
const TAGS = /** @type {const} */ ([
  ["title", "Title"],
  ["artist", "Artist"],
  ["album", "Album"],
  ["label", "Label"],
  ["isrc", "ISRC"],
]);

/** @param {Api.TrackInfo} track */
async function listen(track) {
  const audio = h("audio", {
    controls: true,
    autoplay: true,
    src: api.url(apiPath("tracks", track.id, "audio")),
    "aria-label": trackName(track),
  });
  const player = h("div", { class: "stack" }, audio);
  audio.addEventListener("error", () =>
    fill(player, notice("warn", "The file did not load, or this browser cannot play its format.")),
  );
  await showDialog(
    "Listen",
    trackLabel(track, track.album),
    player,
    facts([
      ["Loudness", track.loudness_lufs !== null && `${formatNumber(track.loudness_lufs, 1)} LUFS`],
      ["Size", formatBytes(track.bytes)],
      ["Added", formatDateTime(track.added_ms)],
    ]),
  );
  // This also ends the download.
  audio.removeAttribute("src");
  audio.load();
}

/** @param {Api.TrackInfo} shown The row's buttons may be older than the track's tags. */
async function edit(shown) {
  const track = await api.get(apiPath("tracks", shown.id));
  /** @type {Record<string, string>} */
  const stored = { ...Object.fromEntries(TAGS.map(([name]) => [name, track[name]])), path: track.paths[0] };
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = values =>
    api.patch(
      apiPath("tracks", track.id),
      Object.fromEntries(Object.entries(values).filter(([name, value]) => value !== stored[name])),
    );
  const hint = `Its folder decides which playlists have the track.${track.paths.length > 1 ? ` A new path replaces all ${track.paths.length} paths.` : ""}`;
  const saved = await formDialog(
    { title: "Edit track", submit: "Save", onSubmit },
    TAGS.map(([name, label]) => field(label, input(name, { value: stored[name] }))),
    field("Path", input("path", { value: stored.path, required: true, spellcheck: "false" }), { hint }),
  );
  if (saved) toast(`Saved ${trackName(saved)}.`);
}

/**
 * @param {Api.TrackInfo} track
 * @param {string[]} mounts
 */
async function enqueue(track, mounts) {
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ mount }) => {
    await api.post(mountPath(mount, "queue"), { track: track.id });
    toast(`Added ${trackName(track)} to the queue of ${mount}.`);
  };
  await formDialog(
    { title: `Queue ${trackName(track)}`, submit: "Add to queue", onSubmit },
    field("Mount", select("mount", mounts), {
      hint: "It plays after the current track, and after those that were added earlier.",
    }),
  );
}

/** @param {Api.TrackInfo[]} tracks */
async function remove(tracks) {
  if (tracks.length === 0) throw new Error("Your role cannot delete any of these tracks.");
  const name = tracks.length === 1 ? trackName(tracks[0]) : plural(tracks.length, "track");
  const action = async () => {
    // A request that spans several mounts needs the right to change all mounts.
    for (const mount of new Set(tracks.map(track => track.mount))) {
      const ids = tracks.filter(track => track.mount === mount).map(track => track.id);
      while (ids.length > 0) await api.post("tracks/delete", { tracks: ids.splice(0, DELETIONS_PER_REQUEST) });
    }
  };
  const text = "The audio leaves the library and every playlist, and moves to the bin.";
  if (await confirmDialog({ title: `Delete ${name}?`, text, confirm: "Delete", action })) toast(`Deleted ${name}.`);
}

/**
 * @param {Api.TrackInfo} track
 * @param {string[]} mounts
 * @param {() => Promise<void>} refresh
 */
function actions(track, mounts, refresh) {
  const players = mounts.filter(mount => isUsable(track, mount));
  /** @type {(label: string, action: () => Promise<void>, kind?: "danger") => HTMLElement} */
  const control = (label, action, kind) =>
    button(label, () => action().then(refresh), { small: true, kind, ariaLabel: `${label} ${trackName(track)}` });
  return h(
    "div",
    { class: "row" },
    control("Listen", () => listen(track)),
    players.length > 0 && control("Queue", () => enqueue(track, players)),
    canManage(track) && [control("Edit", () => edit(track)), control("Delete", () => remove([track]), "danger")],
  );
}

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function libraryTab(page, mounts) {
  const owner = ownerChoice(mounts, page.query.get("mount"));
  const removeMatches = async () => {
    await remove((await api.all("tracks", { query: { q: tracks.search.value } })).filter(canManage));
    await tracks.refresh();
  };
  /** @type {import("../parts/tracks.js").Column[]} */
  const columns = [
    {
      label: "File",
      wide: true,
      cell: track =>
        h(
          "div",
          { class: "muted small" },
          track.paths.map(path => h("div", {}, path)),
          track.mount && `Only for ${track.mount}`,
        ),
    },
    { label: "Length", numeric: true, cell: track => formatDuration(track.length_ms) },
  ];
  if (canCreateMounts())
    columns.push({ label: "Actions", actions: true, cell: track => actions(track, mounts, tracks.refresh) });
  const help = canCreateMounts()
    ? "Create a mount first, and then add its music here."
    : "Your role sees only the music that all mounts share.";
  /** @type {ReturnType<typeof trackTable>} */
  const tracks = trackTable({
    columns,
    pageSize: 50,
    signal: page.signal,
    searchAction: owner ? button("Delete all matches", removeMatches, { kind: "danger", small: true }) : undefined,
    empty: emptyState({
      icon: "music",
      title: "No music yet",
      text: owner ? "Add files or a folder above. Then create a playlist, and put it on a mount." : help,
    }),
  });
  await tracks.refresh();
  page.every(REFRESH_MS, tracks.refresh);
  return [
    ...(owner ? [dropCard(page, owner, () => tracks.refresh().catch(showError))] : []),
    card(null, tracks.element),
  ];
}
