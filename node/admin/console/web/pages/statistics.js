// Listener statistics, the play log, the report of spots and royalty reports.

import { api } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { timeZone } from "../lib/format.js";
import { pageHeader, tabs } from "../lib/ui.js";
import { listenersView } from "./statistics/listeners.js";
import { playsView } from "./statistics/plays.js";
import { reportsView } from "./statistics/reports.js";
import { spotsView } from "./statistics/spots.js";

const VIEWS = [
  { path: "", label: "Listeners", create: listenersView },
  { path: "plays", label: "Play log", create: playsView },
  { path: "spots", label: "Spots", create: spotsView },
  { path: "reports", label: "Reports", create: reportsView },
];

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const mounts = await api.all("mounts", { signal: page.signal });
  const current = VIEWS.find(view => view.path === page.params[0]) ?? VIEWS[0];
  const { query } = page;
  const navigation = tabs(
    "Statistics",
    VIEWS.map(view => ({ label: view.label, href: "#", current: view === current })),
  );
  /** Keeps the mount and the period in the address, and carries them over to the other tabs. @param {Record<string, string>} changes */
  const remember = changes => {
    for (const [name, value] of Object.entries(changes)) page.setQuery({ [name]: value || null });
    navigation.querySelectorAll("a").forEach((link, index) => {
      link.href = `#/statistics${VIEWS[index].path && "/"}${VIEWS[index].path}${query.size ? "?" : ""}${query}`;
    });
  };
  remember({});
  page.root.append(
    pageHeader("Statistics", { description: `Times are in ${timeZone()}.` }),
    navigation,
    h("div", { class: "stack" }, await current.create({ mounts, query, remember, signal: page.signal })),
  );
}
