// Keeps the public page current, and follows its links without interrupting the player.
// The server renders every state. This script fetches the page again and applies the differences.

import { EpisodeBar } from "./episodes.js";
import { requestPanel } from "./requests.js";
import { localizeTimes } from "./times.js";

const POLL_INTERVAL_MS = 1_000 * Number(document.body.dataset.pollS ?? 10);
const TIMEOUT_MS = 8_000;
/** A mount has no source for a moment while one replaces another. */
const HANDOVER_MS = 2_000;
const MESSAGE_MS = 4_000;
const DEFAULT_COVER = "/static/public/cover.png";
/** The server puts the messages into the page, in the listener's language. */
const {
  unreachable: UNREACHABLE = "",
  copied: COPIED = "",
  selected: SELECTED = "",
} = document.getElementById("status")?.dataset ?? {};

/** @type {Set<string>} */
const brokenCovers = new Set();
/** @type {AbortController | null} */
let pendingRequest = null;

/** @returns {import("./episodes.js").LivePlayer | null} */
const player = () => document.querySelector("autoradio-player");
const episodeElement = document.getElementById("episode");
const episodeBar = episodeElement && new EpisodeBar(episodeElement, player);

/** Shows a message, which screen readers also announce. @param {string} text */
function showStatus(text) {
  const status = document.getElementById("status");
  if (status && status.textContent !== text) status.textContent = text;
}

/** @param {string} text */
function clearStatus(text) {
  if (document.getElementById("status")?.textContent === text) showStatus("");
}

/** @param {string} text */
function showBriefly(text) {
  showStatus(text);
  setTimeout(() => clearStatus(text), MESSAGE_MS);
}

/** Makes the changes that depend on the browser. @param {Document} page */
function prepare(page) {
  localizeTimes(page);
  for (const fallback of page.querySelectorAll("noscript")) fallback.remove();
  for (const element of page.querySelectorAll(".copy button, .requests")) element.removeAttribute("hidden");
  for (const image of page.querySelectorAll("img")) {
    if (brokenCovers.has(image.getAttribute("src") ?? "")) image.setAttribute("src", DEFAULT_COVER);
  }
}

/** @param {HTMLImageElement} image */
function replaceBrokenCover(image) {
  const url = image.getAttribute("src") ?? "";
  if (url === DEFAULT_COVER) return;
  brokenCovers.add(url);
  image.setAttribute("src", DEFAULT_COVER);
}

/**
 * Changes `shown` to match `fresh`. Elements that stay keep their focus and their state.
 * @param {ChildNode} shown
 * @param {ChildNode} fresh
 */
function update(shown, fresh) {
  // The listener decides which days and details are unfolded.
  if (shown instanceof HTMLDetailsElement && fresh instanceof HTMLDetailsElement) fresh.open = shown.open;
  // The search for requests stays until the listener chooses another station.
  if (shown instanceof HTMLElement && shown.matches(".requests")) {
    if (!(fresh instanceof HTMLElement && fresh.dataset.station === shown.dataset.station)) shown.replaceWith(fresh);
    return;
  }
  if (shown.isEqualNode(fresh)) return;
  if (!(shown instanceof Element && fresh instanceof Element && shown.tagName === fresh.tagName)) {
    shown.replaceWith(fresh);
    return;
  }
  for (const name of shown.getAttributeNames()) if (!fresh.hasAttribute(name)) shown.removeAttribute(name);
  for (const { name, value } of fresh.attributes)
    if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  const [children, freshChildren] = [[...shown.childNodes], [...fresh.childNodes]];
  freshChildren.forEach((child, index) =>
    index < children.length ? update(children[index], child) : shown.append(child),
  );
  for (const child of children.slice(freshChildren.length)) child.remove();
}

/** @param {Element} page */
const offAirCount = page => page.querySelectorAll(".badge:not(.on, .live)").length;

/**
 * Fetches and shows the page at `url`. Returns its title, or null if it was not shown.
 * @param {URL} url
 * @param {{confirmsOffAir?: boolean}} [options] Whether a mount that has gone off air is checked once more.
 * @returns {Promise<string | null>}
 */
