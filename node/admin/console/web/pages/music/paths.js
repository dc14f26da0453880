// Paths in the library, and the addresses of the pages that show them.

/**
 * The folder that contains a file or a folder; empty at the top of the library.
 * @param {string} path
 */
export const parentOf = path => path.slice(0, Math.max(0, path.lastIndexOf("/")));

/** @param {string} path */
export const nameOf = path => path.slice(path.lastIndexOf("/") + 1);

/**
 * The folders above a path, starting with the top of the library.
 * @param {string} path
 * @returns {string[]}
 */
export const ancestorsOf = path => (path ? [...ancestorsOf(parentOf(path)), parentOf(path)] : []);

/**
 * A folder's path as the node spells it.
 * @param {string} typed
 */
export const cleanFolder = typed => typed.trim().normalize("NFC").split("/").filter(Boolean).join("/");

/** @param {string} folder */
export const folderHref = folder => (folder ? `#/music?${new URLSearchParams({ folder })}` : "#/music");

/** @param {{id: string}} track */
export const trackHref = ({ id }) => `#/music/track/${id}`;
