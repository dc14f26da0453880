// The dialog that adds an alert.

import { api } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { fill, h } from "../../lib/dom.js";
import { InvalidFields, checkboxList, field, input, select } from "../../lib/form.js";
import { mountChoice } from "../../lib/mount-picker.js";
import { fold } from "../../lib/ui.js";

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
      hint: "The cluster requests this address regularly. The monitor tells you when the requests stop.",
    },
  ],
]);

/** Each condition's label, and its usual delay. */
export const CONDITIONS = new Map([
  ["dead-air", ["Dead air", "30 seconds"]],
  ["late-music", ["New music is late", "5 seconds"]],
  ["fallback", ["A fallback keeps playing", "5 minutes"]],
  ["missed-show", ["A DJ misses a show", "5 minutes"]],
  ["node-down", ["A server is down", "2 minutes"]],
  ["no-majority", ["Too few servers to accept changes", "2 minutes"]],
  ["one-copy", ["Data has only one copy", "15 minutes"]],
  ["missing-audio", ["Music or episodes are missing", "2 minutes"]],
  ["disk", ["A disk is filling up", "5 minutes"]],
  ["backup", ["The backup fails", "15 minutes"]],
  ["archive", ["The archive fails", "15 minutes"]],
  ["certificate", ["The HTTPS certificate fails", "15 minutes"]],
]);

const DELAYS = [
  ["", "Each kind's usual delay"],
  ["10", "10 seconds"],
  ["30", "30 seconds"],
  ["120", "2 minutes"],
  ["600", "10 minutes"],
  ["3600", "1 hour"],
];
const INTERVALS = [
  ["30", "30 seconds"],
  ["60", "1 minute"],
  ["300", "5 minutes"],
  ["3600", "1 hour"],
];
const ENCRYPTIONS = [
  ["starttls", "STARTTLS (port 587)"],
  ["tls", "TLS (port 465)"],
  ["none", "None (port 25)"],
];

/** @param {string} channel */
function addressFields(channel) {
  if (channel === "mail") {
    return [
      field(
        "Recipients",
        input("to", { type: "email", multiple: true, required: true, placeholder: "you@example.org" }),
        { hint: "Separate several addresses with commas." },
      ),
      field("Mail server", input("server", { required: true, placeholder: "smtp.example.org" }), {
        hint: "Your mail provider's SMTP server. For an unusual port, write smtp.example.org:2525.",
      }),
      field("Encryption", select("encryption", ENCRYPTIONS)),
      field("User name", input("user")),
      field("Password", input("password", { type: "password", autocomplete: "new-password" })),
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

/** Resolves to the new alert, or to undefined if the user cancels. */
export async function alertDialog() {
  const channel = select(
    "channel",
    [...CHANNELS].map(([value, { label }]) => [value, label]),
  );
  const conditions = checkboxList(
    "Kinds of trouble",
    [...CONDITIONS].map(([value, [label, delay]]) => [value, `${label} (${delay})`]),
    { hint: "Choose none to be told about all." },
  );
  conditions.element.classList.add("settings-conditions");
  const mounts = checkboxList("Streams", (await api.all("mounts")).map(mountChoice), {
    hint: "Choose none to cover all streams, also future ones.",
    none: "There are no streams yet.",
  });
  const filters = fold(
    { title: "Choose what to be told" },
    conditions.element,
    mounts.element,
    field("Delay", select("delay", DELAYS), { hint: "Trouble that ends sooner causes no message." }),
  );
  const details = h("div", { class: "stack" });
  const showDetails = () =>
    fill(
      details,
      addressFields(channel.value),
      channel.value === "heartbeat" ? field("Interval", select("every", INTERVALS, "60")) : filters,
    );
  channel.addEventListener("change", showDetails);
  showDetails();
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
      ...(values.channel === "heartbeat"
        ? { every_s: Number(values.every) }
        : { conditions: conditions.read(), mounts: mounts.read(), delay_s: Number(values.delay) || null }),
    });
  return formDialog({ title: "Add an alert", submit: "Add the alert", onSubmit }, field("Send by", channel), details);
}