async function load(url, { confirmsOffAir } = {}) {
  pendingRequest?.abort();
  const request = (pendingRequest = new AbortController());
  const timer = setTimeout(() => request.abort(), TIMEOUT_MS);
  try {
    const response = await fetch(url, { signal: request.signal });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    const [shown, fresh] = [document.getElementById("page"), page.getElementById("page")];
    if (!shown || !fresh) throw new Error(`unexpected response with status ${response.status}`);
    if (confirmsOffAir && offAirCount(fresh) > offAirCount(shown)) {
      await new Promise(resolve => setTimeout(resolve, HANDOVER_MS));
      return request === pendingRequest ? await load(url) : null;
    }
    // The stream is gone. Do not play another one in its place.
    if (response.status === 404 && !shown.querySelector(".notice")) player()?.stop();
    prepare(page);
    update(shown, fresh);
    const [colors, freshColors] = [document, page].map(it => it.getElementById("colors"));
    if (colors && freshColors && !colors.isEqualNode(freshColors)) colors.replaceWith(freshColors);
    clearStatus(UNREACHABLE);
    return page.title;
  } catch {
    if (request === pendingRequest) showStatus(UNREACHABLE);
    return null;
  } finally {
    clearTimeout(timer);
    if (request === pendingRequest) pendingRequest = null;
  }
}

/** Returns the URL with the player's mount, so that a new main mount does not interrupt the listener. @param {URL} url */
function withCurrentMount(url) {
  const mount = player()?.getAttribute("mount");
  if (mount && !url.searchParams.has("mount") && !url.searchParams.has("station")) url.searchParams.set("mount", mount);
  return url;
}

async function refresh() {
  if (!document.hidden && !pendingRequest)
    await load(withCurrentMount(new URL(location.href)), { confirmsOffAir: true });
}

/** @param {URL} url @param {boolean} isNew Whether to add an entry to the browser's history. */
async function navigate(url, isNew) {
  if (isNew) history.pushState(null, "", url);
  const title = await load(url);
  if (title === null) return;
  document.title = title;
  for (const form of document.forms) if (!requestPanel(form)) form.reset();
  const isList = ["#streams", "#episodes"].includes(url.hash);
  const heading = document.getElementById(isList ? url.hash.slice(1) : "selected");
  heading?.focus({ preventScroll: true });
  if (isList) heading?.scrollIntoView();
  else scrollTo(0, 0);
}

/** @param {Element} code */
async function copy(code) {
  getSelection()?.selectAllChildren(code);
  try {
    await navigator.clipboard.writeText(code.textContent ?? "");
    showBriefly(COPIED);
  } catch {
    // The clipboard API exists only on HTTPS pages.
    showBriefly(document.execCommand("copy") ? COPIED : SELECTED);
  }
}

document.addEventListener("click", event => {
  if (!(event.target instanceof Element)) return;
  const code = event.target.closest(".copy button")?.previousElementSibling;
  if (code) void copy(code);
  const link = event.target.closest("a");
  const hasModifier = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
  if (link?.matches(".listen") && episodeBar && !hasModifier) {
    event.preventDefault();
    episodeBar.play(link);
  } else if (link?.origin === location.origin && link.pathname === "/" && !hasModifier) {
    event.preventDefault();
    // A link to a list keeps the stream that is playing. The heading's link returns to the main stream.
    const url = new URL(link.href);
    void navigate(url.hash ? withCurrentMount(url) : url, true);
  }
});

document.addEventListener("submit", event => {
  if (!(event.target instanceof HTMLFormElement) || requestPanel(event.target)) return;
  event.preventDefault();
  const url = new URL(event.target.action);
  for (const [name, value] of new FormData(event.target)) url.searchParams.set(name, String(value));
  void navigate(withCurrentMount(url), true);
});

// Error events do not bubble, so they must be captured.
document.addEventListener(
  "error",
  ({ target }) => target instanceof HTMLImageElement && replaceBrokenCover(target),
  true,
);
document.addEventListener("visibilitychange", refresh);
addEventListener("popstate", () => navigate(new URL(location.href), false));

for (const image of document.images) if (image.complete && image.naturalWidth === 0) replaceBrokenCover(image);
prepare(document);
setInterval(refresh, POLL_INTERVAL_MS);
