// The bandwidth that a server sends, and the share of its capacity that is in use.

import { h } from "../../lib/dom.js";
import { formatBitrate, formatNumber } from "../../lib/format.js";
import { meter } from "../../lib/ui.js";
import { isUnreachable } from "./wording.js";

/** @param {Api.NodeInfo} node */
export function loadCell(node) {
  if (isUnreachable(node)) return null;
  const bitsPerS = 8 * node.sent_bytes_per_s;
  const shares = [
    node.max_clients && node.listeners / node.max_clients,
    node.bwlimit_mbit_per_s && bitsPerS / (node.bwlimit_mbit_per_s * 1e6),
  ];
  const share = Math.max(...shares);
  return [
    h(
      "div",
      { class: "small nowrap" },
      formatBitrate(bitsPerS),
      h("span", { class: "muted" }, ` · ${formatNumber(100 * share)} %`),
    ),
    meter(share, `Capacity in use on ${node.name}`),
  ];
}
