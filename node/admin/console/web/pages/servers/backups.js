// The place for backups, the last one, a backup on request, and the earlier runs.

import { api, apiPath, errorText } from "../../lib/api.js";
import { confirmDialog, formDialog } from "../../lib/dialog.js";
import { h, patch } from "../../lib/dom.js";
import { field, input, select, showFields } from "../../lib/form.js";
import { formatDateTime, formatTime } from "../../lib/format.js";
import { isOwner } from "../../lib/session.js";
import { clusterStatus } from "../../lib/status.js";
import { button, card, emptyState, facts, notice } from "../../lib/ui.js";
import { loadSettings, saveSettings } from "../settings/values.js";
import { runPage, runsCard } from "./backup-runs.js";
import { backupText, progressOf } from "./wording.js";

const REFRESH_MS = 2000;
/** @type {string} */
const PLACE_SETTING = "backup";
const S3 = "s3://";
const NIGHTLY_HOUR_UTC = 2;

/** @param {Record<string, string>} settings */
function placeFields(settings) {
  const isFolder = settings.backup.startsWith("/");
  const hasKey = Boolean(settings["backup-credentials"] || settings["archive-credentials"]);
  const kind = select(
    "kind",
    [
      ["bucket", "An S3 bucket"],
      ["folder", "A folder on the servers"],
    ],
    isFolder ? "folder" : "bucket",
  );
  /** @type {(name: string, value: string, attributes?: import("../../lib/dom.js").Attributes) => HTMLElement} */
  const text = (name, value, attributes) => input(name, { value, spellcheck: "false", ...attributes });
  const bucket = h(
    "fieldset",
    { class: "form" },
    field(
      "Bucket and prefix",
      text("bucket", isFolder ? "" : settings.backup.slice(S3.length), {
        required: true,
        placeholder: "backups/radio",
      }),
    ),
    field(
      "Server",
      text("endpoint", settings["backup-endpoint"], { type: "url", placeholder: "https://s3.example.net" }),
      { hint: "If it is empty, the archive's server is used, or else Amazon S3." },
    ),
    field("Region", text("region", settings["backup-region"]), { hint: "Only if your provider names one." }),
    field("Access key id", text("keyId", "", { required: !hasKey }), {
      hint: hasKey && "Leave both empty to keep the stored key.",
    }),
    field("Secret key", input("secret", { type: "password", autocomplete: "new-password", required: !hasKey })),
  );
  const folder = h(
    "fieldset",
    { class: "form" },
    field(
      "Folder",
      text("folder", isFolder ? settings.backup : "", { required: true, placeholder: "/mnt/backup/radio" }),
      {
        hint: "A network share that every server mounts, and to which the service may write. A server's own disk fails with that server.",
      },
    ),
  );
  const update = () => {
    showFields(bucket, kind.value === "bucket");
    showFields(folder, kind.value === "folder");
  };
  kind.addEventListener("change", update);
  update();
  return [field("Back up to", kind), bucket, folder];
}

/**
 * @param {import("../../lib/form.js").Values} values
 * @returns {Record<string, string>}
 */
function wantedSettings({ kind, folder, bucket, endpoint, region, keyId, secret }) {
  if (kind === "folder") return { backup: folder.trim() };
  if (Boolean(keyId) !== Boolean(secret)) throw new Error("Enter both the access key id and the secret key.");
  return {
    ...(secret ? { "backup-credentials": `${keyId.trim()}:${secret.trim()}` } : {}),
    "backup-endpoint": endpoint.trim(),
    "backup-region": region.trim(),
    backup: S3 + bucket.trim().replace(S3, ""),
  };
}

/** @param {Record<string, string>} settings */
function choosePlace(settings) {
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async values => {
    await saveSettings(wantedSettings(values), settings);
    await api.post("backup");
  };
  return formDialog(
    { title: "Choose the place for backups", submit: "Save and back up", onSubmit },
    placeFields(settings),
  );
}

/**
 * @param {Api.OperationState | null} run
 * @param {Api.BackupInfo | null} last
 */
function runState(run, last) {
  if (!run) return null;
  if (run.state === "running") return notice("info", progressOf(run, "Backup"));
  const requested = `The backup that ${run.requested_by} started on ${formatDateTime(run.requested_ms)}`;
  if (!run.error) return notice("ok", `${requested} is complete.`);
  // A later nightly run may have succeeded.
  return (
    !(last && last.time_ms > run.requested_ms) &&
    notice("bad", h("strong", {}, `${requested} failed. `), errorText(run.error))
  );
}

function startAgain() {
  return confirmDialog({
    title: "Start a new backup?",
    text: "Do this only if the earlier backup is really gone. If the place is a network share, mount it instead.",
    confirm: "Start a new backup",
    action: () => api.post("backup/reset"),
  });
}

/** @param {import("../../lib/page.js").Page} page */
export async function backupsTab(page) {
  if (page.params[1] && isOwner()) return runPage(page, page.params[1]);
  const { signal, every } = page;
  const runs = runsCard(signal);
  let runsVersion = "";
  const [state, details, actions] = [
    h("div", { "aria-live": "polite" }),
    h("div", { class: "servers-text" }),
    h("div", { class: "row" }),
  ];
  /** @type {(label: string, action: () => Promise<unknown>, kind?: "primary") => false | HTMLElement} */
  const control = (label, action, kind) => isOwner() && button(label, () => action().then(refresh), { kind });
  const choose = async () => choosePlace(await loadSettings(signal));
  async function refresh() {
    const [{ value: place }, { run }] = await Promise.all([
      api.get(apiPath("settings", PLACE_SETTING), { signal }),
      api.get("backup", { signal }),
    ]);
    const last = clusterStatus()?.last_backup ?? null;
    patch(state, runState(run, last));
    const isEmptied = clusterStatus()?.problems.some(problem => problem.includes("had a backup, and is now empty"));
    patch(
      actions,
      place && [
        isEmptied && control("Start a new backup", startAgain),
        control("Change the place", choose),
        control("Back up now", () => api.post("backup"), "primary"),
      ],
    );
    runs.element.hidden = !(place && isOwner());
    const version = JSON.stringify([place, last?.time_ms, run?.requested_ms, run?.state]);
    // A slow store must not hold up the rest of the page.
    if (!runs.element.hidden && version !== runsVersion) void runs.load();
    runsVersion = version;
    patch(
      details,
      place
        ? facts([
            ["Place", place],
            ["Schedule", `Every day at ${formatTime(new Date().setUTCHours(NIGHTLY_HOUR_UTC, 0))}`],
            ["Last backup", backupText(last)],
          ])
        : emptyState({
            icon: "download",
            title: "No nightly backup",
            action: control("Choose a place", choose, "primary"),
            text: last
              ? `The last backup was made ${backupText(last)}.`
              : "If all servers fail, the station's settings, music and recordings are lost.",
          }),
    );
  }
  await refresh();
  every(REFRESH_MS, refresh);
  const description =
    "A backup holds the settings, the music, the recordings and the history. Each run copies only what is new.";
  return [card({ title: "Backups", description, actions }, state, details), runs.element];
}
