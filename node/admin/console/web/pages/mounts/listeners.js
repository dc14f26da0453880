// The tab "Listeners": the connected listeners, and the accounts of a mount that needs a login.

import { ApiError, api, mountPath } from "../../lib/api.js";
import { confirmDialog, formDialog, showDialog } from "../../lib/dialog.js";
import { h, setText } from "../../lib/dom.js";
import { field, input } from "../../lib/form.js";
import { formatDuration, formatNumber, plural } from "../../lib/format.js";
import { mountHref } from "../../lib/page.js";
import { isOwner } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { toast } from "../../lib/toast.js";
import { button, card, copyField, emptyState, linkButton, showError } from "../../lib/ui.js";
import { banDialog } from "../parts/ban-dialog.js";

/** @typedef {import("./mount.js").MountView} MountView */

const REFRESH_MS = 5000;
/** A mount can have too many listeners to load, so the node searches them. */
const LISTENERS_LOADED = 500;
const SEARCH_DELAY_MS = 250;

/**
 * @param {string} mount
 * @param {Api.Listener} listener
 */
async function kick(mount, { id, ip }) {
  try {
    await api.delete(mountPath(mount, "listeners", id));
    toast(`Disconnected ${ip}. Many players reconnect; a ban prevents that.`);
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 404)) throw error;
    toast(`${ip} has already left.`, "info");
  }
}

/** @param {MountView} view */
async function connectedCard({ page, mount: { name } }) {
  const count = h("span");
  const search = h("input", { type: "search", placeholder: "Address or player", "aria-label": "Search listeners" });
  const nobody = emptyState({
    icon: "headphones",
    title: "Nobody is listening",
    text: "Share the mount's link, or put the player on your website.",
    action: linkButton("Share this mount", mountHref(name, "share")),
  });
  const refresh = async () => {
    const q = search.value.trim();
    const { items, total, slow } = await api.get(mountPath(name, "listeners"), {
      query: { q: q || null, limit: LISTENERS_LOADED },
      signal: page.signal,
    });
    if (q !== search.value.trim()) return;
    listeners.update(items);
    nobody.hidden = q !== "";
    const cut =
      total > items.length
        ? `. The list shows the ${formatNumber(items.length)} longest connections; search for others`
        : "";
    const slowness = slow > 0 ? `. A listener has been too slow for the stream ${plural(slow, "time")}` : "";
    setText(count, `${plural(total, "listener")}${q ? " found" : ""}${cut}${slowness}`);
  };
  /** @type {{element: HTMLElement, update: (rows: Api.Listener[]) => void}} */
  const listeners = table({
    label: "Listeners",
    key: listener => listener.id,
    columns: [
      { label: "Address", sort: listener => listener.ip, cell: listener => h("code", {}, listener.ip) },
      { label: "Player", wide: true, sort: listener => listener.user_agent, cell: listener => listener.user_agent },
      { label: "Server", cell: listener => listener.node },
      {
        label: "Lag",
        numeric: true,
        sort: listener => listener.lag_ms ?? -1,
        cell: ({ lag_ms }) => (typeof lag_ms === "number" ? `${(lag_ms / 1000).toFixed(1)} s` : ""),
      },
      {
        label: "Connected",
        numeric: true,
        sort: listener => listener.connected_s,
        cell: listener => formatDuration(1000 * listener.connected_s),
      },
      {
        label: "Actions",
        actions: true,
        cell: listener =>
          h(
            "div",
            { class: "row" },
            button("Kick", () => kick(name, listener).then(refresh), { small: true, ariaLabel: `Kick ${listener.ip}` }),
            isOwner() &&
              button("Ban", () => banDialog({ network: listener.ip, user_agent: listener.user_agent }).then(refresh), {
                small: true,
                kind: "danger",
                ariaLabel: `Ban ${listener.ip}`,
              }),
          ),
      },
    ],
    empty: nobody,
  });
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let typing;
  search.addEventListener("input", () => {
    clearTimeout(typing);
    typing = setTimeout(() => refresh().catch(showError), SEARCH_DELAY_MS);
  });
  page.every(REFRESH_MS, refresh);
  await refresh();
  return card({ title: "Connected now", description: count, actions: search }, listeners.element);
}

/** @param {string} mount */
async function addAccount(mount) {
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = ({ name, password }) =>
    api.post(mountPath(mount, "accounts"), { name: name.trim(), password: password || undefined });
  const account = await formDialog(
    { title: "Add a listener account", submit: "Add account", onSubmit },
    h("p", {}, "Adding an account turns on the login for this mount. Listeners without an account are then rejected."),
    field("Name", input("name", { required: true })),
    field("Password (optional)", input("password", { type: "password", autocomplete: "new-password" }), {
      hint: "Leave it empty to generate one.",
    }),
  );
  if (account?.password)
    await showDialog(
      `Password for ${account.name}`,
      h("p", {}, "It is shown only once."),
      copyField("Password", account.password),
    );
  else if (account) toast(`Added ${account.name}.`);
}

/** @param {MountView} view */
async function accountsCard(view) {
  const {
    page,
    mount: { name: mount },
  } = view;
  const refresh = async () => {
    const rows = await api.all(mountPath(mount, "accounts"), { signal: page.signal });
    accounts.update(rows);
    accounts.element.hidden = rows.length === 0;
  };
  /** @param {string} name */
  const remove = name =>
    confirmDialog({
      title: `Delete ${name}?`,
      text: "The account's password stops working.",
      confirm: "Delete account",
      action: () => api.delete(mountPath(mount, "accounts", name)),
    });
  /** @type {{element: HTMLElement, update: (rows: Api.ListenerInfo[]) => void}} */
  const accounts = table({
    label: "Listener accounts",
    pageSize: 10,
    key: account => account.name,
    search: account => account.name,
    columns: [
      { label: "Name", cell: account => account.name },
      {
        label: "Actions",
        actions: true,
        cell: ({ name }) =>
          button("Delete", () => remove(name).then(refresh), {
            small: true,
            kind: "danger",
            ariaLabel: `Delete ${name}`,
          }),
      },
    ],
  });
  const description = h("span");
  view.watch(({ settings }) =>
    setText(
      description,
      settings.require_account
        ? "Listeners must log in with one of these accounts. You can turn that off in the settings."
        : "Listeners need no login. Add an account to restrict this mount to your members.",
    ),
  );
  await refresh();
  const actions = button("Add account", () => addAccount(mount).then(refresh), { icon: "plus" });
  return card({ title: "Listener accounts", description, actions }, accounts.element);
}

/** @param {MountView} view */
export function listenersTab(view) {
  return Promise.all([connectedCard(view), accountsCard(view)]);
}
