// The aliases, which keep a station's old addresses working.

import { api } from "../lib/api.js";
import { confirmDialog, formDialog } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { field, input, select, showFields } from "../lib/form.js";
import { table } from "../lib/table.js";
import { toast } from "../lib/toast.js";
import { badge, button, card, emptyState, pageHeader } from "../lib/ui.js";

const REFRESH_MS = 15_000;
/** The first is the default. @type {Record<string, string>} */
const KINDS = {
  stream: "Audio, for listeners and DJs",
  hls: "HLS",
  m3u: "M3U file",
  pls: "PLS file",
  page: "Public page",
  player: "Embedded player",
  schedule: "Embedded schedule",
  dj: "Login for DJs",
  feed: "Podcast feed",
  episodes: "Episode downloads",
};
const KINDS_WITH_SHOW = ["feed", "episodes"];

/** @param {Api.AliasInfo} alias */
const kindText = alias => (KINDS[alias.kind] ?? alias.kind) + (alias.show && ` of ${alias.show}`);

/**
 * Keeps a value that no longer exists among the choices, so that the form does not silently choose another.
 * @param {string[]} choices
 * @param {string} [current]
 */
const including = (choices, current) => (current && !choices.includes(current) ? [current, ...choices] : choices);

/**
 * Resolves to the saved alias, or to undefined if the user cancels.
 * @param {Api.AliasInfo} [alias] The alias to edit.
 */
async function aliasDialog(alias) {
  const [mounts, shows] = await Promise.all([api.all("mounts"), api.all("shows")]);
  const names = mounts.map(it => it.name);
  const mount = select("mount", including(names, alias?.mount), alias?.mount);
  const kind = select("kind", Object.entries(KINDS), alias?.kind);
  const show = select("show", []);
  mount.required = show.required = true;
  const showGroup = h("fieldset", {}, field("Show", show));
  const listShows = () => {
    const current = mount.value === alias?.mount ? alias.show : "";
    const own = shows.filter(it => it.mount === mount.value).map(it => it.settings?.name ?? it.id);
    fill(show, [...select("", including(own, current)).options]);
    if (current) show.value = current;
  };
  const showIfNeeded = () => showFields(showGroup, KINDS_WITH_SHOW.includes(kind.value));
  mount.addEventListener("change", listShows);
  kind.addEventListener("change", showIfNeeded);
  listShows();
  showIfNeeded();
  /** @param {import("../lib/form.js").Values} values */
  const onSubmit = values =>
    alias ? api.put("aliases", values, { query: { address: alias.address } }) : api.post("aliases", values);
  return formDialog(
    { title: alias ? `Edit ${alias.address}` : "Add an alias", submit: alias ? "Save" : "Add alias", onSubmit },
    field("Old address", input("address", { required: true, value: alias?.address, spellcheck: "false" }), {
      hint:
        "Paste the whole link, or write /listen/radio.mp3 or :8000/radio.mp3. The servers open the port; allow it in " +
        "their firewall. /* at the end stands for every path below.",
    }),
    field("Mount", mount),
    field("Leads to", kind),
    showGroup,
  );
}

/**
 * @param {(alias: Api.AliasInfo) => unknown} edit
 * @param {(alias: Api.AliasInfo) => unknown} remove
 * @returns {import("../lib/table.js").Column<Api.AliasInfo>[]}
 */
function columns(edit, remove) {
  return [
    { label: "Old address", sort: alias => alias.address, cell: alias => h("code", {}, alias.address) },
    { label: "Mount", sort: alias => alias.mount, cell: alias => alias.mount },
    {
      label: "Leads to",
      wide: true,
      sort: alias => `${alias.problem ? 0 : 1} ${kindText(alias)}`,
      cell: alias => [
        kindText(alias),
        alias.problem && h("div", { class: "small" }, badge("Does not work", "warn"), " ", alias.problem),
      ],
    },
    {
      label: "Actions",
      actions: true,
      cell: alias => [
        button("Edit", () => edit(alias), { small: true, ariaLabel: `Edit ${alias.address}` }),
        button("Delete", () => remove(alias), { small: true, ariaLabel: `Delete ${alias.address}` }),
      ],
    },
  ];
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const refresh = async () => aliases.update(await api.all("aliases", { signal: page.signal }));
  /** @param {Api.AliasInfo} [alias] */
  const edit = async alias => {
    const saved = await aliasDialog(alias && aliases.latest(alias));
    if (!saved) return;
    toast(`Saved ${saved.address}${saved.problem && `, but it does not work: ${saved.problem}`}.`);
    await refresh();
  };
  /** @param {Api.AliasInfo} alias */
  const remove = async ({ address, mount }) => {
    const isDeleted = await confirmDialog({
      title: `Delete the alias ${address}?`,
      text: `Links and encoders with this address will no longer reach ${mount}.`,
      confirm: "Delete alias",
      action: () => api.delete("aliases", { query: { address } }),
    });
    if (!isDeleted) return;
    toast(`Deleted ${address}.`);
    await refresh();
  };
  /** @type {ReturnType<typeof table<Api.AliasInfo>>} */
  const aliases = table({
    label: "Aliases",
    key: alias => alias.address,
    search: alias => `${alias.address} ${alias.mount} ${kindText(alias)}`,
    columns: columns(edit, remove),
    empty: emptyState({
      icon: "alias",
      title: "No aliases",
      text: "If your station has moved here, add its old addresses, so that listeners and DJs need not change them.",
    }),
  });
  await refresh();
  page.every(REFRESH_MS, refresh);
  page.root.append(
    pageHeader("Aliases", {
      description: "An alias keeps an old address working. The mount's passwords and access rules apply to it.",
      actions: button("Add alias", () => edit(), { kind: "primary", icon: "plus" }),
    }),
    card(null, aliases.element),
  );
}
