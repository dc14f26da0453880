// The place and label of each cluster setting. The server supplies its help text, type and limits.

import { keyText } from "../../lib/words.js";

/** @typedef {{title: string, labels: Record<string, string>}} Group `labels` is keyed by the setting's name. */
/** @typedef {{path: string, label: string, groups: Group[]}} Section */

/** @type {Section[]} */
export const SECTIONS = [
  {
    path: "station",
    label: "Station",
    groups: [
      {
        title: "Station",
        labels: {
          "station-name": "Station name",
          "station-logo": "Logo",
          "station-color": "Colour",
          "main-mount": "Main mount",
          timezone: "Time zone",
          directory: "Radio directory",
        },
      },
      { title: "After a restore", labels: { trial: "This is only a trial" } },
      { title: "Access", labels: { "public-metrics": "Public metrics", "insecure-logins": "Logins without HTTPS" } },
    ],
  },
  {
    path: "domain",
    label: "DNS and HTTPS",
    groups: [
      {
        title: "Domain",
        labels: {
          domain: "Domain",
          nameservers: "Name servers",
          "dns-ttl": "Cache time of addresses",
          "dns-ns-ttl": "Cache time of name servers",
          "dns-negative-ttl": "Cache time of unknown names",
        },
      },
      {
        title: "HTTPS",
        labels: {
          "acme-email": "Contact email",
          "acme-directory": "Certificate authority",
          "acme-eab": "External account binding",
          hsts: "Insist on HTTPS for",
        },
      },
    ],
  },
  {
    path: "history",
    label: "History",
    groups: [
      {
        title: "Statistics",
        labels: {
          history: "Listener statistics",
          "history-retention": "Keep sessions for",
          "history-totals-retention": "Keep daily totals for",
          "country-database": "Country database",
        },
      },
      { title: "Privacy", labels: { "log-source-addresses": "Log the addresses of sources" } },
      {
        title: "Archive",
        labels: {
          archive: "Archive bucket",
          "archive-endpoint": "Archive server",
          "archive-region": "Archive region",
          "archive-credentials": "Archive key",
          "library-cache": "Music cache",
        },
      },
      {
        title: "Nightly backup",
        labels: {
          backup: "Backup place",
          "backup-endpoint": "Backup server",
          "backup-region": "Backup region",
          "backup-credentials": "Backup key",
          "backup-keep": "Runs to keep",
        },
      },
      { title: "Bin", labels: { "bin-retention": "Keep deleted items for" } },
    ],
  },
  {
    path: "cluster",
    label: "Advanced",
    groups: [
      {
        title: "Listeners",
        labels: { hold: "Hold time", "lb-policy": "Load balancing", "extra-http-ports": "Extra HTTP ports" },
      },
      { title: "Video encoders", labels: { "rtmp-port": "RTMP port" } },
      {
        title: "When a server fails",
        labels: { autopilot: "Replace dead servers", "sources-need-majority": "Reject sources on a cut-off server" },
      },
    ],
  },
];

const LABELS = new Map(SECTIONS.flatMap(({ groups }) => groups).flatMap(({ labels }) => Object.entries(labels)));

/** @param {string} name */
export const settingLabel = name => LABELS.get(name) ?? keyText(name);

/**
 * The groups of a section. The last section also shows the settings that have no place yet, such as those of a newer node.
 * @param {Section} section
 * @param {string[]} names The names of all settings.
 * @returns {Group[]}
 */
export function groupsOf(section, names) {
  const others = section === SECTIONS.at(-1) ? names.filter(name => !LABELS.has(name)) : [];
  if (others.length === 0) return section.groups;
  return [
    ...section.groups,
    { title: "Other settings", labels: Object.fromEntries(others.map(name => [name, keyText(name)])) },
  ];
}
