// Searches the songs that listeners may request, and sends their requests. The server renders the empty panel.

/** @typedef {{ request_url: string, song: { text: string, title: string, artist: string, album: string } }} Row */
/** @typedef {{ page: number, total: number, total_pages: number, links: Record<string, string>, rows: Row[] }} List */

const PER_PAGE = 10;
/** Longer than the server's own timeout. */
const TIMEOUT_MS = 25_000;
/** The message for each `type` of error. @type {Record<string, string>} */
const MESSAGES = {
  AccessDenied: "denied",
  AlreadyRequested: "duplicate",
  ListFull: "full",
  PlayedOften: "unknown",
  PlayedRecently: "recent",
  PlayingNow: "playing",
  RequestsClosed: "closed",
  RequestsOff: "closed",
  Robot: "denied",
  TooManyOwn: "many",
  TooSoon: "soon",
  UnknownSong: "unknown",
};

/** The newest search. The results of earlier ones are dropped. */
let searches = 0;

/** @param {ParentNode} parent @param {string} selector */
const find = (parent, selector) => /** @type {HTMLElement} */ (parent.querySelector(selector));

/**
 * A message in the listener's language.
 * @param {HTMLElement} panel @param {string} name @param {Record<string, number>} [values]
 */
function message(panel, name, values = {}) {
  return (find(panel, "template").dataset[name] ?? "").replace(/\{(\w+)\}/g, (_, key) => String(values[key]));
}

/**
 * Returns the response's body, or else a message that explains the failure.
 * @param {HTMLElement} panel @param {string} method @param {string} url
 * @returns {Promise<{ body?: unknown, problem?: string }>}
 */
async function call(panel, method, url) {
  try {
    const response = await fetch(url, { method, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const body = await response.json();
    if (response.ok) return { body };
    const count = Math.ceil(Number(response.headers.get("Retry-After")) / 60);
    return { problem: message(panel, (response.status < 500 && MESSAGES[body.type]) || "failed", { count }) };
  } catch {
    return { problem: message(panel, "failed") };
  }
}

/** @param {HTMLElement} panel @param {Row} row */
function songItem(panel, { request_url, song }) {
  const template = /** @type {HTMLTemplateElement} */ (find(panel, "template"));
  const item = document.importNode(template.content, true);
  find(item, ".title").textContent = song.title || song.text;
  find(item, ".artist").textContent = [song.artist, song.album].filter(Boolean).join(" · ");
  const button = find(item, "button");
  Object.assign(button.dataset, { url: request_url, song: song.text });
  button.setAttribute("aria-label", `${button.textContent}: ${song.text}`);
  return item;
}

/** @param {HTMLElement} panel @param {List} list @param {boolean} hasPhrase */
function summary(panel, { page, total, total_pages: pages }, hasPhrase) {
  if (total === 0) return message(panel, hasPhrase ? "none" : "closed");
  const matches = message(panel, "matches", { count: total });
  return pages > 1 ? `${matches} · ${message(panel, "page", { page, pages })}` : matches;
}

/** @param {HTMLElement} panel @param {string} url */
async function showList(panel, url) {
  const search = ++searches;
  const { body, problem } = await call(panel, "GET", url);
  if (search !== searches) return;
  const list = /** @type {List | undefined} */ (body);
  const hasPhrase = Boolean(new URL(url, location.href).searchParams.get("searchPhrase"));
  find(panel, ".summary").textContent = list ? summary(panel, list, hasPhrase) : (problem ?? "");
  find(panel, ".results").replaceChildren(...(list?.rows ?? []).map(row => songItem(panel, row)));
  const shown = { previous: list && list.page > 1, next: list && list.page < list.total_pages };
  find(panel, "nav").hidden = !shown.previous && !shown.next;
  for (const [name, isShown] of Object.entries(shown)) {
    const button = find(panel, `[name=${name}]`);
    button.hidden = !isShown;
    button.dataset.url = list?.links[name];
  }
}

/**
 * The button gets `aria-disabled`, because a disabled one would lose the focus.
 * @param {HTMLElement} panel @param {HTMLElement} button
 */
async function request(panel, button) {
  if (button.hasAttribute("aria-disabled")) return;
  button.setAttribute("aria-disabled", "true");
  const outcome = /** @type {HTMLElement} */ (button.nextElementSibling);
  outcome.textContent = "";
  const { problem } = await call(panel, "POST", button.dataset.url ?? "");
  outcome.textContent = problem ?? message(panel, "accepted");
  if (problem) {
    button.removeAttribute("aria-disabled");
  } else {
    button.textContent = message(panel, "requested");
    button.setAttribute("aria-label", `${button.textContent}: ${button.dataset.song}`);
  }
}

/** The panel that contains an event's target. @param {EventTarget | null} target @returns {HTMLElement | null} */
export const requestPanel = target => (target instanceof Element ? target.closest(".requests") : null);

document.addEventListener("submit", event => {
  const panel = requestPanel(event.target);
  if (!panel) return;
  event.preventDefault();
  const searchPhrase = /** @type {HTMLInputElement} */ (find(panel, "input")).value.trim();
  const query = new URLSearchParams({ searchPhrase, per_page: String(PER_PAGE) });
  void showList(panel, `/api/station/${panel.dataset.station}/requests?${query}`);
});

document.addEventListener("click", async ({ target }) => {
  const panel = requestPanel(target);
  if (!panel || !(target instanceof HTMLButtonElement) || !target.dataset.url) return;
  if (target.name === "request") {
    await request(panel, target);
  } else {
    await showList(panel, target.dataset.url);
    // The button may be hidden now, and the new songs start at the top.
    find(panel, ".summary").focus();
  }
});
