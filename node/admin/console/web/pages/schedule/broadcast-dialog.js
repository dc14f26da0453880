// The dialog of one broadcast: it can be cancelled, moved, restored or given a file.

import { api, mountPath } from "../../lib/api.js";
import { actionDialog, formDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { formatDateTime, fromLocalInput } from "../../lib/format.js";
import { canEdit } from "../../lib/session.js";
import { toast } from "../../lib/toast.js";
import { facts, notice } from "../../lib/ui.js";
import { playUpload, removeUpload, uploadForBroadcast } from "../episodes/audio.js";
import { changeBadge, contentText, overlapText, periodText } from "./shows.js";
import { datedFields, zoneHint } from "./time-fields.js";

/**
 * @param {Api.BroadcastInfo} broadcast
 * @param {{state: "regular" | "cancelled" | "moved", to?: string}} body
 */
async function change({ mount, show_id, regular_start }, body) {
  const { warnings } = await api.put(mountPath(mount, "shows", show_id, "broadcasts", regular_start), body);
  toast(`${{ regular: "Restored", cancelled: "Cancelled", moved: "Moved" }[body.state]} the broadcast.`);
  return warnings;
}

/** @param {Api.BroadcastInfo} broadcast */
function move(broadcast) {
  const [[date, start], [, end]] = [broadcast.start.split("T"), broadcast.end.split("T")];
  const fields = datedFields(date, { start, end });
  return formDialog(
    {
      title: `Move ${broadcast.show_name}`,
      submit: "Move",
      onSubmit: () => change(broadcast, { state: "moved", to: fields.read() }),
    },
    h("p", {}, `Only the broadcast of ${formatDateTime(broadcast.start_ms)} moves.`),
    fields.element,
    zoneHint(),
  );
}

/** @param {Api.BroadcastInfo} broadcast */
function cancel(broadcast) {
  const effect =
    broadcast.start_ms <= Date.now() ? "It has begun, so it goes off air now." : "The show's other dates stay.";
  return formDialog(
    {
      title: `Cancel ${broadcast.show_name} on this date?`,
      submit: "Cancel the broadcast",
      danger: true,
      dismiss: "Keep it",
      onSubmit: () => change(broadcast, { state: "cancelled" }),
    },
    h("p", {}, `The broadcast of ${formatDateTime(broadcast.start_ms)} does not take place. ${effect}`),
  );
}

/**
 * @param {Api.BroadcastInfo} broadcast
 * @param {import("./shows.js").Show} show
 * @param {{edit: () => Promise<void>, apply: (change: Promise<string[] | void>) => Promise<void>}} page `apply` shows a change's warnings, and reloads.
 */
export function broadcastDialog(broadcast, show, { edit, apply }) {
  const { state, has_upload } = broadcast;
  const mayEdit = canEdit(broadcast.mount);
  const isAhead = mayEdit && broadcast.end_ms > Date.now();
  const isOn = isAhead && state !== "cancelled";
  const episodes = `#/episodes?${new URLSearchParams({ mount: show.mount, show: show.id })}`;
  return actionDialog(
    broadcast.show_name,
    [
      mayEdit && { label: "Edit show", run: edit, kind: "primary" },
      isOn && { label: has_upload ? "Replace file" : "Upload file", run: () => apply(uploadForBroadcast(broadcast)) },
      mayEdit && has_upload && { label: "Play file", run: () => playUpload(broadcast) },
      isAhead && has_upload && { label: "Remove file", run: () => apply(removeUpload(broadcast)) },
      isAhead && { label: "Move this date", run: () => apply(move(broadcast)) },
      isAhead &&
        state !== "regular" && {
          label: "Restore this date",
          run: () => apply(change(broadcast, { state: "regular" })),
        },
      isOn && { label: "Cancel this date", run: () => apply(cancel(broadcast)), kind: "danger" },
    ],
    overlapText(broadcast) && notice("warn", overlapText(broadcast)),
    facts([
      ["Time", [periodText(broadcast), " ", changeBadge(broadcast)]],
      ["Moved from", state === "moved" && formatDateTime(fromLocalInput(broadcast.regular_start))],
      [
        "Plays",
        has_upload
          ? `An uploaded file${show.settings.djs.length > 0 ? ", unless a DJ is live" : ""}`
          : contentText(show),
      ],
      [
        "Ended",
        broadcast.end_ms <= Date.now() && state !== "cancelled" && h("a", { href: episodes }, "Episodes of this show"),
      ],
    ]),
  );
}
