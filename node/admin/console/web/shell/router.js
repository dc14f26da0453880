// Shows the page that the address names.

import { errorView } from "../lib/advice.js";
import { ApiError } from "../lib/api.js";
import { failOver } from "../lib/connection.js";
import { closeDialogs } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { helpLink } from "../lib/manual.js";
import { repeat } from "../lib/page.js";
import { session } from "../lib/session.js";
import { button, card, emptyState, linkButton, pageHeader } from "../lib/ui.js";
import { reportRefresh } from "./banner.js";
import { move, shouldMove } from "./handover.js";
import { addHold, confirmLeaving, holdReason } from "./holds.js";
import { helpSection, parseRoute } from "./routes.js";

/** @typedef {import("../lib/page.js").Page} Page */
/** @typedef {import("./routes.js").Route} Route */

/** The previous page stays for this long, so that a fast page replaces it without flicker. */
const PREVIOUS_PAGE_MS = 150;
const LOAD_TIMEOUT_MS = 15_000;
const RETRY_MS = 5000;

/** @type {Map<string, Promise<unknown>>} */
const stylesheets = new Map();

/** A page's script or stylesheet did not load. Browsers remember a failed import until the document is reloaded. */
class LoadError extends Error {}

/** @param {string} href */
function loadStylesheet(href) {
  const loading =
    stylesheets.get(href) ??
    new Promise((onload, onerror) => document.head.append(h("link", { rel: "stylesheet", href, onload, onerror })));
  stylesheets.set(href, loading);
  return loading;
}

/**
 * @param {Route} route
 * @returns {Promise<(page: Page) => unknown>}
 */
async function loadPage({ name, stylesheets: styles = [] }) {
  /** @param {string} file */
  const urlOf = file => new URL(`../pages/${file}`, import.meta.url).href;
  const timeout = new Promise((_, reject) => setTimeout(reject, LOAD_TIMEOUT_MS));
  try {
    const [loaded] = await Promise.race([
      Promise.all([import(urlOf(`${name}.js`)), ...styles.map(style => loadStylesheet(urlOf(`${style}.css`)))]),
      timeout,
    ]);
    return loaded.default;
  } catch (cause) {
    await failOver();
    throw new LoadError("The page could not be loaded from the server. Check your network connection.", { cause });
  }
}

/**
 * @param {string} title
 * @param {import("../lib/dom.js").Child} text
 * @param {import("../lib/dom.js").Child} [action]
 */
function messagePage(title, text, action = linkButton("Go to the first page", "#/")) {
  return [pageHeader(title), card(null, emptyState({ icon: "alert", title: text, action }))];
}

/**
 * Shows a page again by itself, unless its failure would only repeat.
 * @param {Page} page
 * @param {unknown} error
 */
function retryLater(page, error) {
  if (error instanceof ApiError && (error.status === 0 || error.status >= 500)) page.every(RETRY_MS, page.reload);
  if (!(error instanceof LoadError) || error.cause instanceof SyntaxError) return;
  page.every(RETRY_MS, async () => {
    // Without a server, a reload would replace the console with the browser's error page.
    const response = await fetch(import.meta.url, { cache: "no-store", signal: page.signal }).catch(() => undefined);
    if (response?.ok && !holdReason({ unloads: true })) location.reload();
  });
}

/**
 * @param {Route | undefined} route
 * @param {Page} page
 */
async function render(route, page) {
  if (!route) return fill(page.root, messagePage("Page not found", "The console has no page at this address."));
  if (!route.isAllowed())
    return fill(page.root, messagePage("No access", "Your role does not allow this page. Ask an owner for access."));
  try {
    await (
      await loadPage(route)
    )(page);
  } catch (error) {
    if (page.signal.aborted) return;
    const retry = button("Try again", error instanceof LoadError ? () => location.reload() : page.reload, {
      icon: "refresh",
    });
    fill(page.root, messagePage("This page could not be shown", errorView(error), retry));
    retryLater(page, error);
  }
}

