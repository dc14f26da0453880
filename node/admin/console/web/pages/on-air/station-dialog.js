// The dialog that asks a new station for its name and its time zone.

import { api, apiPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { field, input, select } from "../../lib/form.js";
import { setSession } from "../../lib/session.js";
import { browserZone, zoneChoices } from "../../lib/time-zones.js";
import { saveSettings } from "../settings/values.js";

/** @param {string} name */
const settingPath = name => apiPath("settings", name);

export async function nameStation() {
  const [name, zone] = await Promise.all([api.get(settingPath("station-name")), api.get(settingPath("timezone"))]);
  const suggested = zone.is_default ? browserZone() : zone.value;
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = async values => {
    // The checklist needs both to be set, even to their defaults.
    await saveSettings({ "station-name": values.station.trim(), timezone: values.zone }, {});
    // The menu and all times come from the session.
    setSession(await api.get("session"));
  };
  await formDialog(
    { title: "Name your station", submit: "Save", onSubmit },
    field("Station name", input("station", { required: true, value: name.is_default ? "" : name.value }), {
      hint: "Listeners see it on the public page.",
    }),
    field("Time zone", select("zone", zoneChoices(suggested), suggested), {
      hint: "Shows, playlists and reports use this zone. Times that you have already entered keep their hour.",
    }),
  );
}
