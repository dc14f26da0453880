// The findings of the nodes' self-checks.

import { errorView, messageView } from "../../lib/advice.js";
import { api, isAbort } from "../../lib/api.js";
import { fill, h } from "../../lib/dom.js";
import { formatTime, plural } from "../../lib/format.js";
import { button, card, notice } from "../../lib/ui.js";
import { capitalized } from "../../lib/words.js";

/** The lookup of the domain may take 20 s. */
export const CHECK_TIMEOUT_MS = 30_000;

/** @param {Api.Finding} finding */
export function findingNotice({ topic, severity, text, cure, fix }) {
  const tone = severity === "ok" ? "ok" : severity === "note" ? "info" : "warn";
  return notice(
    tone,
    h("p", {}, h("strong", {}, `${topic === "cluster" ? "Servers" : capitalized(topic)}: `), text),
    cure && fix.advice
      ? h("p", { class: "small" }, messageView(fix))
      : cure.split("\n").map(line => line && h("p", { class: "small" }, line)),
  );
}

/** @param {Api.Finding[]} findings */
function results(findings) {
  const [problems, notes, passed] = ["problem", "note", "ok"].map(severity =>
    findings.filter(finding => finding.severity === severity),
  );
  return [
    h(
      "p",
      { role: "status" },
      `At ${formatTime(Date.now())}: ${plural(problems.length, "problem")} and ${plural(notes.length, "note")}.`,
    ),
    h("div", { class: "notices" }, [...problems, ...notes].map(findingNotice)),
    h(
      "details",
      {},
      h("summary", {}, `${plural(passed.length, "check")} passed`),
      h("div", { class: "notices" }, passed.map(findingNotice)),
    ),
  ];
}

/** @param {import("../../lib/page.js").Page} page */
export function checksTab({ signal }) {
  const content = h("div", { class: "stack" });
  const run = button(
    "Check again",
    async () => {
      fill(content, h("p", { class: "muted" }, "Checking. This takes up to 20 seconds."));
      try {
        fill(content, results((await api.get("doctor", { signal, timeoutMs: CHECK_TIMEOUT_MS })).findings));
      } catch (error) {
        if (!isAbort(error)) fill(content, notice("bad", errorView(error)));
      }
    },
    { icon: "refresh" },
  );
  run.click();
  const description = "Each server checks its clock, its disk, its limits and the other servers' ports.";
  return [card({ title: "Checks", description, actions: run }, content)];
}
