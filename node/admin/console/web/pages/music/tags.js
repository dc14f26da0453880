// The tags of one track or of several, as the texts of a form.

/** @typedef {Api.Operations["PATCH tracks/{}"]["body"]} TrackEdit */
/** @typedef {"title" | "artist" | "album" | "genre" | "year" | "track_number" | "composer" | "label" | "isrc"} TagName */
/** @typedef {{name: TagName, label: string, isNumber?: boolean}} Tag */

/** @type {Tag[]} */
export const TAGS = [
  { name: "title", label: "Title" },
  { name: "artist", label: "Artist" },
  { name: "album", label: "Album" },
  { name: "genre", label: "Genre" },
  { name: "year", label: "Year", isNumber: true },
  { name: "track_number", label: "Track number", isNumber: true },
  { name: "composer", label: "Composer" },
  { name: "label", label: "Label" },
  { name: "isrc", label: "ISRC" },
];

/**
 * The text that all the tracks have, or null if they differ.
 * @param {Api.TrackInfo[]} tracks
 * @param {TagName | "gain_db"} name
 */
export function commonText(tracks, name) {
  const texts = new Set(tracks.map(track => String(track[name] ?? "")));
  return texts.size === 1 ? [...texts][0] : null;
}

/**
 * The edit for the fields that the user has changed. An untouched field is left out, because an edited tag no longer
 * follows the file.
 * @param {Api.TrackInfo[]} tracks
 * @param {Record<string, string>} values
 * @param {string[]} [removed] The tags to remove. An empty field keeps values that differ.
 * @returns {TrackEdit}
 */
export function tagEdit(tracks, values, removed = []) {
  const changes = TAGS.filter(({ name }) => name in values).flatMap(({ name, isNumber }) => {
    const text = removed.includes(name) ? "" : values[name].trim();
    const isKept = !removed.includes(name) && text === (commonText(tracks, name) ?? "").trim();
    // The node removes a number that is set to 0.
    return isKept ? [] : [[name, isNumber ? Number(text) : text]];
  });
  return Object.fromEntries(changes);
}
