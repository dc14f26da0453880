// <autoradio-player mount="/live.mp3">: play, volume, title, cover, "live" (docs/streaming/player.md).

const SERVER = new URL(document.currentScript?.src || location.href).origin;
// How often the title is asked for, where it does not come with the sound.
const TITLE_EVERY_MS = 15000;
const STYLE = `
:host { display: block; container-type: inline-size; }
:host([hidden]), [hidden] { display: none !important; }
.frame { display: flex; flex-direction: column; max-height: var(--autoradio-max-height, none); }
.frame:fullscreen { --autoradio-radius: 0; background: #000; }
.frame:fullscreen video { flex: 1; }
video { width: 100%; min-height: 0; aspect-ratio: 16 / 9; background: #000; border-radius: var(--autoradio-radius, .5em) var(--autoradio-radius, .5em) 0 0; }
video:not([hidden]) + .box { border-top-left-radius: 0; border-top-right-radius: 0; }
.box { display: flex; flex-wrap: wrap; align-items: center; gap: .3em .75em; padding: .6em; color: var(--autoradio-color, #1c1c1a);
  background: var(--autoradio-background, #fff); border: var(--autoradio-border, 1px solid #c8c8c0); border-radius: var(--autoradio-radius, .5em); }
button { flex: none; width: 3em; height: 3em; font: inherit; border: 0; border-radius: 50%; cursor: pointer; display: grid; place-items: center;
  background: var(--autoradio-accent, var(--station-color, #14713c)); color: var(--autoradio-on-accent, #fff); }
button::before { content: ""; width: 1.1em; height: 1.1em; background: currentColor; forced-color-adjust: none; clip-path: polygon(15% 0, 100% 50%, 15% 100%); }
button.stop::before { clip-path: none; }
button.fullscreen { width: 2.75em; height: 2.75em; background: none; color: inherit; }
button.fullscreen::before { box-sizing: border-box; background: none; border: .15em solid;
  clip-path: polygon(evenodd, 0 0, 35% 0, 35% 100%, 0 100%, 0 65%, 100% 65%, 100% 100%, 65% 100%, 65% 0, 100% 0, 100% 35%, 0 35%); }
:focus-visible { outline: 3px solid var(--autoradio-accent, var(--station-color, #14713c)); outline-offset: 2px; }
img { flex: none; width: 3em; height: 3em; object-fit: cover; border-radius: calc(var(--autoradio-radius, .5em) / 2); }
.text { flex: 1; min-width: 0; }
.text > div { overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }
.text > .message { white-space: normal; font-size: .8em; }
.name { font-weight: 600; }
.state { font-size: .8em; margin-inline-start: .6em; }
.state.live::before { content: ""; display: inline-block; width: .6em; height: .6em; margin-inline-end: .35em; border-radius: 50%; background: var(--autoradio-live, #d22); }
.shows { flex: 0 0 100%; min-width: 0; display: flex; gap: 1em; font-size: .8em; line-height: 1.3; white-space: nowrap; }
.shows span { overflow: hidden; text-overflow: ellipsis; }
.shows span:empty { display: none; }
.show-now { font-weight: 600; }
.schedule { margin-inline-start: auto; color: inherit; }
input { width: 6em; accent-color: var(--autoradio-accent, var(--station-color, #14713c)); }
@container (max-width: 24em) { input { width: 3.5em; } }`;

class Player extends HTMLElement {
  static observedAttributes = ["mount", "name", "cover", "video", "lang"];
  // The element that plays, for pages that want its events.
  audio = document.createElement("audio");
  // It plays video mounts. Audio keeps its own element, because phones pause a <video> when the screen locks.
  video;
  #media = this.audio;
  #parts = {};
  // While it plays, or tries to.
  #playing = null;
  // Titles that have come and are not heard yet; null while none come with the sound.
  #coming = null;
  #now = {};
  #timer = 0;
  #shows = new Shows(() => this.#draw());

