// A mount's numbered stream, from whichever node has it (docs/streaming/player.md).

// Applies until a node's first line says otherwise. A node that sends nothing for `timeout_s` is dead, or cut off from the source.
const DEFAULT_TIMING = { delay_s: 10, timeout_s: 2.5, skip_s: 0 };
// On a slow line, or while the source is away, each try is given longer than the one before, up to this.
const QUIET_MAX_MS = 10000;
// When all nodes have failed in a row: the first wait, and the longest.
const RETRY_MS = [500, 8000];
// Longer than any line and any piece.
const UNREAD_BYTES_MAX = 32 << 20;

// The mount has no numbered stream, or this browser cannot play it.
class Unsupported extends Error {}
// The mount is on air, so its format is the cause.
class UnsupportedFormat extends Unsupported {}
// The stream has gained or lost a track, or needs the other kind of media element.
class TracksChanged extends Error {
  constructor(hasVideo) {
    super();
    this.hasVideo = hasVideo;
  }
}
// An operator or an access rule has disconnected this listener.
class Kicked extends Error {}
// An access rule rejects this listener.
class Denied extends Kicked {}
// The mount needs a username and a password.
class NeedsLogin extends Denied {}

function pause(ms, signal) {
  return new Promise(resolve => {
    const done = () => { clearTimeout(timer); signal.removeEventListener("abort", done); resolve(); };
    const timer = setTimeout(done, signal.aborted ? 0 : ms);
    signal.addEventListener("abort", done);
  });
}

// So that listeners who lost their node together do not come back together.
const backOff = failures => Math.min(RETRY_MS[0] * 2 ** failures, RETRY_MS[1]) * (0.5 + Math.random() / 2);

// What one node sends: lines of JSON, each with the bytes that follow it as `data`.
async function* records(url, quietMs, signal) {
  const own = new AbortController(), abort = () => own.abort();
  const inTime = async (promise, leastMs = 0) => {
    const timer = setTimeout(abort, Math.max(leastMs, quietMs()));
    try { return await promise; } finally { clearTimeout(timer); }
  };
  signal.addEventListener("abort", abort);
  try {
    // Connecting takes several round trips.
    const answer = await inTime(fetch(url, { signal: own.signal, credentials: "omit", cache: "no-store" }), 1000 * DEFAULT_TIMING.timeout_s);
    if (answer.status === 415) throw new UnsupportedFormat();
    if (answer.status === 401) throw new NeedsLogin();
    if (answer.status === 403) throw new Denied();
    if (answer.headers.get("content-type") !== "application/vnd.autoradio.numbered") throw new Error(answer.status);
    const reader = answer.body.getReader();
    let unread = new Uint8Array();
    const more = async () => {
      const { value, done } = await inTime(reader.read());
      if (done || unread.length > UNREAD_BYTES_MAX) throw new Error("the stream has ended");
      const both = new Uint8Array(unread.length + value.length);
      both.set(unread);
      both.set(value, unread.length);
      unread = both;
    };
    for (;;) {
      while (!unread.includes(10)) await more();
      const start = unread.indexOf(10) + 1, head = JSON.parse(new TextDecoder().decode(unread.subarray(0, start)));
      const end = start + (head.bytes ?? 0);
      while (unread.length < end) await more();
      const data = unread.subarray(start, end);
      unread = unread.subarray(end);
      yield { ...head, data };
    }
  } finally {
    signal.removeEventListener("abort", abort);
    abort();
  }
}

// The pieces of the mount at `home`, each once and in order, until `signal`. `packed`: the types that may come as they are.
// If `isNew`, the mount's intro comes first.
async function* pieces(home, query, packed, isNew, signal) {
  // On a mount with access rules, the nodes recognize this listener by `_player` after a failover.
  const credentials = [`_player=${Math.random().toString(36).slice(2)}`, query].filter(Boolean).join("&");
  let nodes = [home], after = "now", failures = 0, timing = DEFAULT_TIMING;
  // The number of intro pieces received, so that another node can continue the intro. The first live piece clears it.
  let intro = isNew ? 0 : undefined;
  while (!signal.aborted) {
    const node = nodes[0], quietMs = () => Math.min(1000 * timing.timeout_s * (1 + Math.floor(failures / nodes.length)), QUIET_MAX_MS);
    try {
      const start = intro === undefined ? `after=${after}` : `after=now&_intro=${intro}`;
      for await (const record of records(`${node}?${start}&packed=${packed}&${credentials}`, quietMs, signal)) {
        if (record.end) throw new Kicked();
        // The answering node is the last of these, and the name of all comes after it: the browser may remember its address.
        if (record.nodes) nodes = [...new Set([node, ...record.nodes, home])];
        if (record.delay_s) timing = record;
        if (!record.after) continue;
        [after, intro, failures] = [record.after, record.intro, 0];
        yield { ...record, timing };
      }
    } catch (error) {
      if (error instanceof Unsupported || error instanceof Kicked) throw error;
    }
    nodes.push(nodes.shift());
    if (++failures % nodes.length === 0) await pause(backOff(failures / nodes.length - 1), signal);
  }
}

