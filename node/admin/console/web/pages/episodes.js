// The episodes of a mount's shows, and how they are published.

import { api, errorText, mountPath } from "../lib/api.js";
import { formDialog, showDialog } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import { field, formValues, select } from "../lib/form.js";
import { formatDuration, plural } from "../lib/format.js";
import { mountPicker, noMounts } from "../lib/mount-picker.js";
import { navigate } from "../lib/page.js";
import { canEdit } from "../lib/session.js";
import { awaitStatus } from "../lib/status.js";
import { toast } from "../lib/toast.js";
import { button, card, copyField, emptyState, fold, linkButton, notice, pageHeader } from "../lib/ui.js";
import { uploadEpisode } from "./episodes/details.js";
import { EPISODES_PAGE, episodeTable } from "./episodes/list.js";
import { publicOrigin } from "./parts/public-origin.js";
import { SettingsForm, givenValues } from "./parts/settings-form.js";
import { publishingFields, publishingText } from "./schedule/publishing.js";
import { loadShows, saveShow } from "./schedule/shows.js";

/** @typedef {import("./schedule/shows.js").Show} Show */

const REFRESH_MS = 10_000;
const DAY_S = 86_400;
const EMPTY_TEXT =
  "Each broadcast of a published or repeated show becomes an episode soon after it ends. You can also upload episodes.";

/**
 * Edits how a show is published, or creates a podcast that has no broadcasts. Resolves to whether it was saved.
 * @param {string} mount
 * @param {Show} [show]
 */
async function editPublishing(mount, show) {
  const settings = show?.settings ?? { podcast: true, listen_again: true };
  const fields = await SettingsForm.load("show", settings);
  const hasTimes = Boolean(show?.settings.slots.length);
  const about = hasTimes ? [] : fields.elements("name", "description", "cover");
  const { elements, read: readOwn } = publishingFields(fields, settings, hasTimes);
  const moving = fold({ title: "Moving from or to another host" }, fields.elements("guid", "moved_to"));
  /** @param {import("../lib/form.js").Values} values */
  const read = values => ({ ...fields.read(), ...readOwn(values) });
  /** @param {import("../lib/form.js").Values} values */
  const onSubmit = values =>
    show
      ? saveShow(show, fields.changes(before, read(values)))
      : api.post(mountPath(mount, "shows"), givenValues(read(values)));
  const [title, submit] = show ? [`Publish ${show.settings.name}`, "Save"] : ["New podcast", "Create podcast"];
  const dialog = formDialog({ title, submit, onSubmit }, about, elements, moving);
  const before = read(formValues(/** @type {HTMLFormElement} */ (elements[0].closest("form"))));
  const reply = await dialog;
  // A new podcast's only warning is about the licence, which the dialog has shown.
  if (show && reply?.warnings.length)
    await showDialog(
      "Saved, with a warning",
      reply.warnings.map(text => notice("warn", errorText(text))),
    );
  else if (reply) toast(`Saved ${reply.show?.settings?.name}.`);
  return Boolean(reply);
}

/**
 * @param {Show} show
 * @param {Api.MountInfo} mount
 * @param {(id: string) => unknown} edit
 */
function publishingRow({ id, settings, feed_path, feed_problems }, mount, edit) {
  const expireS = settings.expire_s ?? 0;
  const period = expireS % DAY_S === 0 ? plural(expireS / DAY_S, "day") : formatDuration(1000 * expireS);
  const hasTimes = settings.slots.length > 0;
  const expiry = hasTimes && (settings.listen_again || settings.podcast) && `, for ${period} after each broadcast`;
  const scheduleHref = `#/schedule?${new URLSearchParams({ mount: mount.name })}`;
  return h(
    "li",
    { "data-show": id },
    h(
      "div",
      { class: "card-header" },
      h("div", {}, h("h3", {}, settings.name), h("p", { class: "muted" }, publishingText(settings), expiry)),
      canEdit(mount.name) &&
        button("Change", () => edit(id), { small: true, ariaLabel: `Change the publishing of ${settings.name}` }),
    ),
    feed_path && copyField(`Feed of ${settings.name}`, publicOrigin(mount) + feed_path),
    feed_problems.length > 0 &&
      notice(
        "warn",
        h("strong", {}, "Podcast directories would reject this feed."),
        feed_problems.map(text => h("p", {}, errorText(text))),
        hasTimes &&
          h(
            "p",
            {},
            "The show's description and cover are on the ",
            h("a", { href: scheduleHref }, "Schedule page"),
            ".",
          ),
      ),
  );
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const { signal, query } = page;
  const [mounts, first] = await Promise.all([
    api.all("mounts", { signal }),
    api.get("shows", { query: { limit: 1 }, signal }),
    awaitStatus(signal),
  ]);
  const name = query.get("mount") ?? first.items[0]?.mount ?? mounts[0]?.name;
  const description = "Past broadcasts and uploads, for listening again and as podcasts.";
  if (!name)
    return page.root.append(
      pageHeader("Episodes", { description }),
      noMounts("Episodes come from the shows of a mount."),
    );
  let shows = await loadShows(name, signal);
  const actions = canEdit(name) && [
    button("New podcast", async () => (await editPublishing(name)) && page.reload(), { icon: "plus" }),
    shows.length > 0 &&
      button("Upload episode", () => uploadEpisode(shows, chosen.value).then(refresh), {
        kind: "primary",
        icon: "upload",
      }),
  ];
  const header = pageHeader("Episodes", { description, actions });
  const toolbar = h(
    "div",
    { class: "toolbar" },
    mountPicker(mounts, name, mount => navigate(`#/episodes?${new URLSearchParams({ mount })}`)),
  );
  page.root.append(header, toolbar);
  if (shows.length === 0) {
    const action = linkButton("Open the schedule", `#/schedule?${new URLSearchParams({ mount: name })}`, {
      kind: "primary",
    });
    return page.root.append(
      card(null, emptyState({ icon: "headphones", title: "No shows yet", text: EMPTY_TEXT, action })),
    );
  }

  const mount = await api.get(mountPath(name), { signal });
  const chosen = select(
    "show",
    [["", "All shows"], ...shows.map(show => [show.id, show.settings.name])],
    query.get("show"),
  );
  const publishing = h("ul", { class: "divided" });
  const episodes = episodeTable({ mayEdit: canEdit(name), refresh, emptyText: EMPTY_TEXT });
  /** @param {string} id */
  const edit = async id => {
    const show = shows.find(it => it.id === id);
    if (show) await editPublishing(name, show).then(refresh);
  };
  async function refresh() {
    shows = await loadShows(name, signal);
    // The chosen show may have been deleted.
    if (!shows.some(show => show.id === chosen.value)) chosen.value = "";
    const show = chosen.value;
    const items = await api.all("episodes", {
      query: { mount: name, show: show || null, limit: EPISODES_PAGE },
      signal,
    });
    if (show !== chosen.value) return;
    episodes.update(items);
    patch(
      publishing,
      shows.filter(it => !show || it.id === show).map(it => publishingRow(it, mount, edit)),
    );
  }
  chosen.addEventListener("change", () => {
    page.setQuery({ mount: name, show: chosen.value || null });
    refresh().catch(() => page.reload());
  });
  await refresh();
  page.every(REFRESH_MS, refresh);
  toolbar.append(field("Show", chosen));
  page.root.append(
    card(null, episodes.element),
    card(
      {
        title: "Publishing",
        description: "It is off until you turn it on for a show, because streaming licences do not cover podcasts.",
      },
      publishing,
    ),
  );
}
