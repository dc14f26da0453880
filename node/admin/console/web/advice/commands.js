// The place in the console that does the job of each radioctl command.

const [MOUNTS, MUSIC, FILES, SERVERS, PEOPLE, SETTINGS] = [
  "Mounts",
  "Music",
  "Files",
  "Servers",
  "People",
  "Settings",
].map(name => `the ${name} page`);
const DOMAIN = "the Domain page";

/** @typedef {string | ((words: string[]) => string) | null} Place A function gets the command's arguments. Null: only radioctl can do it. */

/** @type {(name: string) => (words: string[]) => string} */
const mountTab = name => words => {
  // The path after an option is another mount.
  const path = words
    .slice(0, 2)
    .find((word, index) => /^'?\/(?!PATH$)/.test(word) && !words[index - 1]?.startsWith("-"));
  return `the ${name} tab of ${path?.replace(/^'|'$/g, "") ?? "the mount"}`;
};

/** @param {string[]} words */
function mountSetting(words) {
  const has = (/** @type {string} */ name) => words.includes(`--${name}`) || words.includes(name);
  return mountTab(has("fallback") ? "Fallback" : has("playlist") ? "Playlists" : "Settings")(words);
}

/** @param {string} setting */
export function settingPlace(setting) {
  if (["domain", "acme-email"].includes(setting)) return DOMAIN;
  return setting === "backup" ? `the Backups tab of ${SERVERS}` : SETTINGS;
}

/** A command and its subcommand take precedence over the command alone. @type {Map<string, Place>} */
export const PLACES = new Map(
  /** @type {[string, Place][]} */ ([
    ["status", "the Overview page"],
    ["doctor", words => (words.includes("--resolver") ? "" : `the Checks tab of ${SERVERS}`)],
    ["hook", `the Webhooks tab of ${SETTINGS}`],
    ["alert", `the Alerts tab of ${SETTINGS}`],
    ...["create-mount", "create-transcoding-mount", "list-mounts"].map(name => [name, MOUNTS]),
    ["show-mount", mountTab("Now playing")],
    ...["edit-mount", "edit-transcoding-mount", "delete-mount"].map(name => [name, mountSetting]),
    ["reset-password", mountTab("Encoder")],
    ["library", MUSIC],
    ["library missing", `the Missing audio tab of ${MUSIC}`],
    ...["library unfinished", "library discard"].map(name => [name, `the Unfinished uploads tab of ${MUSIC}`]),
    ["bin", "the Bin page"],
    ["playlist", `the Playlists tab of ${MUSIC}`],
    ["queue", mountTab("Playlists")],
    ["dj", mountTab("DJs")],
    ["show", "the Schedule page"],
    ["episode", "the Episodes page"],
    ["source takeover", mountTab("DJs")],
    ["source kick", mountTab("Now playing")],
    ["listener", mountTab("Listeners")],
    ["link", mountTab("Share")],
    ["ban", "the Bans page"],
    ...["put-file", "list-files", "delete-file"].map(name => [name, FILES]),
    ...["stats", "history", "report"].map(name => [name, "the Statistics page"]),
    ["recording", words => (words.includes("--raw") ? "" : "the Recordings page")],
    ...["drain", "undrain", "node", "token create", "version"].map(name => [name, SERVERS]),
    ["backup", `the Backups tab of ${SERVERS}`],
    ["cert", DOMAIN],
    ["cluster", SETTINGS],
    ...["user", "auth"].map(name => [name, PEOPLE]),
    ["api-token", `the API tokens tab of ${PEOPLE}`],
    ["audit", `the Audit log tab of ${PEOPLE}`],
    ...[
      "check",
      "apply",
      "import",
      "events",
      "send",
      "listener import",
      "link-secret",
      "dns",
      "recording reassign",
      "route",
      "restore",
      "delete-expired",
      "raft",
      "token",
      "cluster secure",
      "console",
    ].map(name => [name, null]),
  ]),
);

/** Advice that is more than a command, with its wording for the console. @type {[RegExp, string][]} */
export const PHRASES = [
  [/check with radioctl whether/, "check whether"],
  [/put KEY_ID:SECRET into a file and run: (radioctl cluster set \S+) - < FILE/, "run $1"],
  [
    /run radioctl node leave on (.+?)\. To give it up, use radioctl node remove --discard-data/,
    "start $1 and remove it then. To give it up, select “Give up data that has no other copy”",
  ],
  [/switch it on with: /, "run "],
  [/^Run radioctl auth enable\. (.*): see radioctl user add/, "Choose “Require a login” on the People page. $1"],
  [/radioctl playlist list, or run: /, ""],
  [/radioctl listener add turns this on/, "Adding an account turns this on"],
  [/radioctl status shows the copies/, "The Servers page shows the copies"],
  [/; run radioctl doctor$/, "; create the records that the Domain page lists"],
];
