// The servers, their checks, and backups. Only owners can change anything here.

import { errorText } from "../lib/api.js";
import { isOwner } from "../lib/session.js";
import { awaitStatus, clusterStatus, statusFailure } from "../lib/status.js";
import { pageHeader, tabs } from "../lib/ui.js";
import { backupsTab } from "./servers/backups.js";
import { checksTab } from "./servers/checks.js";
import { listTab } from "./servers/list.js";

const TABS = [
  { path: "", label: "Servers", content: listTab, isAllowed: () => true },
  { path: "checks", label: "Checks", content: checksTab, isAllowed: isOwner },
  { path: "backups", label: "Backups", content: backupsTab, isAllowed: () => true },
];

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const allowed = TABS.filter(tab => tab.isAllowed());
  const shown = allowed.find(tab => tab.path === page.params[0]) ?? TABS[0];
  await awaitStatus(page.signal);
  if (!clusterStatus()) throw new Error(errorText(statusFailure()));
  const links = allowed.map(tab => ({
    label: tab.label,
    href: tab.path ? `#/servers/${tab.path}` : "#/servers",
    current: tab === shown,
  }));
  page.root.append(
    pageHeader("Servers", { description: "The machines that run the station." }),
    tabs("Servers", links),
    ...(await shown.content(page)),
  );
}
