// The fields that make a playlist songs or inserts.

import { h } from "../../lib/dom.js";
import { checkbox, field, input, select, showFields } from "../../lib/form.js";
import { RULES, ruleSettings, storedRule } from "./insert-rules.js";

/** @param {Partial<Api.PlaylistSettings>} settings */
export function roleFields(settings) {
  const stored = storedRule(settings);
  const choice = select("rule", [["", "Music"], ...RULES.map(rule => [rule.field, rule.choice])], stored?.rule.field);
  const groups = RULES.flatMap(({ field: name, input: about }) => {
    if (!about) return [];
    const value = stored?.rule.field === name ? stored.text : about.initial;
    const control = input(name, { ...about.attributes, required: true, value });
    return [h("fieldset", { name: `${name}_group` }, field(about.label, control, { hint: about.hint }))];
  });
  const timed = h(
    "fieldset",
    {},
    checkbox("on_time", "Start on the second", {
      checked: Boolean(settings.on_time),
      hint: "The track on air fades out. Otherwise the insert waits for its end.",
    }),
  );
  const songs = h(
    "fieldset",
    { class: "fields" },
    checkbox("requests", "Take listeners' requests", {
      checked: Boolean(settings.requests),
      hint: "Listeners can search these tracks on the public page, and request one.",
    }),
    checkbox("exclusive", "Pause the other playlists", {
      checked: Boolean(settings.exclusive),
      hint: "Otherwise the playlists that are due mix by weight. Inserts continue either way.",
    }),
  );
  const show = () => {
    for (const group of groups) showFields(group, group.name === `${choice.value}_group`);
    showFields(timed, Boolean(RULES.find(rule => rule.field === choice.value)?.isTimed));
    showFields(songs, !choice.value);
  };
  choice.addEventListener("change", show);
  show();
  const hint =
    "Inserts are jingles, spots or news. Only those that are music show their titles, and are in royalty reports.";
  return {
    elements: [h("div", { class: "fields" }, field("The tracks are", choice, { hint }), groups), timed, songs],
    /** @param {import("../../lib/form.js").Values} values */
    read: values => ({
      ...ruleSettings(choice.value, values[choice.value]),
      on_time: "on_time" in values,
      requests: "requests" in values,
      exclusive: "exclusive" in values,
    }),
  };
}
