// The fields that publish a show's episodes.

import { h } from "../../lib/dom.js";
import { checkbox, field, input, select, showFields } from "../../lib/form.js";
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
const UNITS_S = [
  ["86400", "days"],
  ["3600", "hours"],
  ["60", "minutes"],
  ["1", "seconds"],
];
const EXPIRE_DEFAULT_S = 14 * 86_400;
const EXPIRE_S = { min: 60, max: 3650 * 86_400 };

/** @param {Settings} settings */
export function publishingText({ listen_again, podcast }) {
  if (listen_again) return podcast ? "Listen again and podcast" : "Listen again";
  return podcast ? "Podcast" : "Not published";
}

/** @param {number} expireS */
function expiryFields(expireS) {
  const units = UNITS_S.slice(0, Math.max(2, 1 + UNITS_S.findIndex(([size]) => expireS % Number(size) === 0)));
  const unit = select("expire_unit", units, units.find(([size]) => expireS % Number(size) === 0)?.[0]);
  const count = input("expire", { type: "number", required: true, value: expireS / Number(unit.value) });
  const limit = () =>
    Object.assign(count, { min: Math.ceil(EXPIRE_S.min / Number(unit.value)), max: EXPIRE_S.max / Number(unit.value) });
  unit.addEventListener("change", limit);
  limit();
  return h(
    "div",
    { class: "pair" },
    field("Episodes expire after", count, { hint: "Counted from the end of the broadcast." }),
    field("Unit", unit),
  );
}

/**
 * @param {Settings} settings
 * @returns {{elements: HTMLElement[], read: (values: import("../../lib/form.js").Values) => Settings}}
 */
export function publishingFields(settings) {
  const again = checkbox("listen_again", "Listen again", {
    checked: Boolean(settings.listen_again),
    hint: "The public page plays past episodes.",
  });
  const podcast = checkbox("podcast", "Podcast feed", {
    checked: Boolean(settings.podcast),
    hint: "Podcast apps and directories download the episodes.",
  });
  const expiry = h("fieldset", {}, expiryFields(settings.expire_s ?? EXPIRE_DEFAULT_S));
  // radioctl and the API also accept Apple's other subcategories.
  const categories = new Set([...CATEGORIES, ...(settings.category ? [settings.category] : [])]);
  const feed = h(
    "fieldset",
    { class: "form" },
    field("Author (optional)", input("author", { value: settings.author, autocapitalize: "words" }), {
      hint: "Without it, the feed has the stream's name.",
    }),
    h(
      "div",
      { class: "pair" },
      field("Language (optional)", input("language", { value: settings.language, placeholder: "en" }), {
        hint: "A code such as en, de or pt-br.",
      }),
      field("Category (optional)", select("category", [["", "Not set"], ...categories], settings.category)),
    ),
    field("Email address (optional)", input("email", { type: "email", value: settings.email }), {
      hint: "Spotify sends a code there before it lists the show. The address becomes public.",
    }),
    checkbox("explicit", "Explicit content", { checked: Boolean(settings.explicit) }),
  );
  const update = () => {
    showFields(feed, podcast.matches(":has(:checked)"));
    showFields(expiry, !feed.hidden || again.matches(":has(:checked)"));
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
    // Hidden fields keep their stored values.
    read: values => ({
      listen_again: "listen_again" in values,
      podcast: "podcast" in values,
      ...("expire" in values && { expire_s: Number(values.expire) * Number(values.expire_unit) }),
      ...("podcast" in values && {
        author: values.author.trim() || null,
        language: values.language.trim() || null,
        category: values.category || null,
        email: values.email.trim() || null,
        explicit: "explicit" in values,
      }),
    }),
  };
}
