// Three ways to hear a mount in an <audio> or a <video>, the best first. Each plays until `signal`, or throws `Unsupported`.

const Source = window.MediaSource ?? window.ManagedMediaSource;
// What is in hand before it begins, and before it goes on after running dry: a machine's death takes up to four seconds.
const CUSHION_S = 5;
// On a mount with a short delay, that amount is at most this share of the delay.
const START_SHARE = 0.75;
// A shorter surplus at the start is not worth a seek.
const SKIP_MIN_S = 0.25;
// What was heard is kept so long; with more than this in hand, the sound has stood still, and it goes on nearer to now.
const BEHIND_S = 10, AHEAD_MAX_S = 45;
// A plain stream that does not move for so long is asked for anew.
const STALL_MS = 8000;

// The first of these events; it fails on `error`, and ends with `signal`.
function once(target, name, signal) {
  return new Promise((resolve, reject) => {
    const listening = new AbortController(), options = { signal: listening.signal };
    const settle = how => () => { listening.abort(); how(new Error(name + " failed")); };
    target.addEventListener(name, settle(resolve), options);
    target.addEventListener("error", settle(reject), options);
    signal.addEventListener("abort", settle(reject), options);
    if (signal.aborted) settle(reject)();
  });
}

// A source buffer keeps the kinds of tracks with which it started.
const tracksOf = type => type.startsWith("audio/") ? "audio" : type.includes(",") ? "both" : "video";

// From the numbered stream: no frame is lost when a node dies. `onTitle` gets each title with the time at which it is heard.
async function playNumbered(audio, home, query, isNew, onTitle, signal) {
  if (!Source) throw new Unsupported();
  const source = new Source(), url = URL.createObjectURL(source);
  // An iPhone opens no source without it.
  audio.disableRemotePlayback = true;
  audio.src = url;
  try { await once(source, "sourceopen", signal); } finally { URL.revokeObjectURL(url); }
  // Only where nothing else will do: WebKit says that it takes packed audio, and then does not.
  const packed = Source.isTypeSupported('audio/mp4; codecs="mp3"') ? [] : ["audio/mpeg"];
  const change = (how, ...what) => { buffer[how](...what); return once(buffer, "updateend", signal); };
  let buffer, type, endS = 0, heldBack = [], skipS;
  const delay = new DelayControl(audio);
  const timeline = audio instanceof HTMLVideoElement ? new VideoTimeline(audio) : null;
  const removePlayed = async () => {
    const hasOldAudio = buffer?.buffered.length && buffer.buffered.start(0) < audio.currentTime - 2 * BEHIND_S;
    const untilS = timeline ? timeline.takePlayed() : hasOldAudio && audio.currentTime - BEHIND_S;
    if (untilS) await change("remove", 0, untilS);
  };
  // A phone's buffer may be smaller than the burst of a video. Playback frees space at the next key frame.
  const append = async data => {
    for (const began = Date.now(); ; await removePlayed()) {
      try { return await change("appendBuffer", data); } catch (error) {
        if (error.name !== "QuotaExceededError" || Date.now() - began > 2 * STALL_MS) throw error;
      }
      await pause(500, signal);
    }
  };
  for await (const next of pieces(home, query, [...packed, "video"], isNew, signal)) {
    if (next.content_type && !Source.isTypeSupported(next.content_type)) throw new UnsupportedFormat();
    const tracks = next.content_type && tracksOf(next.content_type), before = type ?? heldBack[0]?.content_type;
    if (tracks && (before ? tracks !== tracksOf(before) : (tracks !== "audio") !== Boolean(timeline))) {
      // Play the rest of the buffer first.
      if (buffer) await pause(1000 * (endS - audio.currentTime), signal);
      throw new TracksChanged(tracks !== "audio");
    }
    heldBack.push(next);
    const inHandS = endS - audio.currentTime, delayS = next.timing.delay_s;
    // The stream starts at a key frame, which may be earlier than the delay requires.
    skipS ??= next.timing.skip_s < SKIP_MIN_S ? 0 : next.timing.skip_s;
    if (inHandS < 0.25 && heldBack.reduce((sum, piece) => sum + piece.duration_s, 0) < skipS + Math.min(CUSHION_S, START_SHARE * delayS)) continue;
    for (const piece of heldBack.splice(0)) {
      if (piece.content_type) {
        const isOther = type !== undefined && type !== piece.content_type;
        type = piece.content_type;
        buffer ??= source.addSourceBuffer(type);
        if (isOther) buffer.changeType(type);
        // Each connection counts from 0. Packed audio does not count at all, and just goes on.
        if (!packed.includes(type)) Object.assign(buffer, { mode: "segments", timestampOffset: endS - piece.start_s });
        else if (isOther) buffer.timestampOffset = endS;
      }
      if (piece.title !== undefined) onTitle(piece.title, piece.url, endS);
      if (timeline) buffer.timestampOffset = timeline.place(piece, endS);
      await append(piece.data);
      endS += piece.duration_s;
      if (skipS && endS > skipS + SKIP_MIN_S) [audio.currentTime, skipS] = [skipS, 0];
    }
    if (endS - audio.currentTime > AHEAD_MAX_S) audio.currentTime = endS - delayS;
    delay.update(endS - audio.currentTime, delayS);
    timeline?.skipGap();
    await removePlayed();
  }
}

