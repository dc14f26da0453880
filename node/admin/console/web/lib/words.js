// Plain words for values that the API gives in its own terms.

/** The priority of a DJ who is added in the console. The mount's own encoder has 0. */
const USUAL_PRIORITY = 10;

/**
 * Describes what a DJ's priority does.
 * @param {number} priority
 */
export function priorityText(priority) {
  if (priority < 0) return "Gives way to the encoder";
  if (priority === 0) return "Equal to the encoder";
  if (priority === USUAL_PRIORITY) return "Normal";
  return `${priority > USUAL_PRIORITY ? "Before" : "After"} normal DJs (${priority})`;
}

/**
 * Names a rejected setting by its label. The API starts its message with the setting's key, or with the item's name
 * and then the key.
 * @template {Error} Failure
 * @param {Failure} error
 * @param {string[]} keys
 * @param {string} label
 */
export function withLabel(error, keys, label) {
  // A key of one word, followed by its rejected value, looks like an item with its name.
  for (const pattern of [/^(\w+ "[^"]*": )([\w-]+)([ :].*)$/s, /^()([\w-]+)([ :].*)$/s]) {
    const [, subject, word, rest] = pattern.exec(error.message) ?? [];
    if (keys.includes(word)) return Object.assign(error, { message: subject + label + rest });
  }
  return error;
}

/** @param {string} text */
export const capitalized = text => text.charAt(0).toUpperCase() + text.slice(1);

/**
 * A label for a name that has none, such as a setting of a later release.
 * @param {string} key
 */
export const keyText = key => capitalized(key.replaceAll(/[-_]/g, " "));
