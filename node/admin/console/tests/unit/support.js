// Import this first: some of the console's modules read the page's address while they load.

import { session, setSession } from "../../web/lib/session.js";

export const HOME = "https://a.test";
Object.assign(globalThis, { location: new URL(HOME), isSecureContext: true });

/** @param {string} timezone */
export function useZone(timezone) {
  setSession({ ...session(), timezone });
}

/** @param {string} time Such as "2027-01-05T20:00". */
export const utc = time => Date.parse(`${time}Z`);
