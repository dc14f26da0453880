// Starts the console, and switches between the login page and the pages behind it.

import { ApiError, api, errorText, onConsequences } from "./lib/api.js";
import { backgroundWork } from "./lib/background.js";
import { connectionEvents, endSession, watchConnection } from "./lib/connection.js";
import { consequencesDialog } from "./lib/dialog.js";
import { fill } from "./lib/dom.js";
import { isDj, isLoggedIn, session, sessionEvents, setSession } from "./lib/session.js";
import { watchStatus } from "./lib/status.js";
import { clearToasts } from "./lib/toast.js";
import { banner } from "./shell/banner.js";
import { announceMove, moveIfIdle, takeSecret } from "./shell/handover.js";
import { confirmLeaving } from "./shell/holds.js";
import { layout } from "./shell/layout.js";
import { invitationPage, loginPage, refusalPage, takeInvitation } from "./shell/login.js";
import { startRouter } from "./shell/router.js";
import { applyTheme } from "./shell/theme.js";

const app = document.getElementById("app") ?? document.body;
/** Exists while a user is logged in. @type {AbortController | undefined} */
let loggedIn;
/** Identifies the session on screen. A login in another tab replaces the cookie, and so the session. */
let shownLogin = /** @type {string | null} */ (null);

/** @param {HTMLElement} page */
function showLogin(page) {
  loggedIn?.abort();
  loggedIn = undefined;
  clearToasts();
  fill(app, page);
  document.title = "Log in · autoradio";
  /** @type {HTMLElement | null} */ (app.querySelector("input:not([readonly])"))?.focus();
}

function showConsole() {
  loggedIn?.abort();
  shownLogin = session().csrf_token;
  loggedIn = new AbortController();
  const { signal } = loggedIn;
  const frame = layout({ banner: banner(signal), logOut, signal });
  fill(app, frame.element);
  if (!isDj()) watchStatus(signal);
  startRouter(frame, signal);
}

async function logOut() {
  if (!(await confirmLeaving())) return;
  const message = await api.delete("session").then(
    () => undefined,
    error => {
      // Without a majority, the node deletes the cookie, and its response explains what is left to do.
      if (!(error instanceof ApiError && [401, 503].includes(error.status))) throw error;
      return error.status === 503 ? errorText(error) : undefined;
    },
  );
  showLogin(loginPage(message));
  endSession();
}

/** @param {{secret: string, user: string}} invitation */
async function showInvitation(invitation) {
  // No node accepts an empty password, so this only checks the invitation, and that the connection allows logins.
  const error = await api.post("session", { invitation: invitation.secret, password: "" }).catch(failure => failure);
  const status = error instanceof ApiError ? error.status : 0;
  if (status === 403) showLogin(refusalPage(errorText(error)));
  else showLogin(status === 401 ? loginPage(errorText(error)) : invitationPage(invitation));
}

/** Logs in with the secret in the address, or else with the cookie. */
async function start() {
  const invitation = takeInvitation();
  if (invitation) return showInvitation(invitation);
  const secret = takeSecret();
  let message;
  if (secret) {
    try {
      setSession(await api.post("session", secret.login));
      return announceMove(secret.hasMoved);
    } catch (error) {
      message = errorText(error);
    }
  }
  try {
    // A link works once, but whoever opens it again usually still has the cookie.
    setSession(await api.get("session"));
  } catch (error) {
    const status = error instanceof ApiError ? error.status : 0;
    showLogin(
      status === 403
        ? refusalPage(errorText(error))
        : loginPage(message ?? (status === 401 ? undefined : errorText(error))),
    );
  }
}

sessionEvents.addEventListener("change", () => {
  if (isLoggedIn() && (!loggedIn || session().csrf_token !== shownLogin)) showConsole();
  else if (!isLoggedIn() && loggedIn)
    showLogin(loginPage(`Your session has ended. Log in again${backgroundWork() ? " to continue your upload" : ""}.`));
});
connectionEvents.addEventListener("change", moveIfIdle);
// A link that is pasted into a tab with the console changes only the fragment, and does not load the page.
addEventListener("hashchange", event => {
  if (!/^#(link|ticket|invitation)=/.test(location.hash)) return;
  event.stopImmediatePropagation();
  location.reload();
});
applyTheme();
onConsequences(consequencesDialog);
watchConnection();
await start();
