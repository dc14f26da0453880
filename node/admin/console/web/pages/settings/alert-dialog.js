// The dialogs that add and edit an alert.

import { api, apiPath } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { fill, h } from "../../lib/dom.js";
import { InvalidFields, checkbox, checkboxList, field, input, select, showFields } from "../../lib/form.js";
import { mountChoice } from "../../lib/mount-picker.js";
import { fold } from "../../lib/ui.js";
import { SettingsForm, explainStale, givenValues } from "../parts/settings-form.js";

/** @typedef {import("../../lib/form.js").Values} Values */

/** @type {Map<string, {label: string, example?: string, hint?: string}>} */
export const CHANNELS = new Map([
  ["mail", { label: "Mail" }],
  [
    "ntfy",
    {
      label: "ntfy",
      example: "https://ntfy.sh/TOPIC",
      hint: "Choose a topic that nobody can guess, and subscribe to it in the ntfy app.",
    },
  ],
  ["telegram", { label: "Telegram" }],
  [
    "discord",
    {
      label: "Discord",
      example: "https://discord.com/api/webhooks/…",
      hint: "Create a webhook in the channel's settings, under Integrations.",
    },
  ],
  [
    "slack",
    {
      label: "Slack",
      example: "https://hooks.slack.com/services/…",
      hint: "Create an incoming webhook for the channel.",
    },
  ],
  [
    "mattermost",
    {
      label: "Mattermost",
      example: "https://chat.example.org/hooks/…",
      hint: "Create an incoming webhook for the channel.",
    },
  ],
  [
    "json",
    {
      label: "JSON to your own program",
      example: "https://example.org/alert",
      hint: "Each message arrives as a JSON object in a POST request.",
    },
  ],
  [
    "heartbeat",
    {
      label: "Heartbeat to an outside monitor",
      example: "https://monitor.example.org/ping/…",
      hint: "The station requests this address regularly. The monitor tells you when the requests stop.",
    },
  ],
]);

/** Each condition's label, and its usual delay. */
export const CONDITIONS = new Map([
  ["dead-air", ["Dead air", "30 seconds"]],
  ["late-music", ["New music is late", "5 seconds"]],
  ["fallback", ["A fallback keeps playing", "5 minutes"]],
  ["missed-show", ["A DJ misses a show", "5 minutes"]],
  ["stale-download", ["A downloaded track is too old", "30 seconds"]],
  ["node-down", ["A server is down", "2 minutes"]],
  ["no-majority", ["Too few servers to accept changes", "2 minutes"]],
  ["one-copy", ["Data has only one copy", "15 minutes"]],
  ["missing-audio", ["Music or episodes are missing", "2 minutes"]],
  ["disk", ["A disk is filling up", "5 minutes"]],
  ["backup", ["The backup fails", "15 minutes"]],
  ["archive", ["The archive fails", "15 minutes"]],
  ["certificate", ["The HTTPS certificate fails", "15 minutes"]],
  ["restart", ["A server cannot restart", "2 minutes"]],
]);

const ENCRYPTIONS = [
  ["starttls", "STARTTLS (port 587)"],
  ["tls", "TLS (port 465)"],
  ["none", "None (port 25)"],
];

function mailServerFields() {
  return [
    field("Mail server", input("server", { required: true, placeholder: "smtp.example.org" }), {
      hint: "Your mail provider's SMTP server. For an unusual port, write smtp.example.org:2525.",
    }),
    field("Encryption", select("encryption", ENCRYPTIONS)),
    field("User name", input("user")),
    field("Password", input("password", { type: "password", autocomplete: "new-password" })),
  ];
}

/** @param {string} channel */
function addressFields(channel) {
  if (channel === "mail") {
    return [
      field(
        "Recipients",
        input("to", { type: "email", multiple: true, required: true, placeholder: "you@example.org" }),
        { hint: "Separate several addresses with commas." },
      ),
      ...mailServerFields(),
      field("Sender", input("from", { type: "email" }), {
        hint: "Optional. Without it, the user name or the first recipient is the sender.",
      }),
    ];
  }
  if (channel === "telegram") {
    return [
      field("Bot token", input("url", { required: true, placeholder: "123456:ABC…" }), {
        hint: "Telegram's BotFather gives you the token. It is never shown again.",
      }),
      field("Chat id", input("to", { required: true, placeholder: "-1001234567890" }), {
        hint: "The bot must be a member of the chat.",
      }),
    ];
  }
  const { example, hint } = CHANNELS.get(channel) ?? {};
  return [
    field("Address", input("url", { type: "url", required: true, placeholder: example }), {
      hint: `${hint} Only its host name is shown again.`,
    }),
  ];
}

/**
 * @param {Values} values
 * @param {HTMLFormElement} form
 */
