// The time zones that the console offers.

/** Chromium and WebKit report these zones under names that the tz database has replaced. */
const RENAMED = new Map([
  ["Africa/Asmera", "Africa/Asmara"],
  ["America/Buenos_Aires", "America/Argentina/Buenos_Aires"],
  ["America/Catamarca", "America/Argentina/Catamarca"],
  ["America/Coral_Harbour", "America/Atikokan"],
  ["America/Cordoba", "America/Argentina/Cordoba"],
  ["America/Godthab", "America/Nuuk"],
  ["America/Indianapolis", "America/Indiana/Indianapolis"],
  ["America/Jujuy", "America/Argentina/Jujuy"],
  ["America/Louisville", "America/Kentucky/Louisville"],
  ["America/Mendoza", "America/Argentina/Mendoza"],
  ["Asia/Calcutta", "Asia/Kolkata"],
  ["Asia/Katmandu", "Asia/Kathmandu"],
  ["Asia/Rangoon", "Asia/Yangon"],
  ["Asia/Saigon", "Asia/Ho_Chi_Minh"],
  ["Atlantic/Faeroe", "Atlantic/Faroe"],
  ["Europe/Kiev", "Europe/Kyiv"],
  ["Pacific/Enderbury", "Pacific/Kanton"],
  ["Pacific/Ponape", "Pacific/Pohnpei"],
  ["Pacific/Truk", "Pacific/Chuuk"],
]);

/** @param {string} zone */
const presentName = zone => RENAMED.get(zone) ?? zone;

export const browserZone = () => presentName(Intl.DateTimeFormat().resolvedOptions().timeZone);

/**
 * Pairs of a zone and its label.
 * @param {string} selected It is listed even if the browser does not know it.
 */
export function zoneChoices(selected) {
  const zones = [selected, ...Intl.supportedValuesOf("timeZone").map(presentName)].sort();
  return [...new Set(["UTC", ...zones])].map(zone => [zone, zone.replaceAll("_", " ")]);
}
