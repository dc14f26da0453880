// Keeps a DJ's own files in the browser's storage while they are in the list, because a page cannot open them again.

const STORE = "files";
/** A tab that was closed leaves its files behind. */
const KEPT_MS = 2 * 86_400_000;

/** @type {Promise<IDBDatabase> | undefined} */
let database;
let lastId = 0;

/**
 * @template T
 * @param {IDBRequest<T>} request
 * @returns {Promise<T>}
 */
const resultOf = request =>
  new Promise((resolve, reject) => {
    request.addEventListener("success", () => resolve(request.result));
    request.addEventListener("error", () => reject(request.error));
  });

async function open() {
  const request = indexedDB.open("autoradio-dj");
  request.addEventListener("upgradeneeded", () => request.result.createObjectStore(STORE));
  return resultOf(request);
}

/**
 * Resolves to undefined if the storage is blocked or full. A file then lasts only until the next reload.
 * @template T
 * @param {(store: IDBObjectStore) => IDBRequest<T>} action
 */
async function withStore(action) {
  try {
    return await resultOf(action((await (database ??= open())).transaction(STORE, "readwrite").objectStore(STORE)));
  } catch (error) {
    if (error instanceof DOMException) return undefined;
    throw error;
  }
}

/**
 * Returns the file's id, which is the time at which it was saved.
 * @param {File} file
 */
export function saveFile(file) {
  const id = (lastId = Math.max(Date.now(), lastId + 1));
  void withStore(store => store.put(file, id));
  return id;
}

/** @type {(id: number) => Promise<File | undefined>} */
export const savedFile = id => withStore(store => store.get(id));

/** @param {number} id */
export const deleteFile = id => withStore(store => store.delete(id));

export const deleteOldFiles = () => withStore(store => store.delete(IDBKeyRange.upperBound(Date.now() - KEPT_MS)));
