// The tab "Downloads": tracks that the cluster fetches from a URL or a podcast feed.

import { api, apiPath, errorText } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { isOwner } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { badge, button, card, emptyState } from "../../lib/ui.js";
import { canManage } from "../parts/mount-playlists.js";
import { SettingsForm, explainStale, givenValues } from "../parts/settings-form.js";
import { ageLines, scheduleText, stateOf } from "./download-state.js";
import { folderFold } from "./folder-field.js";
import { ownerChoice } from "./owner.js";

const REFRESH_MS = 10_000;
/** A node responds when its check of the URL has ended, or after a minute at most. */
const CHECK_TIMEOUT_MS = 75_000;
const URL_HINT =
  "An audio file, or a podcast feed, whose newest episode is fetched. In it, {yyyy}, {mm}, {dd} and {hh} stand for the date and the hour. For a login, put USER:PASSWORD@ before the host.";
const PATH_HINT = "Such as News/latest.mp3. Each new file replaces this track's audio. Put it in a playlist or a show.";

/** @param {Api.DownloadInfo} download */
const pathOf = download => download.settings?.path ?? "";

/**
 * @param {string} done
 * @param {Api.PutDownloadReply} reply
 */
function report(done, { warnings }) {
  toast([done, ...warnings.map(errorText)].join(" "), warnings.length > 0 ? "warn" : "ok");
}

/**
 * @param {Api.DownloadInfo | null} download Null adds one.
 * @param {string[]} mounts The mounts that the user may change.
 */
async function editDownload(download, mounts) {
  const fields = await SettingsForm.load("download", download?.settings ?? {});
  const url = input("url", { required: true, value: download?.settings?.url, inputmode: "url", spellcheck: "false" });
  const path = input("path", { required: true, value: download?.settings?.path, spellcheck: "false" });
  const elements = [
    field("URL", url, { hint: URL_HINT }),
    field("Path in the library", path, { hint: PATH_HINT }),
    folderFold(path),
    !download && ownerChoice(mounts, null)?.element,
    h("div", { class: "pair" }, fields.elements("every_s", "at")),
    fields.elements("max_age_s"),
    isOwner() && fields.elements("allow_private"),
    fields.others("url", "path", "allow_private"),
  ];
  /** @returns {import("../parts/settings-form.js").Values} */
  const read = () => ({ ...fields.read(), url: url.value.trim(), path: path.value.trim() });
  const before = read();
  const options = { timeoutMs: CHECK_TIMEOUT_MS };
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = ({ mount }) => {
    const now = read();
    if (!download) return api.post("downloads", { mount, settings: givenValues(now) }, options);
    const changes = fields.changes(before, now);
    // The interval that the form shows may be the default, which times of the day would turn off.
    if (changes.settings.at && now.every_s) changes.settings.every_s = now.every_s;
    return api
      .patch(apiPath("downloads", download.id), changes, { ...options, etag: download.etag })
      .catch(explainStale("this download"));
  };
  const [title, submit] = download ? [`Edit ${pathOf(download)}`, "Save"] : ["Add a download", "Add and fetch"];
  const reply = await formDialog({ title, submit, onSubmit }, ...elements);
  if (reply) report(`${download ? "Saved" : "Added"} ${path.value.trim()}.`, reply);
}

/** @param {Api.DownloadInfo} download */
async function check(download) {
  const reply = await api.post(apiPath("downloads", download.id, "run"), undefined, { timeoutMs: CHECK_TIMEOUT_MS });
  const now = reply.download ?? download;
  if (now.error) return toast(`The check of ${pathOf(now)} failed. ${errorText(now.error)}`, "bad");
  const isNew = now.fetched_ms !== download.fetched_ms;
  report(isNew ? `Fetched a new file for ${pathOf(now)}.` : `No new file has arrived for ${pathOf(now)}.`, reply);
}

/** @param {Api.DownloadInfo} download */
async function remove(download) {
  const isDeleted = await confirmDialog({
    title: `Stop fetching ${pathOf(download)}?`,
    text: "The track stays in the library with its last file. It then plays however old it is.",
    confirm: "Delete download",
    action: () => api.delete(apiPath("downloads", download.id)),
  });
  if (isDeleted) toast(`Stopped fetching ${pathOf(download)}.`);
}

/** @type {import("../../lib/table.js").Column<Api.DownloadInfo>[]} */
const COLUMNS = [
  {
    label: "Track",
    wide: true,
    sort: pathOf,
    cell: download => [
      download.track
        ? h("a", { href: `#/music/track/${download.track}` }, pathOf(download))
        : h("strong", {}, pathOf(download)),
      h("div", { class: "muted small" }, download.settings?.url),
      h("div", { class: "muted small" }, scheduleText(download), download.mount && ` · only for ${download.mount}`),
      download.error && h("div", { class: "field-error" }, `The last check failed. ${errorText(download.error)}`),
    ],
  },
  { label: "State", cell: download => badge(...stateOf(download)) },
  {
    label: "Age",
    cell: download => {
      const [age, rest] = ageLines(download, Date.now());
      return [age, rest && h("div", { class: "muted small" }, rest)];
    },
  },
];

/**
 * @param {import("../../lib/page.js").Page} page
 * @param {string[]} mounts The mounts that the user may change.
 */
export async function downloadsTab(page, mounts) {
  const mayAdd = mounts.length > 0 || canManage({ mount: "" });
  const refresh = async () => list.update(await api.all("downloads", { signal: page.signal }));
  /** @type {(download: Api.DownloadInfo, label: string, run: (current: Api.DownloadInfo) => Promise<void>) => HTMLElement} */
  const action = (download, label, run) =>
    // The button outlives the row's data, so it reads the download again.
    button(label, () => api.get(apiPath("downloads", download.id)).then(run).then(refresh), {
      small: true,
      kind: run === remove ? "danger" : undefined,
      ariaLabel: `${label} ${pathOf(download)}`,
    });
  /** @type {import("../../lib/table.js").Column<Api.DownloadInfo>} */
  const actions = {
    label: "Actions",
    actions: true,
    cell: download =>
      canManage(download) &&
      h(
        "div",
        { class: "row" },
        action(download, "Check now", check),
        action(download, "Edit", current => editDownload(current, mounts)),
        action(download, "Delete", remove),
      ),
  };
  /** @type {{element: HTMLElement, update: (rows: Api.DownloadInfo[]) => void}} */
  const list = table({
    label: "Downloads",
    key: download => download.id,
    search: download => `${pathOf(download)} ${download.settings?.url} ${download.mount}`,
    columns: mayAdd ? [...COLUMNS, actions] : COLUMNS,
    empty: emptyState({
      icon: "download",
      title: "No downloads yet",
      text: "A download keeps a track up to date, such as the news or a syndicated show.",
    }),
  });
  await refresh();
  page.every(REFRESH_MS, refresh);
  const add = () => editDownload(null, mounts).then(refresh);
  const heading = {
    title: "Downloads",
    description: "The servers fetch each file in advance. A file that is too old does not play.",
    actions: mayAdd && button("Add download", add, { kind: "primary", icon: "plus" }),
  };
  return [card(heading, list.element)];
}
