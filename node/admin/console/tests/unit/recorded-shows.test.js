import assert from "node:assert/strict";
import { test } from "node:test";

import { useZone, utc } from "./support.js";
import { rangeText, recordedShows, showName } from "../../web/pages/recordings/shows.js";

const range = (from, until) => ({ from_ms: utc(`2027-01-05T${from}`), until_ms: utc(`2027-01-05T${until}`) });

test("recordings have the names of their shows, also without a DJ, and the nearest minute", () => {
  useZone("UTC");
  const listing = {
    spans: [range("20:00", "22:30")],
    shows: [
      { ...range("20:00:02", "20:59:59"), dj: "anna", recorded_ms: 3_597_000 },
      { ...range("21:00", "21:30"), dj: "ben", recorded_ms: 1_800_000 },
    ],
  };
  const entries = [
    { ...range("20:00", "21:00:01"), kind: "dj", show: "Jazz" },
    { ...range("21:00:01", "21:30"), kind: "dj", show: "" },
    { ...range("22:15:59", "22:20"), kind: "playlist", show: "Talk" },
    { ...range("22:20", "22:30"), kind: "playlist", show: "Talk" },
    { ...range("23:00", "23:30"), kind: "playlist", show: "Not recorded" },
  ];
  assert.deepEqual(
    recordedShows(listing, entries).map(show => `${rangeText(show)} ${showName(show)}`),
    ["20:00–21:00 Jazz, with anna", "21:00–21:30 ben", "22:16–22:30 Talk"],
  );
});
