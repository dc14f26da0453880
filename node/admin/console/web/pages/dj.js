// The only page of a DJ: their state, the controls to go on air, their slots, shows, episodes and recordings.

import { api, errorText } from "../lib/api.js";
import { failOver } from "../lib/connection.js";
import { showDialog } from "../lib/dialog.js";
import { h, patch } from "../lib/dom.js";
import { field, form, input } from "../lib/form.js";
import { formatNumber } from "../lib/format.js";
import { announce, toast } from "../lib/toast.js";
import { button, card, pageHeader, stat } from "../lib/ui.js";
import { Broadcast } from "./dj/broadcast.js";
import { recordings } from "./dj/recordings.js";
import { ownShows } from "./dj/shows.js";
import { nextSlotStat, slotList } from "./dj/slots.js";
import { studio } from "./dj/studio.js";
import { encoderSettings } from "./parts/encoder-settings.js";

const REFRESH_MS = 2000;

/**
 * The DJ's state and its explanation. The browser's own connection knows it sooner than the polled status.
 * @param {Api.DjStatus} status
 * @param {Broadcast} broadcast
 */
function describeState(status, { state, silence }) {
  if (state === "on_air") return ["On air", silence ? `From this browser, but ${silence}` : "From this browser"];
  if (state === "waiting" && status.may_send && silence)
    return ["Silent", `Listeners do not hear you, because ${silence}`];
  if (state === "connecting") return ["Connecting", "Listeners do not hear you yet"];
  if (state === "reconnecting") return ["Reconnecting", "Listeners do not hear you now"];
  if (state === "waiting")
    return ["Waiting", status.may_send ? "Until the mount is free for you" : "You go on air when your slot starts"];
  if (status.on_air) return ["On air", "From an encoder or another browser"];
  if (status.may_send) return ["Off air", "You can go on air now"];
  return ["Off air", status.may_connect ? "You can connect now, and wait for your slot" : "Outside your slots"];
}

/**
 * @param {Broadcast} broadcast
 * @param {() => Promise<void>} refresh
 */
function titleForm(broadcast, refresh) {
  let lastTitle = "";
  let wasInterrupted = false;
  // A title that was set just before a node died may not have reached the other nodes.
  broadcast.addEventListener("change", () => {
    if (broadcast.state === "on_air" && wasInterrupted && lastTitle) {
      failOver()
        .then(() => api.put("dj/title", { title: lastTitle }))
        .catch(error => toast(`The title could not be set again. ${errorText(error)}`, "warn"));
    }
    wasInterrupted = broadcast.state === "reconnecting";
  });
  /** @param {import("../lib/form.js").Values} values */
  const onSubmit = async ({ title }) => {
    await api.put("dj/title", { title });
    lastTitle = title;
    toast("Title set.");
    await refresh();
  };
  return form(
    { submit: "Set title", onSubmit, guard: false },
    field("Title", input("title", { required: true, placeholder: "Artist - Song", autocapitalize: "words" }), {
      hint: "Listeners see it in their players while you are on air.",
    }),
  );
}

/** @param {Api.DjStatus} status */
function showEncoderSettings({ mount, name, codec, listen_urls, rtmp_urls, node_url }) {
  const settings = encoderSettings({ name: mount, codec, listen_urls, rtmp_urls, node_url }, name, "");
  return showDialog(
    "Encoder settings",
    h("p", { class: "muted" }, "The password is the one with which you logged in."),
    settings.element,
  );
}

/** @param {import("../lib/page.js").Page} page */
export default async function render(page) {
  /** @type {Api.DjStatus} */
  let status = await api.get("dj", { signal: page.signal });
  const broadcast = new Broadcast();
  const [figures, playing, slots] = [h("div", { class: "stats dj-status" }), h("div"), h("div", { class: "stack" })];
  const [recorded, shows] = [recordings(page), ownShows(page, refresh)];
  let shownState = "";

  function update() {
    const [state, explanation] = describeState(status, broadcast);
    figures.toggleAttribute("data-live", state === "On air");
    patch(
      figures,
      stat("Status", state, explanation),
      stat(
        "Listeners",
        status.on_air ? formatNumber(status.listeners) : "–",
        status.on_air ? "Listening now" : "Shown while you are on air",
      ),
      nextSlotStat(status),
    );
    patch(
      playing,
      status.title && h("p", {}, h("span", { class: "muted" }, "Now playing: "), h("strong", {}, status.title)),
    );
    patch(slots, slotList(status));
    shows.update(status);
    if (shownState && state !== shownState) announce(`${state}. ${explanation}.`);
    shownState = state;
  }
  async function refresh() {
    const wasOnAir = status.on_air;
    status = await api.get("dj", { signal: page.signal });
    update();
    if (wasOnAir && !status.on_air) await recorded.refresh();
  }

  update();
  broadcast.addEventListener("change", () => {
    // The polled status still shows the broadcast that has just ended.
    if (broadcast.state === "off" && shownState === "On air") {
      status = { ...status, on_air: false, title: "" };
      recorded.refresh();
    }
    update();
  });
  page.every(REFRESH_MS, refresh);
  page.root.append(
    pageHeader(status.name, {
      description: `DJ on ${status.stream_name || status.mount}`,
      actions: button("Encoder settings", () => showEncoderSettings(status), { icon: "settings" }),
    }),
    figures,
    h(
      "div",
      { class: "dj-layout" },
      studio(page, broadcast),
      h(
        "div",
        { class: "stack" },
        card("Song title", playing, titleForm(broadcast, refresh)),
        card("Your slots", slots),
      ),
    ),
    ...shows.elements,
    recorded.element,
  );
}
