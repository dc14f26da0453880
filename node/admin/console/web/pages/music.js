// The music library at #/music, a track at #/music/track/ID, the playlists at #/music/playlists, their editor at
// #/music/playlist/NAME, and the downloads at #/music/downloads.

import { api } from "../lib/api.js";
import { canEdit, isOwner } from "../lib/session.js";
import { pageHeader, tabs } from "../lib/ui.js";
import { downloadsTab } from "./music/downloads.js";
import { libraryTab } from "./music/library.js";
import { missingTab } from "./music/missing.js";
import { loadDefaultOwner } from "./music/owner.js";
import { playlistEditor } from "./music/playlist-editor.js";
import { playlistsTab } from "./music/playlists.js";
import { trackPage } from "./music/track.js";
import { unfinishedTab } from "./music/unfinished.js";

const TABS = [
  { href: "#/music", label: "Library", content: libraryTab },
  { href: "#/music/playlists", label: "Playlists", content: playlistsTab },
  { href: "#/music/downloads", label: "Downloads", content: downloadsTab },
  { href: "#/music/missing", label: "Missing audio", content: missingTab },
  { href: "#/music/unfinished", label: "Unfinished uploads", content: unfinishedTab, needsOwner: true },
];

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const [visible] = await Promise.all([api.all("mounts", { signal: page.signal }), loadDefaultOwner(page.signal)]);
  const mounts = visible.map(mount => mount.name).filter(canEdit);
  if (page.params[0] === "playlist") return page.root.append(...(await playlistEditor(page, mounts)));
  if (page.params[0] === "track" && page.params[1]) return page.root.append(...(await trackPage(page, mounts)));
  const offered = TABS.filter(tab => !tab.needsOwner || isOwner());
  const shown = offered.find(tab => tab.href === `#/music/${page.params[0]}`) ?? TABS[0];
  page.root.append(
    pageHeader("Music", { description: "A mount plays its playlists whenever no encoder, DJ or relay is on air." }),
    tabs(
      "Music",
      offered.map(tab => ({ ...tab, current: tab === shown })),
    ),
    ...(await shown.content(page, mounts)),
  );
}
