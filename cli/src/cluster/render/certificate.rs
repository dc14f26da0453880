//! The output of `cert show`.

use autoradio_proto::admin::{AcmeInfo, CertificateInfo, ShowCertificateReply};

use crate::base::output::{table::pairs, units::time_of_second};

pub(crate) fn certificate(reply: &ShowCertificateReply) -> String {
    let mut text = reply.certificate.as_ref().map_or_else(|| "This node has no HTTPS certificate.\n".into(), served);
    text += &filled(vec![("Problem", reply.loading_problem.clone())]);
    match &reply.acme {
        Some(acme) => text + "\nAutomatic renewal (ACME)\n" + &renewal(acme),
        None => text + "\nAutomatic renewal is off. To turn it on: radioctl cluster set acme-email ADDRESS\n",
    }
}

fn served(own: &CertificateInfo) -> String {
    let source = if own.source == "files" { "this node's files" } else { "ACME" };
    let rows = vec![
        ("Names", own.names.join(", ")),
        ("Issuer", own.issuer.clone()),
        ("Serial", own.serial.clone()),
        ("Valid from", time(own.not_before_s)),
        ("Expires", time(own.not_after_s)),
    ];
    format!("HTTPS certificate, from {source}\n{}", filled(rows))
}

fn renewal(acme: &AcmeInfo) -> String {
    let window = match acme.window_end_s {
        0 => String::new(),
        end_s => format!("{} to {}", time(acme.window_start_s), time(end_s)),
    };
    let delegation = match acme.delegation_reason.as_str() {
        reason if reason.is_empty() || acme.problem.starts_with(reason) => acme.delegation.clone(),
        reason => format!("{}: {reason}", acme.delegation),
    };
    filled(vec![
        ("CA", acme.directory.clone()),
        ("Renewal due", if acme.is_requested { "now, by request".into() } else { time(acme.renewal_s) }),
        ("CA's window", window),
        ("Explanation", acme.window_explanation_url.clone()),
        ("Window error", acme.window_error.clone()),
        ("Next window check", time(acme.next_poll_s)),
        ("Delegation check", delegation),
        ("Failed attempts", if acme.failures == 0 { String::new() } else { acme.failures.to_string() }),
        ("Problem", acme.problem.clone()),
        ("Next attempt", time(acme.next_attempt_s)),
    ])
}

/// Formats the rows that have a value.
fn filled(mut rows: Vec<(&str, String)>) -> String {
    rows.retain(|(_, value)| !value.is_empty());
    pairs(&rows)
}

/// Formats a Unix time in UTC. Returns an empty string for 0, which means none.
fn time(seconds: i64) -> String {
    if seconds == 0 { String::new() } else { time_of_second(seconds) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_order_is_shown_without_control_characters_or_empty_rows() {
        let acme = AcmeInfo { failures: 2, problem: "no\u{1b}".into(), next_attempt_s: 60, ..AcmeInfo::default() };
        assert_eq!(
            certificate(&ShowCertificateReply { acme: Some(acme), ..ShowCertificateReply::default() }),
            "This node has no HTTPS certificate.\n\nAutomatic renewal (ACME)\n  Failed attempts  2\n  \
             Problem          no\u{fffd}\n  Next attempt     1970-01-01T00:01:00Z\n"
        );
    }
}
