// The client for /api/v1/. Paths are relative to that prefix. The namespace `Api` is in ../../api.d.ts.

import {
  credentialsFor,
  failOver,
  isHomeNode,
  isReachable,
  nodeBase,
  nodeSignal,
  whileTransferring,
} from "./connection.js";
import { h } from "./dom.js";
import { plainWords } from "./messages.js";

/** Longer than a node waits for a majority, so that the node's own explanation arrives first. */
const TIMEOUT_MS = 15_000;
/** For uploads and downloads. A dead node is detected sooner, by the connection check. */
const TRANSFER_TIMEOUT_MS = 30 * 60_000;
/** The largest page that the API returns. */
const PAGE_ITEMS = 1000;
/** The browser needs the object URL only until the download has started. */
const OBJECT_URL_LIFETIME_MS = 60_000;
const TOO_FEW_SERVERS =
  "Nothing was changed, because too few servers are reachable. Start the missing servers or fix their network, and try again.";

/**
 * The paths that support a method. `{}` stands for a parameter, as in the result of `apiPath`.
 * @template {string} Method
 * @template [Key=keyof Api.Operations]
 * @typedef {Key extends `${Method} ${infer Path}` ? Path : never} Paths
 */
/**
 * @template {string} Method
 * @template {string} Path
 * @typedef {Api.Operations[`${Method} ${Path}` & keyof Api.Operations]} Operation
 */
/**
 * @template {readonly unknown[]} Segments
 * @typedef {Segments extends readonly [infer First, ...infer Rest]
 *   ? `${string extends First ? "{}" : First extends string ? First : "{}"}${Rest extends [] ? "" : `/${Joined<Rest>}`}`
 *   : never} Joined
 */
/**
 * @template {string} Method
 * @template {string} Path
 * @template [Parameters=Operation<Method, Path>["query"]]
 * @typedef {Omit<Options, "query" | "body"> & {query?: {[Name in keyof Parameters]: Parameters[Name] | null}}} OptionsOf
 */
/**
 * @template {string} Method
 * @typedef {<Path extends Paths<Method>>(path: Path, options?: OptionsOf<Method, Path>)
 *   => Promise<Operation<Method, Path>["reply"]>} Call
 */
/**
 * @template {string} Method
 * @typedef {<Path extends Paths<Method>>(path: Path, body?: Operation<Method, Path>["body"], options?: OptionsOf<Method, Path>)
 *   => Promise<Operation<Method, Path>["reply"]>} CallWithBody
 */
/**
 * @typedef {object} Options
 * @property {object} [query]
 * @property {AbortSignal} [signal]
 * @property {string | null} [etag] Sent as If-Match.
 * @property {number} [timeoutMs]
 * @property {unknown} [body] A Blob is sent as it is, anything else as JSON.
 * @property {boolean} [isConfirmed] The user has agreed to all consequences of the change.
 * @property {string} [filename] For downloads whose response names no file.
 */

export class ApiError extends Error {
  /**
   * @param {number} status 0 if no response arrived.
   * @param {string} message
   * @param {Partial<Api.Problem>} [problem]
   */
  constructor(status, message, { field, advice, consequences } = {}) {
    super(message);
    this.status = status;
    /** The rejected field of the request, if one is to blame. */
    this.field = field;
    this.advice = advice;
    /** What else the change would do, if it needs a confirmation. */
    this.consequences = consequences;
  }
}

/** @type {(consequences: string[]) => Promise<boolean>} */
let confirmConsequences = async () => false;

/**
 * Sets the function that asks the user before a change with consequences is saved.
 * @param {typeof confirmConsequences} confirm
 */
export function onConsequences(confirm) {
  confirmConsequences = confirm;
}

/**
 * A sentence that describes any caught value.
 * @param {unknown} error
 */
