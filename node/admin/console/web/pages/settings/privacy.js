// Erases the listener sessions.

import { api } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { manualLink } from "../../lib/manual.js";
import { isOwner } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { button } from "../../lib/ui.js";

/** The server waits for all other servers. */
const ERASE_TIMEOUT_MS = 55_000;
const LOSSES = [
  "today's listener figures so far",
  "all figures by hour or minute",
  "the audience of every play and spot, which royalty reports need",
  "the listeners that only an unreachable server has recorded",
];

async function eraseSessions() {
  const onSubmit = () => api.delete("listener-sessions", { timeoutMs: ERASE_TIMEOUT_MS });
  /** @type {Api.EraseSessionsReply | undefined} */
  const reply = await formDialog(
    { title: "Erase all listener sessions?", submit: "Erase sessions", danger: true, onSubmit },
    h("p", {}, "This cannot be undone. You lose:"),
    h(
      "ul",
      {},
      LOSSES.map(loss => h("li", {}, loss)),
    ),
    h("p", {}, "Earlier days keep their totals. Backups and the archive keep the sessions that they have."),
  );
  if (!reply) return;
  const pending = reply.pending_nodes.join(", ");
  toast(`Erased the listener sessions${pending && `, but not yet on ${pending}. That follows by itself`}.`);
}

export function privacyActions() {
  return h(
    "div",
    { class: "row" },
    isOwner() && button("Erase listener sessions", eraseSessions, { kind: "danger" }),
    manualLink("privacy.md", "What is stored about people"),
  );
}
