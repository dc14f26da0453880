// The dialog that asks a new station for its name and its time zone.

import { api, apiPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { field, input, select } from "../../lib/form.js";
import { setSession } from "../../lib/session.js";

/** @param {string} name */
const settingPath = name => apiPath("settings", name);

export async function nameStation() {
  const [name, zone] = await Promise.all([api.get(settingPath("station-name")), api.get(settingPath("timezone"))]);
  const suggested = zone.is_default ? Intl.DateTimeFormat().resolvedOptions().timeZone : zone.value;
  const zones = [...new Set(["UTC", suggested, ...Intl.supportedValuesOf("timeZone")])].sort();
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async values => {
    await api.put(settingPath("station-name"), { value: values.station.trim() });
    await api.put(settingPath("timezone"), { value: values.zone });
    // The menu and all times come from the session.
    setSession(await api.get("session"));
  };
  const choices = zones.map(id => [id, id.replaceAll("_", " ")]);
  await formDialog(
    { title: "Name your station", submit: "Save", onSubmit },
    field("Station name", input("station", { required: true, value: name.is_default ? "" : name.value }), {
      hint: "Listeners see it on the public page.",
    }),
    field("Time zone", select("zone", choices, suggested), {
      hint: "Shows, playlists and reports use this zone. Times that you have already entered keep their hour.",
    }),
  );
}
