// Creates or edits a playlist.

import { api, apiPath, errorText } from "../../lib/api.js";
import { h } from "../../lib/dom.js";
import { field, form, formValues, input } from "../../lib/form.js";
import { navigate } from "../../lib/page.js";
import { toast } from "../../lib/toast.js";
import { card, linkButton, notice, pageHeader } from "../../lib/ui.js";
import { canManage } from "../parts/mount-playlists.js";
import { SettingsForm, explainStale, givenValues } from "../parts/settings-form.js";
import { RULES } from "./insert-rules.js";
import { ownerChoice } from "./owner.js";
import { contentFields } from "./playlist-content.js";
import { roleFields } from "./playlist-role.js";
import { timesFields } from "./playlist-times.js";

const LIST_HREF = "#/music/playlists";
/** The settings whose controls are not built from the API's table. */
const OWN_CONTROLS = [
  ...RULES.map(rule => rule.field),
  ..."on_time requests exclusive slots first_date last_date restart clock".split(" "),
];

/** @param {SettingsForm} fields */
const playbackFields = fields => [
  h("div", { class: "fields" }, fields.elements("shuffle", "normalize")),
  h("div", { class: "fields" }, fields.elements("crossfade_ms", "repeat_track_ms", "repeat_artist_ms")),
  fields.others(...OWN_CONTROLS),
];

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function playlistEditor({ params, query, signal }, mounts) {
  const playlist = params[1] ? await api.get(apiPath("playlists", params[1]), { signal }) : undefined;
  const header = pageHeader(playlist?.name ?? "New playlist", {
    description: playlist && (playlist.mount ? `A playlist of ${playlist.mount}.` : "A shared playlist."),
  });
  const owner = ownerChoice(mounts, playlist?.mount ?? query.get("mount"));
  if (!owner || (playlist && !canManage(playlist)))
    return [header, notice("info", "Your role cannot change this playlist.")];
  const settings = playlist?.settings ?? { shuffle: true };
  const fields = await SettingsForm.load("playlist", settings);
  const content = await contentFields(playlist, owner.control, fields, signal);
  const [role, times] = [roleFields(settings), timesFields(settings)];
  const read = () => {
    const values = formValues(element);
    return {
      mount: values.mount,
      content: { ...content.read(), skip_unknown: true },
      settings: { ...content.readSettings(), ...fields.read(), ...role.read(values), ...times.read(values) },
    };
  };
  /**
   * @param {Api.PlaylistInfo} stored
   * @param {ReturnType<typeof read>} now
   */
  const save = ({ name, etag }, now) => {
    const hasNewContent = JSON.stringify(now.content) !== JSON.stringify(loaded.content);
    const body = { ...fields.changes(loaded.settings, now.settings), content: hasNewContent ? now.content : undefined };
    const mount = now.mount === loaded.mount ? undefined : now.mount;
    return api.patch(apiPath("playlists", name), { ...body, mount }, { etag }).catch(explainStale("this playlist"));
  };
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ name }) => {
    const now = read();
    const reply = playlist
      ? await save(playlist, now)
      : await api.post("playlists", { name: name.trim(), ...now, settings: givenValues(now.settings) });
    toast(playlist ? `Saved ${playlist.name}.` : `Created ${name.trim()}. Put it on a mount to play it.`);
    if (reply.warnings.length > 0) toast(reply.warnings.slice(0, 3).map(errorText).join(" "), "warn");
    navigate(LIST_HREF);
  };
  /** @type {HTMLFormElement} */
  const element = form(
    { submit: playlist ? "Save playlist" : "Create playlist", onSubmit, actions: linkButton("Cancel", LIST_HREF) },
    card(
      null,
      h("div", { class: "fields" }, !playlist && field("Name", input("name", { required: true })), owner.element),
    ),
    card("Tracks", content.elements),
    card("Music or inserts", role.elements),
    card("Times", times.elements),
    card("Playback", playbackFields(fields)),
  );
  const loaded = read();
  return [header, element];
}
