// The dialogs that create, edit and delete a show. Each resolves to the API's warnings, or to undefined if the user cancels.

import { ApiError, api, apiPath, mountPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { checkbox, checkboxList, field, formValues, input, select, showFields, textarea } from "../../lib/form.js";
import { plural } from "../../lib/format.js";
import { isOwner } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { button, fold } from "../../lib/ui.js";
import { coverField } from "../parts/cover-field.js";
import { DJ_PRIORITY, welcomeDj } from "../parts/new-dj.js";
import { SettingsForm, givenValues, isUnset } from "../parts/settings-form.js";
import { trackField } from "../parts/track-field.js";
import { isUsable } from "../parts/tracks.js";
import { publishingFields } from "./publishing.js";
import { saveShow } from "./shows.js";
import { showTimeFields } from "./time-fields.js";

/** @typedef {import("./shows.js").Show} Show */
/** @typedef {import("./shows.js").Settings} Settings */
/** @typedef {import("../../lib/form.js").Values} Values */

const KINDS = [
  ["live", "DJs, live or with an uploaded file"],
  ["playlist", "A playlist"],
  ["track", "A track of the library"],
  ["relay_urls", "Another station (relay)"],
  ["repeat_of", "A repeat of another show"],
];
/** The settings whose controls are built here. */
const OWN_CONTROLS =
  "name cover djs slots runs from until playlist inserts track relay_urls relay_allow_private repeat_of category".split(
    " ",
  );
const TRACK_HINT = "It plays once, from its start. A download on the Music page can keep it up to date.";
const COVER_HINT = "Podcast directories need a square JPEG or PNG of 1,400 to 3,000 pixels.";

/**
 * @param {string} mount
 * @param {Api.Dj[]} djs
 * @param {string[]} chosen
 */
function djFields(mount, djs, chosen) {
  const hint = "They may go on air during the show. A DJ who has a show can send only during their shows and times.";
  const list = checkboxList(
    "DJs",
    djs.map(({ name }) => [name, name]),
    { hint, none: "This mount has no DJs yet." },
  );
  list.write(chosen);
  const add = async () => {
    // Read the mount first, so that nothing can fail between creating the password and showing it.
    const info = await api.get(mountPath(mount));
    const reply = await formDialog(
      {
        title: "Add a DJ",
        submit: "Add DJ",
        onSubmit: ({ name }) => api.post(mountPath(mount, "djs"), { name: name.trim(), priority: DJ_PRIORITY }),
      },
      field("Login name", input("name", { required: true }), {
        hint: "They log in with this name, in their encoder and here. Listeners do not see it.",
      }),
    );
    if (!reply) return;
    list.write([...list.read(), reply.dj.name]);
    await welcomeDj(info, reply);
  };
  list.element.append(h("div", {}, button("Add a DJ", add, { small: true, icon: "plus" })));
  return list;
}

/** @param {string} id */
async function storedTrack(id) {
  try {
    return await api.get(apiPath("tracks", id));
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 404)) throw error;
    return { id, artist: "", title: "Deleted track" };
  }
}

/**
 * @param {Settings} settings
 * @param {ReturnType<typeof trackField>} track
 * @param {string[]} playlists
 * @param {string[]} originals The shows that this one may repeat.
 */
function contentFields(settings, track, playlists, originals) {
  const kind = select(
    "kind",
    KINDS,
    KINDS.find(([name]) => !isUnset(settings[/** @type {keyof Settings} */ (name)]))?.[0],
  );
  /** @type {(name: "playlist" | "repeat_of", names: string[]) => HTMLSelectElement} */
  const choice = (name, names) =>
    Object.assign(select(name, [...new Set([...names, settings[name] ?? ""])].filter(Boolean), settings[name]), {
      required: true,
    });
  const groups = {
    playlist: h(
      "fieldset",
      { class: "form" },
      field("Playlist", choice("playlist", playlists), {
        hint: playlists.length === 0 && "Create a playlist on the Music page first.",
      }),
      checkbox("inserts", "Play the mount's inserts", {
        checked: !settings.playlist || Boolean(settings.inserts),
        hint: "Its jingles, spots and news continue during the show.",
      }),
    ),
    track: track.element,
    relay_urls: h(
      "fieldset",
      { class: "form" },
      field(
        "URLs to relay",
        textarea("relay_urls", {
          value: settings.relay_urls?.join("\n"),
          rows: 2,
          required: true,
          spellcheck: "false",
          placeholder: "https://example.org/stream.mp3",
        }),
        { hint: "One per line, in order of preference." },
      ),
      isOwner() &&
        checkbox("relay_allow_private", "Allow private addresses", {
          checked: Boolean(settings.relay_allow_private),
          hint: "Needed for a server in the station's own network.",
        }),
    ),
    repeat_of: h(
      "fieldset",
      {},
      field("Show to repeat", choice("repeat_of", originals), {
        hint: originals.length > 0 ? "Its latest episode plays." : "Create that show first.",
      }),
    ),
  };
  const update = () => Object.entries(groups).forEach(([name, group]) => showFields(group, name === kind.value));
  kind.addEventListener("change", update);
  update();
  return {
    elements: [
      field("What plays", kind, { hint: "If that has no audio, the mount's playlists or fallback play." }),
      ...Object.values(groups),
    ],
    /** @type {(values: Values) => Settings} */
    read: values => ({
      playlist: values.playlist ?? null,
      ...(kind.value === "playlist" && { inserts: "inserts" in values }),
      track: kind.value === "track" ? track.read() : null,
      repeat_of: values.repeat_of ?? null,
      relay_urls:
        values.relay_urls
          ?.split("\n")
          .map(url => url.trim())
          .filter(Boolean) ?? [],
      ...("relay_urls" in values && isOwner() && { relay_allow_private: "relay_allow_private" in values }),
    }),
  };
}

