// Shows the progress and the results of the uploads.

import { fill, h, patch, setText } from "../../lib/dom.js";
import { table } from "../../lib/table.js";
import { button, fold, notice } from "../../lib/ui.js";
import { uploads } from "./uploads.js";

/** The outcomes whose files are named, the most important first. @type {[import("./upload-rules.js").Outcome, string][]} */
const NAMED = [
  ["replaced", "Replaced the track's audio. The old audio is in the bin."],
  ["unsupported", "Skipped: this format is not supported. Convert it to FLAC or MP3."],
  ["hidden", "Skipped: it is hidden. To add it, choose the file by itself."],
  ["duplicate", "Skipped: the track at this path already has this audio."],
  ["cancelled", "Cancelled. Add it again to resume."],
  ["other", "Skipped: not an audio file."],
];

/** @param {import("./uploads.js").Upload} upload */
const activeRow = ({ file, path, state, sentBytes }) =>
  h(
    "div",
    { class: "music-upload" },
    path,
    h("progress", { max: file.size, value: sentBytes, "aria-label": path }),
    h("span", { class: "muted small" }, state),
  );

/** The list of the files that did not simply become new tracks. */
function namedFiles() {
  const list = table({
    label: "Replaced and skipped files",
    pageSize: 10,
    key: (/** @type {{path: string, text: string, index: number}} */ row) => `${row.text} ${row.index}`,
    search: row => `${row.path} ${row.text}`,
    columns: [
      { label: "File", wide: true, cell: row => row.path },
      { label: "Result", cell: row => row.text },
    ],
  });
  const element = fold({ title: "Replaced and skipped files" }, list.element);
  let wasNotable = false;
  /** @param {import("./uploads.js").Batch} batch */
  const update = batch => {
    const rows = NAMED.flatMap(([outcome, text]) => batch.paths(outcome).map((path, index) => ({ path, text, index })));
    const isNotable = [batch.paths("replaced"), batch.paths("unsupported"), batch.paths("hidden")].some(
      paths => paths.length > 0,
    );
    if (isNotable !== wasNotable) element.open = wasNotable = isNotable;
    element.hidden = rows.length === 0;
    list.update(rows);
  };
  return { element, update };
}

/**
 * @param {AbortSignal} signal
 * @param {() => unknown} onIdle Called when all uploads have ended.
 */
export function uploadProgress(signal, onIdle) {
  const summary = h("p", { role: "status" });
  const cancel = button("Cancel", () => uploads.cancel(), { small: true });
  const dismiss = button("Clear results", () => uploads.dismiss(), { small: true, kind: "quiet" });
  const active = h("div", { class: "stack" });
  const problems = h("div", {
    class: "notices music-problems",
    tabindex: 0,
    role: "group",
    "aria-label": "Upload problems",
  });
  const named = namedFiles();
  const element = h(
    "div",
    { class: "stack" },
    h("div", { class: "row" }, summary, cancel, dismiss),
    active,
    problems,
    named.element,
  );
  /** @type {import("./uploads.js").Batch | null} */
  let shown = null;
  uploads.addEventListener("idle", onIdle, { signal });
  uploads.watch(signal, () => {
    const { batch } = uploads;
    element.hidden = !batch;
    if (!batch) return;
    if (batch !== shown) fill(problems);
    // The summary changes only when a file has ended.
    if (batch !== shown || batch.summary !== summary.textContent) named.update(batch);
    shown = batch;
    setText(summary, batch.summary);
    cancel.hidden = batch.left === 0;
    dismiss.hidden = batch.left > 0;
    patch(active, [...batch.active].map(activeRow));
    for (const { tone, path, text } of batch.problems.slice(problems.childElementCount))
      problems.append(notice(tone, h("strong", {}, path), h("p", {}, text)));
  });
  return element;
}