function mailUrl({ server, encryption, user, password }, form) {
  const [, host, port] = /^([^\s:/?#@]+|\[[\da-f:]+\])(:\d+)?$/i.exec(server.trim()) ?? [];
  if (!host)
    throw new InvalidFields({
      control: form.querySelector("[name=server]"),
      message: "Mail server must be a name such as smtp.example.org.",
    });
  const login = user ? `${encodeURIComponent(user.trim())}:${encodeURIComponent(password)}@` : "";
  if (encryption === "tls") return `smtps://${login}${host}${port ?? ""}`;
  return `smtp://${login}${host}${encryption === "none" ? `${port ?? ":25"}?tls=none` : `${port ?? ""}?tls=required`}`;
}

/**
 * The fields that choose when an alert is sent.
 * @param {Partial<Api.NewAlert>} stored
 */
async function filterFields(stored) {
  const [fields, allMounts] = await Promise.all([SettingsForm.load("alert", stored), api.all("mounts")]);
  const { label, choices } = fields.setting("conditions");
  const conditions = checkboxList(
    label,
    choices.map(value => [value, CONDITIONS.get(value)?.join(" (").concat(")") ?? value]),
    { hint: "Choose none to be told about all." },
  );
  conditions.element.classList.add("settings-conditions");
  conditions.write(stored.conditions);
  const mounts = checkboxList(fields.setting("mounts").label, allMounts.map(mountChoice), {
    hint: "Choose none to cover all mounts, also future ones.",
    none: "There are no mounts yet.",
  });
  mounts.write(stored.mounts);
  const filters = fold(
    { title: "Choose what to be told" },
    conditions.element,
    mounts.element,
    fields.elements("delay_s"),
  );
  const [messages, heartbeat] = [h("fieldset", {}, filters), h("fieldset", {}, fields.elements("every_s"))];
  return {
    fields,
    elements: [messages, heartbeat],
    /** @param {string} channel */
    show(channel) {
      showFields(heartbeat, channel === "heartbeat");
      showFields(messages, channel !== "heartbeat");
    },
    read: () => ({
      ...fields.read(),
      ...(messages.disabled ? {} : { conditions: conditions.read(), mounts: mounts.read() }),
    }),
  };
}

/** The settings for which these dialogs have their own controls. */
const OWN_CONTROLS = ["channel", "url", "to", "from", "conditions", "mounts"];

/** Resolves to the new alert, or to undefined if the user cancels. */
export async function alertDialog() {
  const channel = select(
    "channel",
    [...CHANNELS].map(([value, { label }]) => [value, label]),
  );
  const [filters, address] = [await filterFields({}), h("div", { class: "stack" })];
  const showChannel = () => {
    fill(address, addressFields(channel.value));
    filters.show(channel.value);
  };
  channel.addEventListener("change", showChannel);
  showChannel();
  /**
   * @param {Values} values
   * @param {HTMLFormElement} form
   */
  const onSubmit = (values, form) =>
    api.post("alerts", {
      channel: values.channel,
      url: values.channel === "mail" ? mailUrl(values, form) : values.url,
      to: values.to?.split(",") ?? [],
      from: values.from || null,
      ...givenValues(filters.read()),
    });
  return formDialog(
    { title: "Add an alert", submit: "Add the alert", onSubmit },
    field("Send by", channel),
    address,
    filters.elements,
    filters.fields.others(...OWN_CONTROLS),
  );
}

/**
 * The fields of an alert's secret address. They stay hidden until the user asks to replace it.
 * @param {string} channel
 */
function replacementFields(channel) {
  const label = { mail: "the mail server or its login", telegram: "the bot token" }[channel] ?? "the address";
  const toggle = checkbox("replace", `Change ${label}`);
  const group = h("fieldset", { class: "form" }, channel === "mail" ? mailServerFields() : addressFields(channel)[0]);
  const show = () => showFields(group, toggle.matches(":has(:checked)"));
  toggle.addEventListener("change", show);
  show();
  return [toggle, group];
}

/**
 * Resolves to the changed alert, or to undefined if the user cancels.
 * @param {Api.AlertInfo} alert
 */
export async function editAlertDialog({ id, channel, url, settings, etag }) {
  const { fields, elements, show, read } = await filterFields(settings ?? {});
  show(channel);
  const receivers = fields.elements(...(channel === "mail" ? ["to", "from"] : channel === "telegram" ? ["to"] : []));
  const [others, before] = [fields.others(...OWN_CONTROLS), read()];
  /**
   * @param {Values} values
   * @param {HTMLFormElement} form
   */
  const onSubmit = (values, form) => {
    const changes = fields.changes(before, read());
    if (values.replace) changes.settings.url = channel === "mail" ? mailUrl(values, form) : values.url;
    return api.patch(apiPath("alerts", id), changes, { etag }).catch(explainStale("this alert"));
  };
  return formDialog(
    { title: "Edit the alert", submit: "Save", onSubmit },
    h("p", { class: "muted settings-value" }, `${CHANNELS.get(channel)?.label ?? channel}, through ${url}`),
    receivers,
    replacementFields(channel),
    elements,
    others,
  );
}