export function errorText(error) {
  const text = plainWords(error instanceof Error ? error.message : String(error)).trim();
  return (
    text.replace(/^(?!radioctl|autoradio|ffmpeg)[a-z](?=[a-z]*[ :,])/, first => first.toUpperCase()) +
    (/[.!?]$/.test(text) ? "" : ".")
  );
}

/**
 * Whether the error only reports that the user left the page, or declined the consequences of a change.
 * @param {unknown} error
 */
export function isAbort(error) {
  return error instanceof DOMException && error.name === "AbortError";
}

/**
 * Encodes and joins the segments of a path.
 * @type {<const Segments extends (string | number)[]>(...segments: Segments) => Joined<Segments>}
 */
export const apiPath = (...segments) => /** @type {never} */ (segments.map(encodeURIComponent).join("/"));

/**
 * The API path of a mount, or of a resource below it.
 * @type {<const Segments extends (string | number)[]>(mount: string, ...segments: Segments) => Joined<["mounts", string, ...Segments]>}
 */
export const mountPath = (mount, ...segments) => apiPath("mounts", mount.replace(/^\//, ""), ...segments);

/**
 * @param {string} path
 * @param {object} [query]
 */
function url(path, query = {}) {
  const result = new URL(`${nodeBase()}/api/v1/${path}`);
  for (const [name, value] of Object.entries(query)) {
    if (value !== null && value !== undefined) result.searchParams.set(name, String(value));
  }
  return result.href;
}

/**
 * @param {Response} response
 * @param {string} path
 */
async function toError(response, path) {
  const isJson = response.headers.get("Content-Type")?.includes("json");
  /** @type {Partial<Api.Problem>} */
  const problem = isJson ? JSON.parse(await response.text()) : {};
  // A logout's response also explains what happened to the session.
  if (problem.code === "no_majority" && path !== "session") return new ApiError(response.status, TOO_FEW_SERVERS);
  const fallback = `The server responded with status ${response.status}. Try again in a moment.`;
  return new ApiError(response.status, problem.reason || problem.detail || problem.title || fallback, problem);
}

/**
 * @param {string} method
 * @param {string} path
 * @param {Options} options
 */
function send(method, path, { query, signal, etag, timeoutMs, body, isConfirmed }) {
  const { credentials, headers } = credentialsFor(nodeBase());
  const isRaw = body instanceof Blob;
  if (etag) headers["If-Match"] = etag;
  if (method !== "GET") headers["Autoradio-Confirm"] = isConfirmed ? "yes" : "ask";
  if (body !== undefined) headers["Content-Type"] = isRaw ? "application/octet-stream" : "application/json";
  const timeout = AbortSignal.timeout(timeoutMs ?? TIMEOUT_MS);
  return fetch(url(path, query), {
    method,
    credentials,
    headers,
    cache: "no-store",
    body: isRaw ? body : JSON.stringify(body),
    signal: AbortSignal.any([nodeSignal(), timeout, ...(signal ? [signal] : [])]),
  });
}

/**
 * Sends a request and reads its response. A read that fails is retried once, at another node if necessary. A change is
 * never retried, because the first attempt may have been applied.
 * @template T
 * @param {string} method
 * @param {string} path
 * @param {Options} options
 * @param {(response: Response) => Promise<T>} read
 * @returns {Promise<T>}
 */
async function exchange(method, path, options, read) {
  for (let mayRetry = method === "GET"; ; mayRetry = false) {
    try {
      const response = await send(method, path, options);
      if (!response.ok) throw await toError(response, path);
      return await read(response);
    } catch (error) {
      options.signal?.throwIfAborted();
      if (error instanceof ApiError) {
        if (error.consequences && !options.isConfirmed) {
          if (!(await confirmConsequences(error.consequences))) throw new DOMException("Cancelled", "AbortError");
          return exchange(method, path, { ...options, isConfirmed: true }, read);
        }
        // The check shows the login page if the session has ended.
        if (error.status === 401) await failOver();
        throw error;
      }
      await failOver();
      if (mayRetry && isReachable()) continue;
      throw new ApiError(
        0,
        method === "GET" || path === "session"
          ? "The server did not respond. Check your network connection, and try again."
          : "The server did not respond, so the change may not have been saved. Check the result, and try again.",
      );
    }
  }
}

/**
 * An exchange with a large body in either direction.
 * @type {typeof exchange}
 */
const transfer = (method, path, options, read) =>
  whileTransferring(() => exchange(method, path, { timeoutMs: TRANSFER_TIMEOUT_MS, ...options }, read));

/**
 * `never` fits the type that the caller's operation declares.
 * @type {(response: Response) => Promise<never>}
 */
async function readJson(response) {
  const text = await response.text();
  return /** @type {never} */ (text ? JSON.parse(text) : null);
}

/** @type {Call<"GET">} */
const get = (path, options = {}) => exchange("GET", path, options, readJson);

/** @type {<Method extends string>(method: Method) => CallWithBody<Method>} */
const withBody =
  method =>
  (path, body, options = {}) =>
    (body instanceof Blob ? transfer : exchange)(method, path, { ...options, body }, readJson);

/**
 * The items of all pages.
 * @template {Paths<"GET">} Path
 * @param {Path} path
 * @param {OptionsOf<"GET", Path>} [options]
 * @returns {Promise<Operation<"GET", Path>["reply"] extends {items: infer Items} ? Items : never>}
 */
async function all(path, options = {}) {
  const items = [];
  let cursor = /** @type {string | null} */ (null);
  do {
    const query = { limit: PAGE_ITEMS, ...options.query, cursor };
    const page = /** @type {{items: unknown[], next_cursor: string | null}} */ (
      await exchange("GET", path, { ...options, query }, readJson)
    );
    items.push(...page.items);
    cursor = page.next_cursor;
  } while (cursor);
  return /** @type {never} */ (items);
}

/** @param {Response} response */
function filenameOf(response) {
  const header = response.headers.get("Content-Disposition") ?? "";
  const encoded = /filename\*=UTF-8''([^;]+)/i.exec(header)?.[1];
  return encoded ? decodeURIComponent(encoded) : /filename="?([^";]+)/i.exec(header)?.[1];
}

