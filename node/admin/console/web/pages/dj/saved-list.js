// Keeps a DJ's list across a reload.

import { withStorage } from "../../shell/theme.js";
import { libraryEntry, savedFileEntry } from "./entries.js";
import { deleteFile, deleteOldFiles } from "./saved-files.js";

/** JSON writes the unknown length of a file as null. @type {(key: string, value: unknown) => unknown} */
const withInfinity = (key, value) => (key.endsWith("_ms") ? (value ?? Infinity) : value);

/**
 * The ids of the DJ's own files that are playing or still to come.
 * @param {import("./running-order.js").RunningOrder} order
 */
const fileIds = ({ current, upcoming }) =>
  new Set([...(current ? [current.entry] : []), ...upcoming].filter(it => it.isFile).map(it => it.fileId));

/**
 * Restores the tab's list, and saves each change of it.
 * @param {import("./running-order.js").RunningOrder} order
 * @param {import("./mixer.js").Mixer} mixer
 * @param {Pick<Api.DjStatus, "mount" | "name">} dj Another DJ may log in on the same computer.
 * @param {AbortSignal} signal
 */
export function keepList(order, mixer, { mount, name }, signal) {
  const key = `autoradio-dj-list:${mount}:${name}`;
  const saved = withStorage(storage => storage.getItem(key), "sessionStorage");
  void deleteOldFiles();
  for (const track of JSON.parse(saved ?? "[]", withInfinity))
    order.add(track.trackId ? libraryEntry(mixer, track) : savedFileEntry(mixer, track));
  let files = fileIds(order);
  const save = () => {
    const tracks = order.upcoming.map(({ trackId, fileId, tags, levels }) => ({ trackId, fileId, tags, levels }));
    withStorage(storage => storage.setItem(key, JSON.stringify(tracks)), "sessionStorage");
    const listed = fileIds(order);
    for (const id of files) if (!listed.has(id)) void deleteFile(id);
    files = listed;
  };
  order.addEventListener("change", save, { signal });
}
