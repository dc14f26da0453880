// The table of episodes, for staff and for DJs.

import { h } from "../../lib/dom.js";
import { formatDate, formatDateTime, formatDuration } from "../../lib/format.js";
import { isDj } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { badge, button, emptyState } from "../../lib/ui.js";
import { deleteEpisode, editEpisode } from "./details.js";
import { playEpisode, replaceAudio, restore, trimEpisode, withdraw } from "./dialogs.js";

/** The largest page of episodes that the API returns. */
export const EPISODES_PAGE = 100;
/** @type {Record<string, [string, import("../../lib/ui.js").Tone]>} */
const STATES = {
  public: ["Public", "ok"],
  private: ["Not published", "neutral"],
  withdrawn: ["Withdrawn", "warn"],
  expired: ["Expired", "neutral"],
  scheduled: ["Scheduled", "neutral"],
};
/** @type {Record<string, string>} */
const SOURCES = { fallback: "No DJ came, so this is what played instead", replacement: "The audio was replaced" };

/** @param {Api.EpisodeInfo} episode */
const keyOf = ({ show_id, id }) => `${show_id} ${id}`;
/** @param {import("../../lib/dom.js").Child} text */
const detail = text => text && h("div", { class: "muted small" }, text);

/** @param {Api.EpisodeInfo} episode */
function stateCell({ state, expires_ms, kept_until_ms }) {
  const [label, tone] = STATES[state] ?? [state, "neutral"];
  const [words, untilMs] = state === "public" ? ["Until", expires_ms] : ["Kept until", kept_until_ms];
  return [
    badge(label, tone),
    // An episode that stays has neither time.
    untilMs !== null &&
      untilMs > 0 &&
      detail([`${words} `, h("span", { class: "nowrap", title: formatDateTime(untilMs) }, formatDate(untilMs))]),
  ];
}

/**
 * @param {{mayEdit: boolean, refresh: () => Promise<unknown>, emptyText: string}} options
 * @returns {{element: HTMLElement, update: (episodes: Api.EpisodeInfo[]) => void}}
 */
export function episodeTable({ mayEdit, refresh, emptyText }) {
  /** @type {Map<string, Api.EpisodeInfo>} */
  let latest = new Map();
  /** @param {Api.EpisodeInfo} episode */
  function actions(episode) {
    /** A button outlasts updates of its row, so it looks the episode up. @type {(label: string, run: (episode: Api.EpisodeInfo) => Promise<void>) => HTMLElement} */
    const action = (label, run) =>
      button(label, () => run(latest.get(keyOf(episode)) ?? episode).then(refresh), {
        small: true,
        ariaLabel: `${label}: ${episode.title}`,
      });
    return h(
      "div",
      { class: "row" },
      action("Play", playEpisode),
      action("Edit", editEpisode),
      action("Trim", trimEpisode),
      action("Replace audio", replaceAudio),
      episode.state === "withdrawn" ? action("Restore", restore) : action("Withdraw", withdraw),
      !isDj() && action("Delete", deleteEpisode),
    );
  }
  /** @type {import("../../lib/table.js").Column<Api.EpisodeInfo>[]} */
  const columns = [
    {
      label: "Episode",
      wide: true,
      cell: ({ title, show_name, start_ms, source, season, number }) => [
        h("strong", {}, title),
        detail(
          [show_name, season && `Season ${season}`, number && `Episode ${number}`, formatDateTime(start_ms)]
            .filter(Boolean)
            .join(" · "),
        ),
        detail(SOURCES[source]),
      ],
    },
    {
      label: "Length",
      numeric: true,
      cell: ({ length_ms, untrimmed_length_ms }) => [
        formatDuration(length_ms),
        detail(length_ms < untrimmed_length_ms && "Trimmed"),
      ],
    },
    { label: "State", cell: stateCell },
  ];
  if (mayEdit) columns.push({ label: "Actions", actions: true, cell: actions });
  const list = table({
    label: "Episodes",
    columns,
    key: keyOf,
    pageSize: 20,
    search: episode => `${episode.title} ${episode.show_name} ${formatDateTime(episode.start_ms)}`,
    empty: emptyState({ icon: "headphones", title: "No episodes yet", text: emptyText }),
  });
  return {
    element: list.element,
    update(episodes) {
      latest = new Map(episodes.map(episode => [keyOf(episode), episode]));
      list.update(episodes);
    },
  };
}
