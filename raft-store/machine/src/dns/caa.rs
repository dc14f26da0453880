//! Decides whether CAA records (RFC 8659) let the cluster's CA issue its certificate.

use super::{Data, Record};

/// The flag that forbids issuance by a CA that does not know the property's tag.
const CRITICAL: u8 = 128;
/// Maximum length of a tag (RFC 6844 §5.1).
const TAG_BYTES_MAX: usize = 15;
/// The tags that every CA knows.
const KNOWN_TAGS: [&str; 3] = ["issue", "issuewild", "iodef"];
/// The domain of each public CA's ACME directory, and that CA's name in CAA records. The default CA is first.
const ISSUERS: [(&str, &str); 4] = [
    ("letsencrypt.org", "letsencrypt.org"),
    ("zerossl.com", "sectigo.com"),
    ("pki.goog", "pki.goog"),
    ("ssl.com", "ssl.com"),
];

/// Checks a property's syntax, and returns the mistake.
pub(super) fn check_property(tag: &str, value: &str) -> Result<(), String> {
    if tag.len() > TAG_BYTES_MAX || !tag.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return Err(format!("the tag {tag:?} must be at most {TAG_BYTES_MAX} letters and digits"));
    }
    if !value.is_ascii() || value.contains(['"', '\\']) {
        return Err("the value must be ASCII, without quotes or backslashes inside".into());
    }
    let is_label = |label: &str| !label.is_empty() && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
    let name = issuer_in(value);
    if matches!(tag, "issue" | "issuewild") && !name.is_empty() && !name.split('.').all(is_label) {
        return Err(format!("{name:?} is not the domain name of a CA"));
    }
    Ok(())
}

fn issuer_in(value: &str) -> &str {
    value.split(';').next().unwrap_or_default().trim()
}

/// The CAA name of the CA with this ACME directory; `None` for an unknown CA. An empty URL means the default CA.
pub(super) fn issuer_of(directory: &str) -> Option<&'static str> {
    let host = directory.trim_start_matches("https://").split(['/', ':']).next().unwrap_or_default();
    let found = ISSUERS.iter().find(|(domain, _)| directory.is_empty() || super::relative(host, domain).is_some());
    found.map(|(_, issuer)| *issuer)
}

/// The tag of the records that forbid a certificate for the domain and its wildcard, validated by DNS. If the CA is
/// unknown, any named CA counts as the cluster's.
pub(super) fn forbidding_tag<'a>(records: &'a [Record], issuer: Option<&str>) -> Option<&'a str> {
    let properties = records.iter().filter_map(|record| match &record.data {
        Data::Caa(flags, tag, value) => Some((*flags, tag.as_str(), value.as_str())),
        _ => None,
    });
    let permits = |value: &str| {
        let name = issuer_in(value);
        // RFC 8657 §4.
        let methods = value.split(';').find_map(|parameter| parameter.trim().strip_prefix("validationmethods="));
        issuer.map_or(!name.is_empty(), |issuer| name.eq_ignore_ascii_case(issuer))
            && methods.is_none_or(|methods| methods.split(',').any(|method| method.trim() == "dns-01"))
    };
    let forbids = |&(flags, tag, _): &(u8, &str, &str)| match tag {
        "issue" | "issuewild" => !properties.clone().any(|(_, other, value)| other == tag && permits(value)),
        _ => flags & CRITICAL != 0 && !KNOWN_TAGS.contains(&tag),
    };
    properties.clone().find(forbids).map(|(_, tag, _)| tag)
}
