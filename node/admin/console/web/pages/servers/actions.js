// The dialogs that add, drain and remove a server.

import { ApiError, api, apiPath } from "../../lib/api.js";
import { formDialog, showDialog } from "../../lib/dialog.js";
import { h, patch } from "../../lib/dom.js";
import { checkbox } from "../../lib/form.js";
import { formatTime } from "../../lib/format.js";
import { manualLink } from "../../lib/manual.js";
import { clusterStatus, onStatus } from "../../lib/status.js";
import { toast } from "../../lib/toast.js";
import { copyField, notice } from "../../lib/ui.js";
import { isUnreachable } from "./wording.js";

const CONFLICT = 409;
/** The node first asks all other nodes which data they have. */
const REMOVAL_TIMEOUT_MS = 60_000;

export async function addServer() {
  const known = new Set(clusterStatus()?.nodes.map(node => node.id));
  const { command, expires_ms } = await api.post("join-commands");
  const [result, closed] = [h("div", { "aria-live": "polite" }), new AbortController()];
  const draw = () => {
    const added = clusterStatus()?.nodes.find(node => !known.has(node.id));
    const isUp = added && !isUnreachable(added) && added.role !== "joining";
    patch(
      result,
      isUp
        ? notice("ok", `${added.name} has joined.`)
        : notice("neutral", added ? "The new server is joining." : "Waiting for the new server."),
    );
  };
  draw();
  onStatus(closed.signal, draw);
  await showDialog(
    "Add a server",
    h(
      "ol",
      { class: "servers-steps" },
      h(
        "li",
        {},
        "Install the package autoradio-server on the new machine. It and the other servers must reach each other on port 2380.",
      ),
      h("li", {}, "Paste this into a root shell there.", copyField("Join command", command, { multiline: true })),
    ),
    expires_ms !== null &&
      h(
        "p",
        { class: "muted small" },
        `The command adds one server, until ${formatTime(expires_ms)}. Keep it secret, because it gives full control of the station.`,
      ),
    result,
  );
  closed.abort();
}

/** @param {Api.Node} node */
export async function drain({ id, name }) {
  const onSubmit = () => api.patch(apiPath("nodes", id), { drained: true });
  await formDialog(
    { title: `Take ${name} out of service?`, submit: "Take out of service", onSubmit },
    h(
      "p",
      {},
      "Do this before you restart or repair the server. New listeners and encoders will go to the other servers, as long as one of them is healthy. Existing connections stay.",
    ),
  );
}

/** @param {Api.Node} node */
export async function putInService({ id, name }) {
  await api.patch(apiPath("nodes", id), { drained: false });
  toast(`${name} is back in service.`);
}

/**
 * A removal is a change, so without a majority only a recovery on a server gets rid of the dead ones.
 * @param {Api.Node} node
 * @param {Api.ClusterStatus} status
 */
function explainRecovery({ name }, { answered_by }) {
  return showDialog(
    `Go on without ${name}`,
    h("p", {}, `Too few servers are running to remove one. If ${name} can come back, start it, and nothing is lost.`),
    h("p", {}, "If it is gone for good:"),
    h(
      "ol",
      { class: "servers-steps" },
      h(
        "li",
        {},
        `Run this in a root shell on ${answered_by}. It changes nothing, and shows what would be lost.`,
        copyField("Recovery command", "radioctl raft recover"),
      ),
      h("li", {}, "Run the command that it prints. Listeners and encoders must then reconnect."),
      h("li", {}, "Choose Add a server on this page, for each new machine."),
    ),
    h("p", {}, manualLink("operating/backup.md#recover-from-a-lost-majority", "Read the manual")),
  );
}

/** @param {Api.Node} node */
export async function removeServer(node) {
  const { id, name } = node;
  const status = clusterStatus();
  if (status && !status.quorum && isUnreachable(node)) return explainRecovery(node, status);
  // The choice appears only after the node has named the data that would be lost.
  const discard = h("div", { hidden: true }, checkbox("discard", "Give up data that has no other copy"));
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = values =>
    api
      .post(
        apiPath("nodes", id, "removal"),
        { discard_data: Boolean(values.discard) },
        { timeoutMs: REMOVAL_TIMEOUT_MS },
      )
      .catch(error => {
        if (error instanceof ApiError && error.status === CONFLICT && error.message.includes("another copy"))
          discard.hidden = false;
        throw error;
      });
  const text = isUnreachable(node)
    ? `${name} is unreachable, so it is removed at once. Whatever it has recorded since it was last seen is lost. If it is only cut off, reconnect it first.`
    : `${name} first copies its music, recordings and history to the other servers, and then leaves. Its listeners and encoders must then reconnect.`;
  const result = await formDialog(
    { title: `Remove ${name}?`, submit: "Remove server", danger: true, onSubmit },
    h("p", {}, text),
    discard,
  );
  if (!result?.removed) return;
  if (result.discarded.length === 0) return toast(`Removed ${name}.`);
  await showDialog(
    `Removed ${name}`,
    h("p", {}, "The station no longer has:"),
    h(
      "ul",
      {},
      result.discarded.map(loss => h("li", {}, loss)),
    ),
  );
}