/**
 * @param {number} intervalMs
 * @param {AbortSignal} signal
 * @param {() => unknown} refresh
 */
function every(intervalMs, signal, refresh) {
  const source = {};
  signal.addEventListener("abort", () => reportRefresh(source, undefined));
  repeat(intervalMs, signal, async () => {
    try {
      await refresh();
      reportRefresh(source, undefined);
    } catch (error) {
      if (!signal.aborted) reportRefresh(source, error);
    }
  });
}

class Router {
  #frame;
  #current = new AbortController();
  #shownHash = location.hash;

  /** @param {import("./layout.js").Frame} frame */
  constructor(frame) {
    this.#frame = frame;
  }

  stop() {
    this.#current.abort();
    closeDialogs();
  }

  async onHashChange() {
    const wanted = location.hash;
    const leaving = { unloads: shouldMove() };
    if (holdReason(leaving)) {
      history.replaceState(null, "", this.#shownHash || "#/");
      if (!(await confirmLeaving(leaving))) return;
      history.pushState(null, "", wanted || "#/");
    }
    // The node that served the console can no longer serve the next page's script.
    if (shouldMove()) move();
    await this.show({ isNew: true });
  }

  /** @param {{isNew: boolean}} options A new page starts at the top. */
  async show({ isNew }) {
    this.stop();
    const { signal } = (this.#current = new AbortController());
    const { route, params, query } = parseRoute((this.#shownHash = location.hash));
    const { content } = this.#frame;
    const root = h("div", { class: "page stack" });
    const attach = () => signal.aborted || root.isConnected || fill(content, root);
    const scrolledPx = scrollY;
    const wasInTabs = Boolean(document.activeElement?.closest(".tabs"));
    this.#frame.markCurrent(route?.parent ?? route?.name);
    content.inert = true;
    const timer = setTimeout(() => {
      attach();
      if (!signal.aborted) content.inert = false;
    }, PREVIOUS_PAGE_MS);
    await render(route, {
      root,
      params,
      query,
      signal,
      every: (intervalMs, refresh, until) =>
        every(intervalMs, until ? AbortSignal.any([signal, until]) : signal, refresh),
      reload: async () => {
        if (!signal.aborted) await this.show({ isNew: false });
      },
      setQuery: changes => signal.aborted || this.#setQuery(query, changes),
      hold: reason => addHold(reason, signal),
    });
    clearTimeout(timer);
    if (signal.aborted) return;
    attach();
    content.inert = false;
    if (route) root.querySelector(".page-header")?.append(helpLink(helpSection(route, params)));
    const heading = root.querySelector("h1");
    const tab = root.querySelector(".tabs [aria-current]");
    document.title = [tab?.textContent, heading?.textContent, session().station_name || "autoradio"]
      .filter(Boolean)
      .join(" · ");
    const target = wasInTabs && tab instanceof HTMLElement ? tab : heading;
    if (!root.contains(document.activeElement)) target?.focus({ preventScroll: true });
    scrollTo(0, isNew && !wasInTabs ? 0 : scrolledPx);
  }

  /**
   * @param {URLSearchParams} query
   * @param {Record<string, string | null | undefined>} changes
   */
  #setQuery(query, changes) {
    for (const [name, value] of Object.entries(changes)) {
      if (value === null || value === undefined) query.delete(name);
      else query.set(name, value);
    }
    history.replaceState(null, "", `${location.hash.split("?")[0] || "#/"}${query.size ? `?${query}` : ""}`);
    this.#shownHash = location.hash;
  }
}

/**
 * Shows the current route, and follows the address until the signal aborts.
 * @param {import("./layout.js").Frame} frame
 * @param {AbortSignal} signal
 */
export function startRouter(frame, signal) {
  const router = new Router(frame);
  addEventListener("hashchange", () => router.onHashChange(), { signal });
  signal.addEventListener("abort", () => router.stop());
  router.show({ isNew: true });
}
