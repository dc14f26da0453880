// Creates or edits a playlist.

import { api, apiPath, errorText } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { checkbox, field, form, formValues, input, select } from "../../lib/form.js";
import { navigate } from "../../lib/page.js";
import { toast } from "../../lib/toast.js";
import { card, linkButton, notice, pageHeader } from "../../lib/ui.js";
import { canManage } from "../parts/mount-playlists.js";
import { ownerChoice } from "./owner.js";
import { contentFields } from "./playlist-content.js";

const LIST_HREF = "#/music/playlists";
const MINUTE_MS = 60_000;
/** The settings that the form suggests. @type {Partial<Api.PlaylistSettings>} */
const NEW_SETTINGS = {
  shuffle: true,
  normalize: true,
  repeat_track_ms: 120 * MINUTE_MS,
  repeat_artist_ms: 30 * MINUTE_MS,
};

/**
 * @param {string} name
 * @param {number | null | undefined} ms
 * @param {number} unitMs
 * @param {number} max
 */
const durationInput = (name, ms, unitMs, max) =>
  input(name, {
    type: "number",
    min: 0,
    max,
    step: "any",
    required: typeof ms === "number",
    value: typeof ms === "number" && ms / unitMs,
  });

/** @param {Partial<Api.PlaylistSettings>} settings */
function jingleFields({ jingle_every_songs: songs, jingle_at_minute: minute }) {
  const choices = [
    ["", "Songs"],
    ["songs", "Jingles, after a number of songs"],
    ["minute", "Jingles, once an hour"],
  ];
  const kind = select("jingle", choices, songs ? "songs" : typeof minute === "number" ? "minute" : "");
  const groups = {
    songs: h(
      "fieldset",
      {},
      field(
        "Songs between jingles",
        input("songs", { type: "number", min: 1, max: 1000, required: true, value: songs || 4 }),
      ),
    ),
    minute: h(
      "fieldset",
      {},
      field(
        "Minute of the hour",
        input("minute", { type: "number", min: 0, max: 59, required: true, value: minute ?? 0 }),
        { hint: "The jingle waits for the song to end." },
      ),
    ),
  };
  const show = () =>
    Object.entries(groups).forEach(([name, group]) => {
      group.hidden = group.disabled = name !== kind.value;
    });
  kind.addEventListener("change", show);
  show();
  return [
    field("The tracks are", kind, { hint: "Jingles keep the song's title, and are not in royalty reports." }),
    groups.songs,
    groups.minute,
  ];
}

/** @param {Partial<Api.PlaylistSettings>} settings */
function settingFields(settings) {
  const hint = "Applies when shuffled, as far as there are enough tracks.";
  return [
    h("div", { class: "fields" }, jingleFields(settings)),
    h(
      "div",
      { class: "fields" },
      checkbox("shuffle", "Shuffle", { checked: Boolean(settings.shuffle) }),
      checkbox("normalize", "Even loudness", {
        checked: Boolean(settings.normalize),
        hint: "Brings every track to -16 LUFS.",
      }),
    ),
    h(
      "div",
      { class: "fields" },
      field("Crossfade in seconds", durationInput("crossfade", settings.crossfade_ms, 1000, 15), {
        hint: "Enter 0 for speech and mixes. Default: 2, or 0.02 for jingles.",
      }),
      field(
        "Minutes before a track repeats",
        durationInput("repeat_track", settings.repeat_track_ms, MINUTE_MS, 1440),
        { hint },
      ),
      field(
        "Minutes before an artist repeats",
        durationInput("repeat_artist", settings.repeat_artist_ms, MINUTE_MS, 1440),
        { hint },
      ),
    ),
  ];
}

/** @param {import("../../lib/form.js").Values} values */
function readSettings({ shuffle, normalize, crossfade, repeat_track, repeat_artist, jingle, songs, minute }) {
  /** @type {(text: string, unitMs: number) => number | undefined} */
  const ms = (text, unitMs) => (text ? Math.round(Number(text) * unitMs) : undefined);
  return {
    shuffle: Boolean(shuffle),
    normalize: Boolean(normalize),
    crossfade_ms: ms(crossfade, 1000),
    repeat_track_ms: ms(repeat_track, MINUTE_MS),
    repeat_artist_ms: ms(repeat_artist, MINUTE_MS),
    ...(jingle === "minute" ? { jingle_at_minute: Number(minute) } : { jingle_every_songs: Number(songs ?? 0) }),
  };
}

/**
 * The fields that differ. Sending only these keeps other people's edits, and keeps a default from becoming a set value.
 * @template {Record<string, unknown>} T
 * @param {T} now
 * @param {T} loaded
 */
const changes = (now, loaded) =>
  /** @type {Partial<T>} */ (
    Object.fromEntries(
      Object.entries(now).filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(loaded[name])),
    )
  );

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function playlistEditor({ params, query, signal }, mounts) {
  const playlist = params[1] ? await api.get(apiPath("playlists", params[1]), { signal }) : undefined;
  const header = pageHeader(playlist?.name ?? "New playlist", {
    description: playlist && (playlist.mount ? `A playlist of ${playlist.mount}.` : "A shared playlist."),
  });
  const owner = ownerChoice(mounts, query.get("mount"));
  if (!owner || (playlist && !canManage(playlist)))
    return [header, notice("info", "Your role cannot change this playlist.")];
  const content = await contentFields(playlist, () => playlist?.mount ?? owner.control.value, signal);
  const read = () => ({
    content: { ...content.read(), skip_unknown: true },
    settings: readSettings(formValues(element)),
  });
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ name, mount }) => {
    const now = read();
    const reply = playlist
      ? await api.patch(apiPath("playlists", playlist.name), {
          ...changes(now, loaded),
          settings: changes(now.settings, loaded.settings),
        })
      : await api.post("playlists", { name: name.trim(), mount, ...now });
    toast(playlist ? `Saved ${playlist.name}.` : `Created ${name.trim()}. Put it on a mount to play it.`);
    if (reply.warnings.length > 0) toast(reply.warnings.slice(0, 3).map(errorText).join(" "), "warn");
    navigate(LIST_HREF);
  };
  /** @type {HTMLFormElement} */
  const element = form(
    { submit: playlist ? "Save playlist" : "Create playlist", onSubmit, actions: linkButton("Cancel", LIST_HREF) },
    !playlist &&
      card(null, h("div", { class: "fields" }, field("Name", input("name", { required: true })), owner.element)),
    card("Tracks", content.elements),
    card("Playback", settingFields(playlist?.settings ?? NEW_SETTINGS)),
  );
  const loaded = read();
  return [header, element];
}
