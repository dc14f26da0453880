// Chooses the language of the player's labels.

/**
 * Returns the code of the first known language: `requested`, then the browser's preferences, then English.
 * @param {string[]} known
 * @param {string | null} requested A tag such as `pt-BR`.
 */
// eslint-disable-next-line no-unused-vars -- The node joins this file with element.js, which calls the function.
function chooseLanguage(known, requested) {
  const codes = [requested ?? "", ...navigator.languages].map(tag => tag.split("-")[0].toLowerCase());
  return codes.find(code => known.includes(code)) ?? "en";
}