// From a URL that the browser plays by itself, until that ends or stands still.
async function playUrl(audio, url, signal) {
  audio.src = url;
  for (let before = 0, stillMs = 0; stillMs < STALL_MS && !audio.ended && !signal.aborted; before = audio.currentTime) {
    if (audio.error) throw audio.error.code === MediaError.MEDIA_ERR_SRC_NOT_SUPPORTED ? new Unsupported() : audio.error;
    await pause(500, signal);
    // A new mount's playlist is held for twice as long.
    stillMs = audio.currentTime === before ? stillMs + (before ? 500 : 200) : 0;
  }
}

async function playHls(audio, home, query, _isNew, _onTitle, signal) {
  if (!audio.canPlayType("application/vnd.apple.mpegurl")) throw new Unsupported();
  await playUrl(audio, home + ".m3u8" + (query && "?" + query), signal);
}

const playPlain = (audio, home, query, isNew, _onTitle, signal) => playUrl(audio, `${home}?${query && query + "&"}${isNew ? "" : "intro=0&"}_player=${Date.now()}`, signal);

// Plays the mount at `home` in the best way that works, and begins anew when that breaks: then `onTitle` gets null.
// Throws `Kicked`, `TracksChanged`, `UnsupportedFormat`, and what `play()` refuses.
async function keepPlaying(audio, home, query, isNew, onTitle, signal) {
  let ways = [playNumbered, playHls, playPlain], formatErrors = 0;
  // The player requests the mount's intro only until the listener has heard something.
  audio.addEventListener("playing", () => { isNew = false; }, { once: true, signal });
  for (let way = 0, failures = 0; !signal.aborted; ) {
    onTitle(null);
    const began = Date.now(), playing = ways[way](audio, home, query, isNew, onTitle, signal);
    // At once, while the click still counts.
    const refused = new Promise((_, reject) => {
      if (audio.getAttribute("src")) audio.play().catch(error => error.name === "NotAllowedError" && reject(error));
    });
    const error = await Promise.race([playing, refused]).catch(error => error);
    // Only a URL that the browser plays by itself can make it prompt for a login.
    if (error instanceof NeedsLogin) { [ways, way] = [[playPlain], 0]; continue; }
    if (error instanceof Unsupported && ways.length === 1) throw new Denied();
    if (error instanceof Kicked || error instanceof TracksChanged || error?.name === "NotAllowedError") throw error;
    // A browser also reports an unreachable URL as unsupported, so the format is at fault only if two rounds play nothing.
    if (error instanceof UnsupportedFormat) formatErrors++;
    else if (audio.currentTime > 0) formatErrors = 0;
    if (formatErrors > 1 && error instanceof Unsupported && ways[way] === playPlain) throw new UnsupportedFormat();
    failures = Date.now() - began > 2 * STALL_MS + RETRY_MS[1] ? 0 : failures + 1;
    if (error instanceof Unsupported || failures % 3 === 2) way = (way + 1) % ways.length;
    if (!(error instanceof Unsupported) || way === 0) await pause(backOff(failures), signal);
  }
}

