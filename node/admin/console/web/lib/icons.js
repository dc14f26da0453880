// Line icons on a grid of 24 by 24 units.

import { svg } from "./dom.js";

/** @type {(x: number, y: number, radius: number) => string} */
const circle = (x, y, radius) =>
  `M${x - radius} ${y}a${radius} ${radius} 0 1 0 ${2 * radius} 0a${radius} ${radius} 0 1 0 ${-2 * radius} 0`;
const RING = circle(12, 12, 9);

/** @type {Record<string, string>} */
const PATHS = {
  alert: "M12 4 21.5 20h-19zM12 10v4.5M12 17.3v.2",
  alias: "M5 19v-5a5 5 0 0 1 5-5h9M15 5l4 4-4 4",
  ban: `${RING}M5.7 5.7l12.6 12.6`,
  calendar: "M4 6h16v14H4zM4 10.5h16M8.5 3.5v4M15.5 3.5v4",
  chart: "M4 4v16h16M8.5 16v-4M13 16V7.5M17.5 16v-6",
  check: "M5 12.5l4.5 4.5L19 7.5",
  clock: `${RING}M12 7v5l3.5 2`,
  close: "M6 6l12 12M18 6 6 18",
  copy: "M9 9h11v11H9zM5.5 15H4V4h11v1.5",
  disc: RING + circle(12, 12, 2.5),
  down: "M6 9.5l6 6 6-6",
  download: "M12 4v11M7.5 10.5 12 15l4.5-4.5M4.5 19.5h15",
  edit: "M4 20l1-4.5L16.5 4 20 7.5 8.5 19zM14 6.5l3.5 3.5",
  file: `M5.5 3h9L19 7.5V21H5.5zM13 16V9.5l2.5 1${circle(11.25, 16, 1.75)}`,
  globe: `${RING}M3 12h18M12 3c-5 5-5 13 0 18M12 3c5 5 5 13 0 18`,
  headphones: "M4 15v-3a8 8 0 0 1 16 0v3M4 14h3.5v6H4zM16.5 14H20v6h-3.5z",
  help: `${RING}M9.5 9.5a2.5 2.5 0 1 1 3.7 2.2c-.8.5-1.2 1-1.2 1.8M12 16.6v.2`,
  info: `${RING}M12 11v5.5M12 7.6v.2`,
  key: `${circle(8, 15.5, 4)}M11 12.5 19.5 4M16 7.5l3 3`,
  left: "M14.5 6l-6 6 6 6",
  link: "M13.5 4.5h6v6M19.5 4.5 11 13M17.5 14v5.5h-13v-13H10",
  logout: "M10 4H5v16h5M10 12h10M16 8l4 4-4 4",
  menu: "M4 7h16M4 12h16M4 17h16",
  mic: "M9 6a3 3 0 0 1 6 0v5a3 3 0 0 1-6 0zM5.5 11a6.5 6.5 0 0 0 13 0M12 17.5V21",
  moon: "M20 14.5A8.5 8.5 0 1 1 9.5 4 7 7 0 0 0 20 14.5z",
  music: `M9 17.5V6l10-2v11.5${circle(6.5, 17.5, 2.5)}${circle(16.5, 15.5, 2.5)}`,
  pause: "M8.5 5v14M15.5 5v14",
  play: "M7.5 5v14L19 12z",
  plus: "M12 5v14M5 12h14",
  radio: `${circle(12, 12, 1.5)}M8.2 8a5.5 5.5 0 0 0 0 8M15.8 8a5.5 5.5 0 0 1 0 8M5.3 5a9.7 9.7 0 0 0 0 14M18.7 5a9.7 9.7 0 0 1 0 14`,
  refresh: "M19.5 13.5A7.7 7.7 0 1 1 18 7l2 2M20 4.5V9h-4.5",
  right: "M9.5 6l6 6-6 6",
  search: `${circle(10.5, 10.5, 6)}M15 15l5 5`,
  server: "M4 4.5h16v6H4zM4 13.5h16v6H4zM7.5 7.5h.2M7.5 16.5h.2",
  settings: `M4 7.5h3M12 7.5h8M4 16.5h8M17 16.5h3${circle(9.5, 7.5, 2.5)}${circle(14.5, 16.5, 2.5)}`,
  skip: "M5.5 5.5v13L15 12zM18.5 5.5v13",
  stop: "M6.5 6.5h11v11h-11z",
  sun: `${circle(12, 12, 3.75)}M12 3v2M12 19v2M3 12h2M19 12h2M5.6 5.6 7 7M17 17l1.4 1.4M5.6 18.4 7 17M17 7l1.4-1.4`,
  trash: "M4.5 7h15M9.5 7V4h5v3M6.5 7l1 13h9l1-13",
  up: "M6 14.5l6-6 6 6",
  upload: "M12 15V4M7.5 8.5 12 4l4.5 4.5M4.5 19.5h15",
  users: `${circle(9, 8, 3.5)}M3 20a6 6 0 0 1 12 0M16 4.8a3.5 3.5 0 0 1 0 6.4M18 14.8a6 6 0 0 1 3 5.2`,
};

/**
 * A decorative icon, hidden from screen readers.
 * @param {string} name
 */
export function icon(name) {
  return svg("svg", { class: "icon", viewBox: "0 0 24 24", "aria-hidden": true }, svg("path", { d: PATHS[name] }));
}
