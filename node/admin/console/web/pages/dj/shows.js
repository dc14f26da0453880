// The DJ's coming broadcasts with their uploaded files, and the DJ's episodes.

import { api, errorText, isAbort } from "../../lib/api.js";
import { fill, h } from "../../lib/dom.js";
import { formatDateTime, formatDuration } from "../../lib/format.js";
import { table } from "../../lib/table.js";
import { button, card, notice } from "../../lib/ui.js";
import { playUpload, removeUpload, uploadForBroadcast } from "../episodes/audio.js";
import { EPISODES_PAGE, episodeTable } from "../episodes/list.js";
import { changeBadge, overlapText, periodText } from "../schedule/shows.js";

const REFRESH_MS = 15_000;

/**
 * @param {Api.BroadcastInfo} broadcast
 * @param {() => Promise<unknown>} refresh
 */
function fileActions(broadcast, refresh) {
  const { has_upload, state, start_ms, show_name } = broadcast;
  /** @type {(label: string, run: (broadcast: Api.BroadcastInfo) => Promise<void>) => HTMLElement} */
  const action = (label, run) =>
    button(label, () => run(broadcast).then(refresh), {
      small: true,
      ariaLabel: `${label}: ${show_name}, ${formatDateTime(start_ms)}`,
    });
  return h(
    "div",
    { class: "row" },
    has_upload && action("Play file", playUpload),
    state !== "cancelled" && action(has_upload ? "Replace file" : "Upload file", uploadForBroadcast),
    has_upload && action("Remove file", removeUpload),
  );
}

/**
 * Both cards stay hidden for a DJ who has no show.
 * @param {import("../../lib/page.js").Page} page
 * @param {() => Promise<void>} refreshStatus Leads to a call of `update`.
 */
export function ownShows({ signal, every }, refreshStatus) {
  let own = {
    broadcasts: /** @type {Api.BroadcastInfo[]} */ ([]),
    uploads: /** @type {Api.UploadInfo[]} */ ([]),
    episodes: 0,
  };
  /** @param {Api.BroadcastInfo} broadcast */
  const fileCell = ({ show_id, regular_start, has_upload }) => {
    const upload = own.uploads.find(it => it.show_id === show_id && it.regular_start === regular_start);
    return has_upload && (upload ? `${upload.name} (${formatDuration(upload.length_ms)})` : "Uploaded");
  };
  const broadcasts = table({
    label: "Your broadcasts",
    pageSize: 5,
    key: (/** @type {Api.BroadcastInfo} */ it) => `${it.show_id} ${it.regular_start}`,
    columns: [
      { label: "Show", cell: it => [h("strong", {}, it.show_name), " ", changeBadge(it)] },
      {
        label: "Time",
        cell: it => [periodText(it), overlapText(it) && h("div", { class: "muted small" }, overlapText(it))],
      },
      { label: "File", cell: fileCell },
      { label: "Actions", actions: true, cell: it => fileActions(it, () => refresh().then(refreshStatus)) },
    ],
  });
  const episodes = episodeTable({
    mayEdit: true,
    refresh,
    emptyText: "If the station publishes or repeats your show, each broadcast appears here soon after it ends.",
  });
  const problem = h("div");
  const cards = [
    card(
      {
        title: "Your shows",
        description: "If you cannot be there, upload a file in advance. It plays unless you are on air.",
      },
      broadcasts.element,
    ),
    card("Your episodes", problem, episodes.element),
  ];
  function draw() {
    cards[0].hidden = own.broadcasts.length === 0;
    cards[1].hidden = cards[0].hidden && own.episodes === 0;
    broadcasts.update(own.broadcasts);
  }
  // A failure here must not keep the DJ from going on air, so it stays inside the card.
  async function refresh() {
    try {
      const [items, uploads] = await Promise.all([
        api.all("dj/episodes", { query: { limit: EPISODES_PAGE }, signal }),
        api.all("dj/uploads", { signal }),
      ]);
      own = { ...own, uploads, episodes: items.length };
      episodes.update(items);
      fill(problem);
      draw();
    } catch (error) {
      if (!isAbort(error)) fill(problem, notice("warn", errorText(error)));
    }
  }
  refresh();
  every(REFRESH_MS, refresh);
  /** @param {Api.DjStatus} status */
  const update = status => {
    own.broadcasts = status.broadcasts;
    draw();
  };
  return { elements: cards, update };
}
