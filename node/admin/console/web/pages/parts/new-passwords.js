// Hands a new mount password to the page that shows it. The password is never put into the address or into storage.

/** @type {{mount: string, password: string} | undefined} */
let pending;

/**
 * @param {string} mount
 * @param {string} password
 */
export function handOverPassword(mount, password) {
  pending = { mount, password };
}

/** @param {string} mount */
export function takePassword(mount) {
  const password = pending?.mount === mount ? pending.password : undefined;
  pending = undefined;
  return password;
}
