// The domain, the records that delegate it, and HTTPS. Only owners see this page.

import { errorView } from "../lib/advice.js";
import { api, isAbort } from "../lib/api.js";
import { formDialog } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import { field, input } from "../lib/form.js";
import { formatTime } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, button, card, copyField, emptyState, notice, pageHeader } from "../lib/ui.js";
import { httpsCard } from "./domain/https.js";
import { CHECK_TIMEOUT_MS, findingNotice } from "./servers/checks.js";
import { saveSettings } from "./settings/values.js";

const REFRESH_MS = 2000;
/** Each check queries name servers outside the cluster. */
const CHECK_INTERVAL_MS = 10_000;
const RECORD_TTL_S = 3600;

/** @param {string} current */
function chooseDomain(current) {
  const hint =
    "A subdomain of a domain that you own. The servers become its name servers, so it must not be in use for anything else.";
  return formDialog(
    {
      title: "Choose the station's domain",
      submit: "Save",
      onSubmit: ({ domain }) => saveSettings({ domain: domain.trim() }, { domain: current }),
    },
    field(
      "Domain",
      input("domain", { value: current, required: true, placeholder: "radio.example.org", spellcheck: "false" }),
      { hint },
    ),
    current && notice("warn", `Listening addresses with ${current} will stop working.`),
  );
}

function recordTable() {
  /** @param {string} text */
  const code = text => h("span", { class: "mono domain-text" }, text);
  /** @type {import("../lib/table.js").Column<Api.DomainRecord>[]} */
  const columns = [
    { label: "Name", cell: record => code(record.name) },
    { label: "Type", cell: record => record.type },
    { label: "Value", cell: record => code(record.value) },
    {
      label: "In DNS",
      cell: ({ found }) =>
        found === null ? badge("Unknown") : found ? badge("Found", "ok") : badge("Missing", "warn"),
    },
  ];
  const empty = notice("warn", "No server has a name that is valid in DNS. Set the name servers on the Settings page.");
  return table({ label: "DNS records", columns, empty, key: record => `${record.name} ${record.value}` });
}

/** @param {Api.DomainRecord[]} records */
function zoneText(records) {
  return records
    .map(({ name, type, value }) => `${name}. ${RECORD_TTL_S} IN ${type} ${value}${type === "NS" ? "." : ""}`)
    .join("\n");
}

/** @param {AbortSignal} signal */
function recordsCard(signal) {
  const [records, zone, findings, checked] = [
    recordTable(),
    h("div"),
    h("div", { class: "notices" }),
    h("p", { class: "muted small" }),
  ];
  /** The list of records on screen. A check of an earlier list is ignored. */
  let shown = "";
  async function check() {
    if (!shown) return;
    try {
      const result = await api.get("domain/check", { signal, timeoutMs: CHECK_TIMEOUT_MS });
      if (zoneText(result.records) !== shown) return;
      records.update(result.records);
      // The table already lists the records that a finding asks to add.
      patch(
        findings,
        result.findings.map(finding =>
          findingNotice(finding.cure.startsWith("Add these records") ? { ...finding, cure: "" } : finding),
        ),
      );
      patch(
        checked,
        `Checked at ${formatTime(Date.now())}. The check repeats by itself. New records can take an hour to appear.`,
      );
    } catch (error) {
      if (!isAbort(error)) patch(findings, notice("bad", errorView(error)));
    }
  }
  const again = button("Check now", check, { icon: "refresh" });
  const description =
    "Create these records at the provider that manages the DNS of the domain above yours. Port 53 of each server must be open.";
  const element = card(
    { title: "DNS records", description, actions: again },
    records.element,
    h("details", {}, h("summary", {}, "As lines for a zone file"), zone),
    findings,
    checked,
  );
  /** @param {Api.Domain} domain */
  const update = domain => {
    element.hidden = !domain.domain;
    if (zoneText(domain.records) === shown) return;
    shown = zoneText(domain.records);
    records.update(domain.records);
    patch(zone, copyField("Zone file", shown, { multiline: true }));
    patch(findings);
    patch(checked, "Checking.");
    check();
  };
  return { element, update, check };
}

/** @param {import("../lib/page.js").Page} page */
export default async function render({ root, signal, every }) {
  const [name, records, https] = [h("div"), recordsCard(signal), httpsCard(signal, refresh)];
  async function refresh() {
    const [domain, certificate] = await Promise.all([
      api.get("domain", { signal }),
      api.get("certificate", { signal }),
    ]);
    const choose = () => chooseDomain(domain.domain).then(refresh);
    patch(
      name,
      domain.domain
        ? h(
            "div",
            { class: "row" },
            h("strong", { class: "domain-text" }, domain.domain),
            button("Change", choose, { small: true, icon: "edit", ariaLabel: "Change the domain" }),
          )
        : emptyState({
            icon: "link",
            title: "No domain yet",
            action: button("Choose a domain", choose, { kind: "primary" }),
            text: "With a domain, listeners use one address that keeps working when a server fails.",
          }),
    );
    records.update(domain);
    https.update(domain, certificate);
  }
  await refresh();
  every(REFRESH_MS, refresh);
  every(CHECK_INTERVAL_MS, records.check);
  root.append(
    pageHeader("Domain and HTTPS", { description: "The station's address, and the certificate that secures it." }),
    card("Domain", name),
    records.element,
    https.element,
  );
}