  constructor() {
    super();
    const root = this.attachShadow({ mode: "open" });
    // No markup and no <style>: a page's Content-Security-Policy has no say in these.
    const add = (parent, tag, name, properties) => {
      const made = this.#parts[name] = Object.assign(document.createElement(tag), { className: name }, properties);
      made.setAttribute("part", name);
      return parent.appendChild(made);
    };
    try {
      const sheet = new CSSStyleSheet();
      sheet.replaceSync(STYLE);
      root.adoptedStyleSheets = [sheet];
    } catch {
      // Safari before 16.4.
      add(root, "style", "style", { textContent: STYLE });
    }
    const frame = add(root, "div", "frame");
    this.video = add(frame, "video", "video", { hidden: true, playsInline: true,
      onclick: () => this.#playing || this.play(), ondblclick: () => this.#toggleFullscreen() });
    const box = add(frame, "div", "box");
    add(box, "button", "button", { type: "button", onclick: () => this.#playing ? this.stop() : this.play() });
    const cover = add(box, "img", "cover", { alt: "", hidden: true, referrerPolicy: "no-referrer" });
    cover.onload = cover.onerror = event => { cover.hidden = event.type === "error"; };
    const text = add(box, "div", "text"), heading = add(text, "div", "heading");
    add(heading, "span", "name");
    add(heading, "span", "state").setAttribute("role", "status");
    add(text, "div", "title");
    add(text, "div", "message").setAttribute("aria-live", "polite");
    add(box, "input", "volume", { type: "range", min: 0, max: 100, step: 5, value: 100,
      oninput: event => { this.audio.volume = this.video.volume = event.target.value / 100; } });
    add(box, "button", "fullscreen", { type: "button", hidden: true, onclick: () => this.#toggleFullscreen() });
    const shows = add(box, "div", "shows", { hidden: true });
    for (const name of ["show-now", "show-next"]) add(shows, "span", name, { dir: "auto" });
    add(shows, "a", "schedule", { target: "_blank", rel: "noopener" });
    frame.onfullscreenchange = () => this.#draw();
    box.setAttribute("role", "group");
    root.append(this.audio);
    this.audio.addEventListener("loadstart", () => this.#switchToVideo());
    for (const media of [this.audio, this.video]) {
      for (const name of ["playing", "waiting", "timeupdate"]) media.addEventListener(name, () => this.#draw());
      // By a headset's button, or a call: a live stream is not paused, but left.
      media.addEventListener("pause", () => { if (media === this.#media && media.paused && !media.ended && !media.error) this.stop(); });
    }
  }

  connectedCallback() {
    this.#timer = setInterval(() => this.#ask(), TITLE_EVERY_MS);
    this.#followShows();
    this.#draw();
  }

  disconnectedCallback() {
    clearInterval(this.#timer);
    this.#timer = 0;
    this.#followShows();
    this.stop();
  }

  attributeChangedCallback(name, before, value) {
    if (name === "mount" && before !== value) {
      this.#now = {};
      this.#ask();
      this.#followShows();
      if (this.#playing) this.play();
    }
    this.#draw();
  }

  play() {
    this.stop();
    // Safari lets an element start later only if it was loaded during a click.
    for (const media of [this.audio, this.video]) media.load();
    this.#start(this.#expectsVideo(), true);
  }

  #start(hasVideo, isNew) {
    this.stop();
    if (!this.getAttribute("mount")) return;
    this.#media = hasVideo ? this.video : this.audio;
    const playing = this.#playing = new AbortController();
    const onTitle = (title, cover, atS) => title === null ? this.#coming = null : (this.#coming ??= []).push({ title, cover: cover?.startsWith("/api/covers/") ? SERVER + cover : cover, atS });
    const query = (this.getAttribute("query") ?? "").replace(/^\?/, "");
    this.#now.isDenied = this.#now.isUnsupported = false;
    keepPlaying(this.#media, SERVER + this.#path(), query, isNew, onTitle, playing.signal).catch(error => {
      if (this.#playing !== playing) return;
      if (error instanceof TracksChanged) {
        this.#now.hasVideo = error.hasVideo;
        return this.#start(error.hasVideo, isNew && this.#media.currentTime === 0);
      }
      this.#now.isUnsupported = error instanceof UnsupportedFormat;
      this.#now.isDenied = error instanceof Denied;
      this.stop();
    });
    navigator.mediaSession?.setActionHandler("play", () => this.play());
    this.#draw();
  }

  stop() {
    if (!this.#playing) return;
    this.#playing.abort();
    this.#playing = this.#coming = null;
    this.#media.removeAttribute("src");
    this.#media.load();
    this.#draw();
  }

  /** The label with this key, in the listener's language. @param {string} key */
  word(key) {
    return this.getAttribute("label-" + key) ?? WORDS[this.#language()][key];
  }

  #language() {
    return chooseLanguage(Object.keys(WORDS), this.getAttribute("lang"));
  }

  /** @param {"json" | "html"} format */
  #scheduleUrl(format) {
    return `${SERVER}/api/schedule.${format}?mount=${this.#path()}`;
  }

  #followShows() {
    this.#shows.follow(this.#timer && this.getAttribute("mount") ? this.#scheduleUrl("json") : null);
  }

  /** @param {(part: HTMLElement, text: string) => void} write */
  #drawShows(write) {
    const { frame, shows, schedule } = this.#parts, { now, next, color } = this.#shows.reply ?? {}, language = this.#language();
    frame.lang = language;
    frame.style.setProperty("--station-color", color ?? "");
    shows.hidden = !now && !next;
    if (shows.hidden) return;
    write(this.#parts["show-now"], now ? `${this.word("now")}: ${now.name}` : "");
    // The browser's own formats apply, unless the page chooses the language.
    write(this.#parts["show-next"], this.#shows.nextText(this.hasAttribute("lang") ? [language] : []));
    write(schedule, this.word("schedule"));
    schedule.href = `${this.#scheduleUrl("html")}${this.hasAttribute("lang") ? "&lang=" + language : ""}`;
  }

  #expectsVideo() {
    return this.#now.hasVideo ?? this.hasAttribute("video");
  }

  // Only the numbered stream reports its own tracks. For a URL, the status decides.
  #switchToVideo() {
    if (this.#playing && this.#now.hasVideo && this.audio.src.startsWith("http")) this.#start(true, false);
  }

  #toggleFullscreen() {
    if (this.shadowRoot.fullscreenElement) document.exitFullscreen();
    else if (document.fullscreenEnabled) this.#parts.frame.requestFullscreen();
    // An iPhone has full screen only for the <video> itself.
    else if (this.video.webkitSupportsFullscreen) this.video.webkitEnterFullscreen();
  }

  #isHeard() {
    return this.#media.readyState > HTMLMediaElement.HAVE_CURRENT_DATA;
  }

  #path() {
    return ("/" + this.getAttribute("mount").replace(/^\//, "")).split("/").map(encodeURIComponent).join("/");
  }

  // What is on air, as Icecast's status has it.
  async #ask() {
    if (!this.getAttribute("mount") || document.hidden || (this.#coming && this.#now.isOnAir && this.#isHeard())) return;
    const path = decodeURIComponent(this.#path());
    const status = await fetch(SERVER + "/status-json.xsl?mount=" + encodeURIComponent(path), { credentials: "omit", signal: AbortSignal.timeout?.(TITLE_EVERY_MS) })
      .then(answer => answer.json()).catch(() => null);
    if (!status || path !== decodeURIComponent(this.#path())) return;
    const source = [status.icestats.source ?? []].flat().find(it => decodeURIComponent(new URL(it.listenurl).pathname) === path);
    Object.assign(this.#now, { isOnAir: Boolean(source), name: source?.server_name === "Unspecified name" ? undefined : source?.server_name }, this.#coming ? {} : { title: source?.title });
    if (source) this.#now.hasVideo = Boolean(source.frame_size);
    this.#switchToVideo();
    this.#draw();
  }

  #draw() {
    const { box, button, cover, fullscreen, message, name, state, title, volume } = this.#parts, now = this.#now;
    while (this.#coming?.[0]?.atS <= this.#media.currentTime) Object.assign(now, this.#coming.shift());
    const word = key => this.word(key);
    // What is written again is read out again.
    const write = (part, text) => part.textContent !== text && (part.textContent = text, true);
    const is = this.#playing ? (this.#isHeard() ? "live" : now.isOnAir === false ? "off" : "connecting") : now.isDenied ? "denied" : { true: "live", false: "off" }[now.isOnAir];
    write(name, this.getAttribute("name") ?? now.name ?? this.#shows.reply?.name ?? this.getAttribute("mount") ?? "");
    write(state, is ? word(is) : "");
    state.classList.toggle("live", is === "live");
    button.classList.toggle("stop", Boolean(this.#playing));
    box.setAttribute("aria-label", name.textContent);
    button.setAttribute("aria-label", word(this.#playing ? "stop" : "play"));
    volume.setAttribute("aria-label", word("volume"));
    const hasVideo = this.#playing ? this.#media === this.video : this.#expectsVideo();
    const lacksPicture = hasVideo && this.#isHeard() && this.video.currentTime > 0 && this.video.videoWidth === 0;
    const isFullscreen = Boolean(this.shadowRoot.fullscreenElement);
    write(message, now.isUnsupported ? word("unsupported") : lacksPicture && this.#expectsVideo() ? word("no-picture") : "");
    this.video.hidden = !isFullscreen && (!hasVideo || lacksPicture || Boolean(now.isUnsupported));
    this.video.setAttribute("aria-label", word("video"));
    fullscreen.hidden = this.video.hidden || !(document.fullscreenEnabled ?? this.video.webkitSupportsFullscreen);
    fullscreen.setAttribute("aria-label", word("fullscreen"));
    fullscreen.setAttribute("aria-pressed", isFullscreen);
    // ICY's address may be a page as well as a picture.
    const picture = /^https?:.*\.(jpe?g|png|webp|gif|avif)(\?|$)/i.test(now.cover) ? now.cover : this.getAttribute("cover");
    if (!picture) { cover.hidden = true; cover.removeAttribute("src"); } else if (cover.getAttribute("src") !== picture) cover.src = picture;
    if (!picture || !hasVideo) this.video.removeAttribute("poster"); else if (this.video.getAttribute("poster") !== picture) this.video.poster = picture;
    write(title, String(now.title ?? ""));
    this.#drawShows(write);
    if (this.#playing && navigator.mediaSession && navigator.mediaSession.metadata?.title !== title.textContent) {
      navigator.mediaSession.metadata = new MediaMetadata({ title: title.textContent, artist: name.textContent, artwork: picture ? [{ src: picture }] : [] });
    }
  }
}

if (!customElements.get("autoradio-player")) customElements.define("autoradio-player", Player);
