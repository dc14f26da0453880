// The dialog that adds a ban.

import { api } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { field, input, select } from "../../lib/form.js";
import { clusterStatus } from "../../lib/status.js";
import { toast } from "../../lib/toast.js";

const HOUR_MS = 3_600_000;
const HOURS = [
  ["1", "1 hour"],
  ["24", "1 day"],
  ["168", "1 week"],
  ["720", "30 days"],
  ["", "Until it is lifted"],
];

/**
 * Resolves to whether a ban was added.
 * @param {{network: string, user_agent: string}} [suggested] The listener to ban.
 */
export async function banDialog(suggested = { network: "", user_agent: "" }) {
  const kind = select("kind", [
    ["network", "Address or network"],
    ["user_agent", "Player (user agent)"],
  ]);
  const target = input("target", { required: true, value: suggested.network, spellcheck: "false" });
  kind.addEventListener("change", () => {
    const isTyped = target.value && ![suggested.network, suggested.user_agent].includes(target.value);
    if (!isTyped) target.value = kind.value === "network" ? suggested.network : suggested.user_agent;
  });
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async ({ hours, reason }) => {
    // The browser's clock may be wrong.
    const until_ms = hours ? (clusterStatus()?.now_ms ?? Date.now()) + Number(hours) * HOUR_MS : undefined;
    await api.post("bans", { [kind.value]: target.value.trim(), until_ms, reason });
    toast(`Banned ${target.value.trim()}.`);
  };
  return Boolean(
    await formDialog(
      { title: "Ban listeners", submit: "Ban", danger: true, onSubmit },
      h("p", { class: "muted" }, "A ban applies to all mounts, and disconnects the listeners that it matches."),
      field("Ban by", kind),
      field("Match", target, {
        hint: "An address such as 203.0.113.9, a network such as 2001:db8::/32, or a part of the user agent.",
      }),
      field("Duration", select("hours", HOURS, "24")),
      field("Reason (optional)", input("reason")),
    ),
  );
}
