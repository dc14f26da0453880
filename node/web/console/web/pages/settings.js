// Cluster settings and webhooks. Only owners can change settings or see the webhooks.

import { isOwner } from "../lib/session.js";
import { pageHeader, tabs } from "../lib/ui.js";
import { settingsTab } from "./settings/cluster.js";
import { hooksTab } from "./settings/hooks.js";
import { SECTIONS } from "./settings/sections.js";

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const showsHooks = isOwner() && page.params[0] === "hooks";
  const section = SECTIONS.find(({ path }) => path === page.params[0]) ?? SECTIONS[0];
  const links = SECTIONS.map(it => ({ label: it.label, href: `#/settings/${it.path}`, current: it === section && !showsHooks }));
  if (isOwner()) links.push({ label: "Webhooks", href: "#/settings/hooks", current: showsHooks });
  const description = isOwner() ? "Changes apply to all nodes at once, without a restart." : "Only owners can change these settings.";
  page.root.append(
    pageHeader("Settings", { description }),
    tabs("Settings", links),
    ...await (showsHooks ? hooksTab(page) : settingsTab(page, section)));
}
