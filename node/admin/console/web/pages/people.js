// Users, API tokens and the audit log. Only owners see this page.

import { pageHeader, tabs } from "../lib/ui.js";
import { auditTab } from "./people/audit.js";
import { tokensTab } from "./people/tokens.js";
import { usersTab } from "./people/users.js";

const TABS = [
  { path: "", label: "Users", content: usersTab },
  { path: "tokens", label: "API tokens", content: tokensTab },
  { path: "audit", label: "Audit log", content: auditTab },
];

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  const shown = TABS.find(tab => tab.path === page.params[0]) ?? TABS[0];
  const links = TABS.map(tab => ({
    label: tab.label,
    href: tab.path ? `#/people/${tab.path}` : "#/people",
    current: tab === shown,
  }));
  page.root.append(
    pageHeader("People", { description: "The people and programs that manage the station, and their changes." }),
    tabs("People", links),
    ...(await shown.content(page)),
  );
}
