// The bans, which keep listeners off all mounts.

import { api } from "../lib/api.js";
import { confirmDialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { formatDateTime } from "../lib/format.js";
import { table } from "../lib/table.js";
import { toast } from "../lib/toast.js";
import { button, card, emptyState, pageHeader } from "../lib/ui.js";
import { banDialog } from "./parts/ban-dialog.js";

const REFRESH_MS = 15_000;

/** @param {Api.BanInfo} ban */
const targetOf = ban => ban.network || ban.user_agent;

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const refresh = async () => bans.update(await api.all("bans", { signal: page.signal }));
  /** @param {Api.BanInfo} ban */
  const lift = async ban => {
    const query = ban.network ? { network: ban.network } : { user_agent: ban.user_agent };
    const action = () => api.delete("bans", { query });
    if (
      !(await confirmDialog({
        title: `Lift the ban on ${targetOf(ban)}?`,
        text: "These listeners can connect again at once.",
        confirm: "Lift ban",
        action,
      }))
    )
      return;
    toast(`Lifted the ban on ${targetOf(ban)}.`);
    await refresh();
  };
  /** @type {{element: HTMLElement, update: (rows: Api.BanInfo[]) => void}} */
  const bans = table({
    label: "Bans",
    key: ban => `${ban.network} ${ban.user_agent}`,
    search: ban => `${targetOf(ban)} ${ban.reason}`,
    columns: [
      {
        label: "Banned",
        sort: targetOf,
        cell: ban => [
          h("code", {}, targetOf(ban)),
          h("div", { class: "muted small" }, ban.network ? "Address" : "User agent"),
        ],
      },
      { label: "Reason", cell: ban => ban.reason },
      { label: "Added", sort: ban => ban.added_ms, cell: ban => formatDateTime(ban.added_ms) },
      {
        label: "Ends",
        sort: ban => ban.until_ms ?? Number.MAX_VALUE,
        cell: ban => (ban.until_ms ? formatDateTime(ban.until_ms) : "Never"),
      },
      {
        label: "Actions",
        actions: true,
        cell: ban => button("Lift", () => lift(ban), { small: true, ariaLabel: `Lift the ban on ${targetOf(ban)}` }),
      },
    ],
    empty: emptyState({
      icon: "ban",
      title: "Nobody is banned",
      text: "Add a ban here, or ban a connected listener on a mount's Listeners tab.",
    }),
  });
  await refresh();
  page.every(REFRESH_MS, refresh);
  page.root.append(
    pageHeader("Bans", {
      description: "Banned addresses and players cannot listen to any mount.",
      actions: button("Add ban", async () => (await banDialog()) && refresh(), { kind: "primary", icon: "plus" }),
    }),
    card(null, bans.element),
  );
}
