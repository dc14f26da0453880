// Creates or edits a playlist.

import { api, apiPath, errorText } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { field, form, formValues, input, select, showFields } from "../../lib/form.js";
import { navigate } from "../../lib/page.js";
import { toast } from "../../lib/toast.js";
import { card, linkButton, notice, pageHeader } from "../../lib/ui.js";
import { canManage } from "../parts/mount-playlists.js";
import { SettingsForm, explainStale, givenValues } from "../parts/settings-form.js";
import { ownerChoice } from "./owner.js";
import { contentFields } from "./playlist-content.js";

const LIST_HREF = "#/music/playlists";

/**
 * @param {SettingsForm} fields
 * @param {Partial<Api.PlaylistSettings>} settings
 */
function jingleFields(fields, { jingle_every_songs: songs, jingle_at_minute: minute }) {
  const choices = [
    ["", "Songs"],
    ["jingle_every_songs", "Jingles, after a number of songs"],
    ["jingle_at_minute", "Jingles, once an hour"],
  ];
  const kind = select(
    "jingle",
    choices,
    songs ? "jingle_every_songs" : typeof minute === "number" ? "jingle_at_minute" : "",
  );
  const groups = Object.entries({ jingle_every_songs: songs || 4, jingle_at_minute: minute ?? 0 }).map(
    ([name, value]) => {
      const { label, min, max } = fields.setting(name);
      const hint = name === "jingle_at_minute" && "The jingle waits for the song to end.";
      return h(
        "fieldset",
        { name },
        field(label, input(name, { type: "number", min, max, required: true, value }), { hint }),
      );
    },
  );
  const show = () => groups.forEach(group => showFields(group, group.name === kind.value));
  kind.addEventListener("change", show);
  show();
  return [
    field("The tracks are", kind, { hint: "Jingles keep the song's title, and are not in royalty reports." }),
    groups,
  ];
}

/**
 * @param {SettingsForm} fields
 * @param {Partial<Api.PlaylistSettings>} settings
 */
const settingFields = (fields, settings) => [
  h("div", { class: "fields" }, jingleFields(fields, settings)),
  h("div", { class: "fields" }, fields.elements("shuffle", "normalize")),
  h("div", { class: "fields" }, fields.elements("crossfade_ms", "repeat_track_ms", "repeat_artist_ms")),
  fields.others("jingle_every_songs", "jingle_at_minute"),
];

/** @param {import("../../lib/form.js").Values} values */
const readJingles = ({ jingle_every_songs: songs, jingle_at_minute: minute }) => ({
  jingle_every_songs: songs ? Number(songs) : null,
  jingle_at_minute: minute ? Number(minute) : null,
});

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
  const settings = playlist?.settings ?? { shuffle: true };
  const fields = await SettingsForm.load("playlist", settings);
  const read = () => ({
    content: { ...content.read(), skip_unknown: true },
    settings: { ...fields.read(), ...readJingles(formValues(element)) },
  });
  /**
   * @param {Api.PlaylistInfo} stored
   * @param {ReturnType<typeof read>} now
   */
  const save = ({ name, etag }, now) => {
    const hasNewContent = JSON.stringify(now.content) !== JSON.stringify(loaded.content);
    const body = { ...fields.changes(loaded.settings, now.settings), content: hasNewContent ? now.content : undefined };
    return api.patch(apiPath("playlists", name), body, { etag }).catch(explainStale("this playlist"));
  };
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ name, mount }) => {
    const now = read();
    const reply = playlist
      ? await save(playlist, now)
      : await api.post("playlists", { name: name.trim(), mount, ...now, settings: givenValues(now.settings) });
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
    card("Playback", settingFields(fields, settings)),
  );
  const loaded = read();
  return [header, element];
}
