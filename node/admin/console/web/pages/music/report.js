// Reports the result of a change to the library or to a playlist.

import { errorText } from "../../lib/api.js";
import { showDialog } from "../../lib/dialog.js";
import { h } from "../../lib/dom.js";
import { toast } from "../../lib/toast.js";
import { notice } from "../../lib/ui.js";

/** @typedef {{text: string, warnings: string[]}} Result */

/**
 * Warnings get a dialog, because a toast disappears before a list is read. Resolves to whether there was a result.
 * @param {Result | undefined} result Undefined if the user has cancelled.
 */
export async function report(result) {
  if (!result) return false;
  const warnings = [...new Set(result.warnings)].map(warning => notice("warn", errorText(warning)));
  const list = h(
    "div",
    { class: "notices music-problems", tabindex: 0, role: "group", "aria-label": "Warnings" },
    warnings,
  );
  if (warnings.length === 0) toast(result.text);
  else await showDialog("Saved, with warnings", h("p", {}, result.text), list);
  return true;
}