/**
 * @param {{mount: string, shows: Show[], djs: Api.Dj[]}} schedule
 * @param {Show | null} show Null creates a show.
 * @param {{date: string, hour: number}} preset
 */
export async function editShow({ mount, shows, djs }, show, preset) {
  const [files, playlists] = await Promise.all([api.all("files"), api.all("playlists")]);
  /** @type {Settings} */
  const settings = show?.settings ?? {};
  const fields = await SettingsForm.load("show", settings);
  const originals = shows
    .filter(other => other.id !== show?.id && !other.settings.repeat_of)
    .map(other => other.settings.name);
  const chosen = settings.track ? await storedTrack(settings.track) : undefined;
  const content = contentFields(
    settings,
    trackField(mount, { chosen, hint: TRACK_HINT }),
    playlists.filter(playlist => isUsable(playlist, mount)).map(playlist => playlist.name),
    originals,
  );
  const [times, people] = [showTimeFields(settings, preset), djFields(mount, djs, settings.djs ?? [])];
  const [cover, publishing] = [
    coverField(files, COVER_HINT),
    publishingFields(fields, settings, show?.settings.slots.length !== 0),
  ];
  cover.write(settings.cover);
  /** @type {(values: Values) => Settings} */
  const read = values => ({
    name: values.name,

    cover: cover.read(),
    djs: people.read(),
    ...fields.read(),
    ...times.read(),
    ...content.read(values),
    ...publishing.read(values),
  });
  const name = input("name", { required: true, value: settings.name, autocapitalize: "words" });
  /** @param {Values} values */
  const onSubmit = values =>
    show
      ? saveShow(show, fields.changes(before, read(values)))
      : api.post(mountPath(mount, "shows"), givenValues(read(values)));
  const dialog = formDialog(
    { title: show ? `Edit ${settings.name}` : "New show", submit: show ? "Save" : "Create show", onSubmit },
    field("Name", name, { hint: "Listeners see it in the schedule and the player." }),
    times.elements,
    content.elements,
    people.element,
    h(
      "div",
      {},
      fold({ title: "Description and cover" }, fields.elements("description"), cover.element),
      fold({ title: "Dates and start" }, times.dates, fields.elements("finish_track")),
      fold(
        { title: "Listen again and podcast", summary: settings.listen_again || settings.podcast ? "On" : "Off" },
        publishing.elements,
      ),
      fields.others(...OWN_CONTROLS),
    ),
  );
  const before = read(formValues(/** @type {HTMLFormElement} */ (name.form)));
  const reply = await dialog;
  if (reply) toast(`${show ? "Saved" : "Created"} ${reply.show?.settings?.name}.`);
  return reply?.warnings;
}

/** @param {Show} show */
export async function deleteShow({ mount, id, settings: { name } }) {
  const query = { mount, show: id, limit: 1 };
  const [episodes, uploads] = await Promise.all([api.get("episodes", { query }), api.get("uploads", { query })]);
  const lost = [
    episodes.total > 0 && plural(episodes.total, "episode"),
    uploads.total > 0 && plural(uploads.total, "uploaded file"),
  ]
    .filter(Boolean)
    .join(" and ");
  const onSubmit = () => api.delete(mountPath(mount, "shows", id), { query: { delete_episodes: Boolean(lost) } });
  const reply = await formDialog(
    { title: `Delete ${name}?`, submit: "Delete show", danger: true, onSubmit },
    h("p", {}, "It leaves the schedule, and moves to the bin."),
    lost &&
      h(
        "p",
        {},
        h("strong", {}, `This also deletes ${lost}. `),
        "To keep the audio, give the show a last date instead.",
      ),
  );
  if (reply) toast(`Deleted ${name}.`);
  return reply?.warnings;
}
