// The fields that publish a show's episodes.

import { h } from "../../lib/dom.js";
import { field, select, showFields } from "../../lib/form.js";
import { notice } from "../../lib/ui.js";

/** @typedef {import("./shows.js").Settings} Settings */

/** The top-level categories of Apple's podcast directory. */
const CATEGORIES = [
  "Arts",
  "Business",
  "Comedy",
  "Education",
  "Fiction",
  "Government",
  "Health & Fitness",
  "History",
  "Kids & Family",
  "Leisure",
  "Music",
  "Music Commentary",
  "Music History",
  "Music Interviews",
  "News",
  "Religion & Spirituality",
  "Science",
  "Society & Culture",
  "Sports",
  "Technology",
  "True Crime",
  "TV & Film",
];

/** @param {Settings} settings */
export function publishingText({ listen_again, podcast }) {
  if (listen_again) return podcast ? "Listen again and podcast" : "Listen again";
  return podcast ? "Podcast" : "Not published";
}

/**
 * @param {import("../parts/settings-form.js").SettingsForm} fields
 * @param {Settings} settings
 * @param {boolean} [hasTimes] Only the episodes of broadcasts expire.
 * @returns {{elements: HTMLElement[], read: (values: import("../../lib/form.js").Values) => Settings}}
 */
export function publishingFields(fields, settings, hasTimes = true) {
  const [again, podcast] = fields.elements("listen_again", "podcast");
  const expiry = h("fieldset", {}, fields.elements("expire_s"));
  // radioctl and the API also accept Apple's other subcategories.
  const categories = new Set([...CATEGORIES, ...(settings.category ? [settings.category] : [])]);
  const feed = h(
    "fieldset",
    { class: "form" },
    fields.elements("author", "language"),
    field(fields.setting("category").label, select("category", [["", "Not set"], ...categories], settings.category)),
    fields.elements("email", "explicit"),
  );
  const update = () => {
    showFields(feed, podcast.matches(":has(:checked)"));
    showFields(expiry, hasTimes && (!feed.hidden || again.matches(":has(:checked)")));
  };
  for (const box of [again, podcast]) box.addEventListener("change", update);
  update();
  const licence = notice(
    "warn",
    h("strong", {}, "Check your licence first. "),
    "Streaming licences do not cover podcasts, and may limit listening again. Publish only audio for which you have the rights.",
  );
  return {
    elements: [licence, again, podcast, expiry, feed],
    read: values => ("category" in values ? { category: values.category || null } : {}),
  };
}
