// Cluster settings, alerts and webhooks. Only owners can change settings or see the others.

import { isOwner } from "../lib/session.js";
import { pageHeader, tabs } from "../lib/ui.js";
import { alertsTab } from "./settings/alerts.js";
import { settingsTab } from "./settings/cluster.js";
import { hooksTab } from "./settings/hooks.js";
import { SECTIONS } from "./settings/sections.js";

const OWNER_TABS = [
  { path: "alerts", label: "Alerts", render: alertsTab },
  { path: "hooks", label: "Webhooks", render: hooksTab },
];

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const ownerTabs = isOwner() ? OWNER_TABS : [];
  const ownerTab = ownerTabs.find(({ path }) => path === page.params[0]);
  const section = SECTIONS.find(({ path }) => path === page.params[0]) ?? SECTIONS[0];
  const links = [...SECTIONS, ...ownerTabs].map(it => ({
    label: it.label,
    href: `#/settings/${it.path}`,
    current: it === (ownerTab ?? section),
  }));
  const description = isOwner()
    ? "Changes apply to all servers at once, without a restart."
    : "Only owners can change these settings.";
  page.root.append(
    pageHeader("Settings", { description }),
    tabs("Settings", links),
    ...(await (ownerTab?.render(page) ?? settingsTab(page, section))),
  );
}
