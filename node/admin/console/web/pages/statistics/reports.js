// Monthly reports for collecting societies.

import { api, apiPath } from "../../lib/api.js";
import { fill, h, setText } from "../../lib/dom.js";
import { field, form, input, select } from "../../lib/form.js";
import { formatNumber, plural } from "../../lib/format.js";
import { mountPicker } from "../../lib/mount-picker.js";
import { seesAllMounts, session } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { card, notice } from "../../lib/ui.js";
import { incomplete } from "./filters.js";
import { months } from "./periods.js";

const KINDS = [
  ["plays", "All plays (CSV)", "Every play with its tags and its listeners, for a spreadsheet or any society."],
  ["soundexchange", "SoundExchange", "The report of use for the United States."],
  ["soundexchange_ath", "SoundExchange with tuning hours", "The report of use in ASCII, with play frequency."],
  ["ppl", "PPL", "The report for the United Kingdom."],
];
/** The report of a busy month takes a while to compute. */
const SUMMARY_TIMEOUT_MS = 120_000;

/** @param {Api.ReportSummary} summary */
function outcome({ file_name: fileName, plays, incomplete_plays: incompletePlays, incomplete: titles, coverage }) {
  const list = table({
    label: "Titles with missing fields",
    key: (/** @type {Api.IncompletePlay} */ title) => titles.indexOf(title),
    pageSize: 20,
    columns: [
      { label: "Title", wide: true, cell: title => title.text },
      { label: "Mount", cell: title => title.mount },
      { label: "Missing", cell: title => title.missing.join(", ") },
      { label: "Plays", numeric: true, cell: title => formatNumber(title.plays) },
    ],
  });
  list.update(titles);
  const description = `Required fields are missing from ${plural(incompletePlays, "play")}. Complete them in the file, and remove jingles and talk.`;
  return [
    h(
      "div",
      { role: "status" },
      notice(plays > 0 ? "ok" : "warn", `Downloaded ${fileName}, with ${plural(plays, "play")}.`),
    ),
    incomplete(coverage),
    incompletePlays > 0 && card({ title: "Missing fields", description }, list.element),
  ];
}

/** @param {import("./filters.js").Context} context */
export async function reportsView({ mounts, query, remember, signal }) {
  const kind = select("kind", KINDS);
  const about = h("span");
  const soundExchange = h(
    "div",
    { class: "fields" },
    field("Name of the service", input("service", { value: session().station_name }), {
      hint: "As it is registered with SoundExchange.",
    }),
    field("Transmission category", input("category", { value: "A", maxlength: 1 }), {
      hint: "One letter, from your licence.",
    }),
    field("Country of listeners", input("country", { maxlength: 2, placeholder: "All countries" }), {
      hint: "A code such as US. It needs a country database.",
    }),
  );
  const showKind = () => {
    setText(about, KINDS[kind.selectedIndex][2]);
    soundExchange.hidden = !kind.value.startsWith("soundexchange");
  };
  kind.addEventListener("change", showKind);
  showKind();
  const result = h("div", { class: "stack" });

  /** @param {import("../../lib/form.js").Values} values */
  async function onSubmit({ month, mount, service, category, country }) {
    fill(result);
    const options = {
      signal,
      query: { month, mount: mount || null, ...(!soundExchange.hidden && { service, category, country }) },
    };
    const report = kind.value;
    await api.download(apiPath("reports", report), options);
    fill(
      result,
      outcome(await api.get(apiPath("reports", report, "summary"), { ...options, timeoutMs: SUMMARY_TIMEOUT_MS })),
    );
  }
  return [
    card(
      { title: "Royalty reports", description: "Each report covers one month of the play log." },
      form(
        { submit: "Download report", onSubmit, guard: false },
        h(
          "div",
          { class: "fields" },
          field("Report", kind, { hint: about }),
          field("Month", select("month", months(Date.now()), query.get("month"))),
          mountPicker(
            mounts,
            query.get("mount") ?? "",
            mount => remember({ mount }),
            seesAllMounts() ? "All mounts" : undefined,
          ),
        ),
        soundExchange,
      ),
    ),
    result,
  ];
}
