// The keyboard shortcuts of the DJ's page.

/** A longer press of the talk key lasts only until the key is released. */
const HOLD_MS = 400;

/**
 * The letter of a key press that is meant as a shortcut, or "".
 * @param {KeyboardEvent} event
 */
function shortcutOf(event) {
  const fields = "dialog, select, textarea, input:not([type=checkbox], [type=range], [type=file])";
  const isTyping = event.target instanceof Element && event.target.closest(fields);
  if (isTyping || event.repeat || event.ctrlKey || event.metaKey || event.altKey) return "";
  // On a keyboard without Latin letters, the key's position counts.
  return (/^[ -~]$/.test(event.key) ? event.key : (/^Key(.)$/.exec(event.code)?.[1] ?? "")).toLowerCase();
}

/**
 * Clicks the visible button whose `aria-keyshortcuts` is the pressed letter.
 * @param {HTMLElement} root
 * @param {{isEnabled: () => boolean, talk: HTMLElement, stopTalking: () => void}} controls
 * @param {AbortSignal} signal
 */
export function handleKeys(root, { isEnabled, talk, stopTalking }, signal) {
  /** The press that turned the microphone on, while the key is down. @type {KeyboardEvent | undefined} */
  let held;
  /** @param {KeyboardEvent} event */
  const onKeyDown = event => {
    const letter = isEnabled() && shortcutOf(event);
    const target = [...root.querySelectorAll("button")].find(
      control => !control.hidden && letter && control.getAttribute("aria-keyshortcuts")?.toLowerCase() === letter,
    );
    if (!target) return;
    event.preventDefault();
    if (target === talk) held = talk.getAttribute("aria-pressed") === "true" ? undefined : event;
    target.click();
  };
  /** @param {Event} event */
  const onRelease = event => {
    if (!held || (event instanceof KeyboardEvent && event.code !== held.code)) return;
    if (event.timeStamp - held.timeStamp >= HOLD_MS) stopTalking();
    held = undefined;
  };
  document.addEventListener("keydown", onKeyDown, { signal });
  document.addEventListener("keyup", onRelease, { signal });
  // A key that is released in another window sends no event here.
  addEventListener("blur", onRelease, { signal });
}

/**
 * Gives a button a shortcut. The style sheet shows the letter.
 * @param {string} letter
 * @param {HTMLButtonElement} control
 */
export function withKey(letter, control) {
  control.setAttribute("aria-keyshortcuts", letter);
  return control;
}
