// The HTTPS certificate: turning it on, its state, and renewing it.

import { api, errorText } from "../../lib/api.js";
import { formDialog } from "../../lib/dialog.js";
import { h, patch } from "../../lib/dom.js";
import { checkbox, field, input } from "../../lib/form.js";
import { formatDateTime } from "../../lib/format.js";
import { session } from "../../lib/session.js";
import { badge, button, card, facts, notice } from "../../lib/ui.js";
import { loadSettings, saveSettings } from "../settings/values.js";

/** @param {number} seconds */
const dateOf = seconds => seconds > 0 && formatDateTime(1000 * seconds);

/** @param {Record<string, string>} settings */
function turnOn(settings) {
  /** @param {import("../../lib/form.js").Values} values */
  const onSubmit = ({ email, directory, binding }) =>
    saveSettings(
      {
        "acme-directory": directory.trim(),
        ...(binding ? { "acme-eab": binding.trim() } : {}),
        "acme-email": email.trim(),
      },
      settings,
    );
  return formDialog(
    { title: "Turn on HTTPS", submit: "Get a certificate", onSubmit },
    h(
      "p",
      {},
      "The station gets a free certificate from Let's Encrypt, and renews it by itself. By continuing, you accept the certificate authority's terms of service.",
    ),
    session().is_self_signed &&
      Boolean(settings.domain) &&
      h(
        "p",
        {},
        `The certificate will not cover this page's address. Create your account first, and then log in at https://${settings.domain}/admin/.`,
      ),
    field(
      "Contact email",
      input("email", { type: "email", required: true, value: settings["acme-email"], autocomplete: "email" }),
      { hint: "Only the certificate authority receives it. Let's Encrypt sends no expiry warnings, so add an alert." },
    ),
    h(
      "details",
      {},
      h("summary", {}, "Use another certificate authority"),
      h(
        "div",
        { class: "form" },
        field("ACME directory", input("directory", { value: settings["acme-directory"], spellcheck: "false" })),
        field("External account binding", input("binding", { type: "password", autocomplete: "new-password" }), {
          hint: "KEY_ID:HMAC_KEY, if the authority gave you one.",
        }),
      ),
    ),
  );
}

/** @param {boolean} hasCheckFailed */
function renew(hasCheckFailed) {
  return formDialog(
    {
      title: "Order a new certificate?",
      submit: "Order now",
      onSubmit: ({ skip }) => api.post("certificate/renewal", { skip_check: Boolean(skip) }),
    },
    h(
      "p",
      {},
      "Let's Encrypt issues only five certificates per week for the same names, and limits failed attempts too.",
    ),
    hasCheckFailed &&
      checkbox("skip", "Order although the DNS check fails", {
        hint: "For networks in which the servers see other DNS records than the internet does.",
      }),
  );
}

/**
 * @param {Api.Domain} domain
 * @param {Api.ShowCertificateReply} reply
 */
function stateOf({ domain, https_url }, { certificate, acme }) {
  if (certificate && 1000 * certificate.not_after_s < Date.now()) return { label: badge("Expired", "bad") };
  if (https_url)
    return { label: badge("On", "ok"), text: acme?.is_requested && !acme.problem && "Ordering a new certificate." };
  if (acme?.problem) return { label: badge("Waiting", "warn") };
  if (certificate && !acme)
    return {
      label: badge("Not in use", "warn"),
      text: "The certificate is not for the station's domain, or the HTTPS port is closed.",
    };
  if (acme)
    return {
      label: badge("Ordering", "info"),
      text: "Ordering a certificate. This takes about a minute once the DNS records are found.",
    };
  return {
    label: badge("Off"),
    text: `Without a certificate, browsers warn your listeners and your staff.${domain ? "" : " Without a domain, it covers the servers' addresses."}`,
  };
}

/**
 * @param {Api.Domain} domain
 * @param {Api.ShowCertificateReply} reply
 */
function details({ https_url }, { certificate, acme }) {
  if (!certificate) return null;
  return facts([
    ["Address", https_url && h("a", { href: `${https_url}/admin/` }, https_url)],
    ["Valid for", certificate.names.join(", ")],
    ["Issued by", certificate.issuer],
    ["Valid until", dateOf(certificate.not_after_s)],
    [
      "Renewal",
      certificate.source === "files" ? "By replacing the files on each server" : acme ? dateOf(acme.renewal_s) : "Off",
    ],
  ]);
}

/**
 * @param {AbortSignal} signal
 * @param {() => Promise<void>} refresh
 */
export function httpsCard(signal, refresh) {
  const [state, content, actions] = [
    h("div", { class: "row", "aria-live": "polite" }),
    h("div", { class: "stack domain-text" }),
    h("div", { class: "row" }),
  ];
  const configure = async () => turnOn(await loadSettings(signal)).then(refresh);
  const order = async () =>
    renew((await api.get("certificate", { signal })).acme?.delegation === "failed").then(refresh);
  /**
   * @param {Api.Domain} domain
   * @param {Api.ShowCertificateReply} reply
   */
  const update = (domain, reply) => {
    const [{ label, text }, { acme, certificate, loading_problem }] = [stateOf(domain, reply), reply];
    patch(state, label, text && h("span", {}, text));
    patch(
      content,
      acme?.problem && notice("warn", errorText(acme.problem)),
      loading_problem && notice("warn", errorText(loading_problem)),
      details(domain, reply),
    );
    patch(
      actions,
      acme
        ? button(certificate ? "Renew now" : "Try now", order, { icon: "refresh" })
        : certificate?.source !== "files" && button("Turn on HTTPS", configure, { kind: "primary" }),
    );
  };
  return { element: card({ title: "HTTPS", actions }, state, content), update };
}