/** @type {<Path extends Paths<"GET">>(path: Path, options?: OptionsOf<"GET", Path>) => Promise<void>} */
function download(path, options = {}) {
  return transfer("GET", path, options, async response => {
    const href = URL.createObjectURL(await response.blob());
    h("a", { href, download: filenameOf(response) ?? options.filename ?? "download" }).click();
    setTimeout(() => URL.revokeObjectURL(href), OBJECT_URL_LIFETIME_MS);
  });
}

export const api = {
  url,
  get,
  all,
  download,
  post: withBody("POST"),
  put: withBody("PUT"),
  patch: withBody("PATCH"),
  /** @type {Call<"DELETE">} */
  delete: (path, options = {}) => exchange("DELETE", path, options, readJson),
  /** @type {<Path extends Paths<"GET">>(path: Path, options?: OptionsOf<"GET", Path>) => Promise<{data: Operation<"GET", Path>["reply"], etag: string | null}>} */
  read: (path, options = {}) =>
    exchange("GET", path, options, async response => ({
      data: await readJson(response),
      etag: response.headers.get("ETag"),
    })),
  /** @type {<Path extends Paths<"GET">>(path: Path, options?: OptionsOf<"GET", Path>) => Promise<Blob>} */
  blob: (path, options = {}) => transfer("GET", path, options, response => response.blob()),
  /**
   * A URL for a media element. After a failover, such an element cannot send the login, so the file is fetched whole.
   * @type {<Path extends Paths<"GET">>(path: Path, options?: OptionsOf<"GET", Path>) => Promise<string>}
   */
  mediaUrl: async (path, options = {}) =>
    isHomeNode()
      ? url(path, options.query)
      : URL.createObjectURL(await transfer("GET", path, options, response => response.blob())),
};
