// Links to the manual. A section is named as in docs/, such as "streaming/shows.md#times". tests/unit/manual.test.js
// checks every such string in the console against the manual's headings.

import { h } from "./dom.js";
import { icon } from "./icons.js";

export const MANUAL_PATH = "/static/manual/";

/** @param {string} section */
export const manualHref = section => MANUAL_PATH + section.replace(/\.md(?=#|$)/, ".html");

/**
 * Opens a new tab, so that a form, an upload or a show in this tab continues.
 * @param {string} section
 * @param {string} label
 */
export const manualLink = (section, label) => h("a", { href: manualHref(section), target: "_blank" }, label);

/**
 * The link in a page's header.
 * @param {string} section
 */
export function helpLink(section) {
  const link = manualLink(section, "Help");
  link.className = "button quiet page-help";
  link.title = "Opens the manual in a new tab";
  link.prepend(icon("help"));
  return link;
}
