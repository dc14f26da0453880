// The frame around every page: the station's name, the menu and the user.

import { fill, h, setText } from "../lib/dom.js";
import { timeZone } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { MANUAL_PATH } from "../lib/manual.js";
import { isDj, session, sessionEvents } from "../lib/session.js";
import { button } from "../lib/ui.js";
import { changePassword } from "./passwords.js";
import { ROUTES } from "./routes.js";
import { themeButton } from "./theme.js";

/**
 * @typedef {object} Frame
 * @property {HTMLElement} element
 * @property {HTMLElement} content Holds the page.
 * @property {(route: string | undefined) => void} markCurrent
 */

export function logo() {
  return h("span", { class: "logo" }, icon("radio"));
}

function menuItems() {
  let previousGroup = "";
  return ROUTES.filter(route => route.isAllowed()).map(({ name, menu }) => {
    if (!menu) return null;
    const heading = menu.group !== previousGroup && h("p", { class: "nav-group" }, menu.group);
    previousGroup = menu.group;
    // The hint describes the link, and is no part of its name.
    const hint = menu.hint && h("span", { id: `nav-hint-${name}`, class: "nav-hint", "aria-hidden": true }, menu.hint);
    const attributes = {
      href: `#/${name}`,
      class: "nav-item",
      "data-route": name,
      "aria-describedby": hint ? hint.id : null,
    };
    return [heading, h("a", attributes, icon(menu.icon), h("span", {}, menu.label, hint))];
  });
}

function roleText() {
  const { role, prefixes, mount } = session();
  if (isDj()) return `DJ on ${mount}`;
  return role === "operator"
    ? `Operator of ${prefixes.join(", ")}`
    : ({ owner: "Owner", viewer: "Viewer" }[role ?? ""] ?? "No console role");
}

/**
 * @param {{banner: HTMLElement, logOut: () => unknown, signal: AbortSignal}} parts
 * @returns {Frame}
 */
export function layout({ banner, logOut, signal }) {
  const [station, user] = [h("span"), h("strong")];
  const [role, zone] = [h("span", { class: "small muted" }), h("span", { class: "small muted" })];
  const content = h("div");
  const main = h("main", { tabindex: -1 }, banner, content);
  const nav = h("nav", { "aria-label": "Main" });
  const logOutButton = button("Log out", logOut, { icon: "logout" });
  logOutButton.className = "nav-item";
  const passwordButton = button("Change password", changePassword, { icon: "key" });
  passwordButton.className = "nav-item";
  const toggle = h(
    "button",
    { type: "button", class: "button quiet menu-toggle", "aria-controls": "menu" },
    icon("menu"),
    "Menu",
  );
  /** @param {boolean} isOpen */
  const setMenuOpen = isOpen => toggle.setAttribute("aria-expanded", String(isOpen));
  const isMenuOpen = () => toggle.getAttribute("aria-expanded") === "true";
  toggle.addEventListener("click", () => setMenuOpen(!isMenuOpen()));
  nav.addEventListener("click", () => setMenuOpen(false));
  const sidebar = h(
    "header",
    { class: "sidebar" },
    h("button", { type: "button", class: "button skip-link", onclick: () => main.focus() }, "Skip to the content"),
    h("a", { href: "#/", class: "brand" }, logo(), station),
    toggle,
    h(
      "div",
      { id: "menu" },
      nav,
      h(
        "div",
        { class: "sidebar-footer" },
        h("a", { href: "/", target: "_blank", class: "nav-item" }, icon("link"), "Public page"),
        h("a", { href: `${MANUAL_PATH}index.html`, target: "_blank", class: "nav-item" }, icon("help"), "Manual"),
        themeButton(),
        logOutButton,
        ["user", "dj"].includes(session().kind) && passwordButton,
        h("p", { class: "user" }, user, role, zone),
      ),
    ),
  );
  sidebar.addEventListener("keydown", event => {
    if (event.key !== "Escape" || !isMenuOpen()) return;
    setMenuOpen(false);
    toggle.focus();
  });

  /** @type {string | undefined} */
  let currentRoute;
  /** @param {string | undefined} route */
  const markCurrent = route => {
    currentRoute = route;
    for (const link of nav.querySelectorAll("a")) link.ariaCurrent = link.dataset.route === route ? "page" : null;
  };
  // An owner may rename the station or change this user's role at any time.
  const drawSession = () => {
    if (role.textContent !== roleText()) fill(nav, menuItems());
    markCurrent(currentRoute);
    setText(station, session().station_name || "autoradio");
    setText(user, session().name);
    setText(role, roleText());
    setText(zone, `Times in ${timeZone()}`);
  };
  sessionEvents.addEventListener("change", drawSession, { signal });
  drawSession();
  setMenuOpen(false);
  return { element: h("div", { class: "frame" }, sidebar, main), content, markCurrent };
}
