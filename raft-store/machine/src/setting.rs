//! Settings that all nodes share, kept under `autoradio/cluster/NAME` as text: `etcdctl put autoradio/cluster/hold 2m`.

use std::{collections::BTreeMap, fmt};

use bytes::Bytes;

use crate::LbPolicy;

/// Keys of settings are this and the setting's name.
pub const SETTINGS_PREFIX: &str = "autoradio/cluster/";

/// A node's name goes before it, and both have to fit into DNS' 253 bytes.
const DOMAIN_BYTES_MAX: usize = 200;
/// More than any registry takes; all of them, with their addresses, have to fit into one answer.
const NAMESERVERS_MAX: usize = 8;
/// What a player's patience and the memory for a mount allow.
const HOLD_MS_MAX: u64 = HOUR_MS;
/// Two years, the most that anybody advises.
const HSTS_MS_MAX: u64 = 730 * DAY_MS;
/// Of an address for mail (RFC 5321), and ample for a directory's URL.
const WORD_BYTES_MAX: usize = 254;
const SECOND_MS: u64 = 1_000;
const MINUTE_MS: u64 = 60 * SECOND_MS;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
/// Units of times, the largest first.
const UNITS: [(&str, u64); 5] = [("d", DAY_MS), ("h", HOUR_MS), ("m", MINUTE_MS), ("s", SECOND_MS), ("ms", 1)];

/// A setting that must be the same on all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Setting {
    /// The domain that is served in DNS and named in URLs.
    Domain,
    /// The names in the zone's NS records: members' names, or full ones.
    Nameservers,
    /// How long addresses may be cached.
    DnsTtl,
    /// How long NS records may be cached.
    DnsNsTtl,
    /// How long it may be cached that there is no such name.
    DnsNegativeTtl,
    /// How long listeners are held when their mount lost its source.
    Hold,
    /// How listeners are spread over the nodes.
    LbPolicy,
    /// Whether dead voters are replaced, and their number is kept odd.
    Autopilot,
    /// Whom the CA may write to; with it, certificates are ordered.
    AcmeEmail,
    /// The URL of the CA's directory.
    AcmeDirectory,
    /// How long browsers are to insist on HTTPS.
    Hsts,
    /// Whether a node without a majority rejects new sources.
    SourcesNeedMajority,
}

/// Texts of settings, as [`Setting::parse`] gives them. One that is empty was decided to be as it is by default; one that is
/// not there was never decided.
pub type Settings = BTreeMap<Setting, String>;

impl Setting {
    /// All there are, as they are shown.
    pub const ALL: [Self; 12] = [
        Self::Domain,
        Self::Nameservers,
        Self::DnsTtl,
        Self::DnsNsTtl,
        Self::DnsNegativeTtl,
        Self::Hold,
        Self::LbPolicy,
        Self::Autopilot,
        Self::AcmeEmail,
        Self::AcmeDirectory,
        Self::Hsts,
        Self::SourcesNeedMajority,
    ];

    /// Its name: in its key, for radioctl, and as the daemon's option.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Domain => "domain",
            Self::Nameservers => "nameservers",
            Self::DnsTtl => "dns-ttl",
            Self::DnsNsTtl => "dns-ns-ttl",
            Self::DnsNegativeTtl => "dns-negative-ttl",
            Self::Hold => "hold",
            Self::LbPolicy => "lb-policy",
            Self::Autopilot => "autopilot",
            Self::AcmeEmail => "acme-email",
            Self::AcmeDirectory => "acme-directory",
            Self::Hsts => "hsts",
            Self::SourcesNeedMajority => "sources-need-majority",
        }
    }

    /// The setting of this name.
    ///
    /// # Errors
    /// There is none; the text names those there are.
    pub fn named(name: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|setting| setting.name() == name).ok_or_else(|| {
            let names = Self::ALL.map(Self::name).join(", ");
            format!("there is no setting {name:?}; there are {names}")
        })
    }

    /// The key that it is kept under.
    #[must_use]
    pub fn key(self) -> Bytes {
        Bytes::from(format!("{SETTINGS_PREFIX}{}", self.name()))
    }

    /// From a key below [`SETTINGS_PREFIX`].
    pub(crate) fn from_key(key: &[u8]) -> Result<Self, String> {
        let name = key.strip_prefix(SETTINGS_PREFIX.as_bytes()).unwrap_or_default();
        Self::named(&String::from_utf8_lossy(name))
    }

    /// Checks a value, and gives it as it is kept. Empty is for the default.
    ///
    /// # Errors
    /// What is wrong with it, and what would be right.
    pub fn parse(self, text: &str) -> Result<String, String> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(String::new());
        }
        match self {
            Self::Domain => domain(text),
            Self::Nameservers => nameservers(text),
            Self::DnsTtl | Self::DnsNegativeTtl => ttl(text, HOUR_MS),
            Self::DnsNsTtl => ttl(text, 7 * DAY_MS),
            Self::Hold => time(text, HOLD_MS_MAX),
            Self::LbPolicy => {
                text.parse().map(|policy: LbPolicy| policy.to_string()).map_err(|error| error.to_string())
            }
            Self::Autopilot | Self::SourcesNeedMajority => switch(text),
            Self::AcmeEmail => email(text),
            Self::AcmeDirectory => directory(text),
            Self::Hsts => time(text, HSTS_MS_MAX),
        }
    }

    /// A stored value.
    pub(crate) fn parse_value(self, value: &[u8]) -> Result<String, String> {
        self.parse(std::str::from_utf8(value).map_err(|_| "is not UTF-8")?)
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A name in DNS, in lower case and without the dot at the end.
fn dns_name(text: &str) -> Option<String> {
    let name = text.trim().trim_end_matches('.').to_ascii_lowercase();
    // RFC 1035 §2.3.4.
    let fits = |label: &str| {
        (1..=63).contains(&label.len()) && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
    };
    (name.len() <= DOMAIN_BYTES_MAX && name.split('.').all(fits)).then_some(name)
}

fn domain(text: &str) -> Result<String, String> {
    dns_name(text).ok_or_else(|| "give a domain name, as radio.example.com".into())
}

fn is_word(text: &str) -> bool {
    text.len() <= WORD_BYTES_MAX && text.bytes().all(|b| b.is_ascii_graphic())
}

fn email(text: &str) -> Result<String, String> {
    // It becomes a mailto: URL of one address.
    let fits =
        |(user, host): (&str, &str)| !user.is_empty() && !user.contains([':', ',', '?']) && dns_name(host).is_some();
    let fits = is_word(text) && text.split_once('@').is_some_and(fits);
    fits.then(|| text.to_owned()).ok_or_else(|| "give one address for mail, as dj@example.org".into())
}

fn directory(text: &str) -> Result<String, String> {
    let fits = is_word(text) && text.strip_prefix("https://").is_some_and(|rest| !rest.is_empty());
    fits.then(|| text.to_owned()).ok_or_else(|| "give a URL, as https://ca.example.org/directory".into())
}

fn nameservers(text: &str) -> Result<String, String> {
    let names: Option<Vec<String>> = text.split(',').map(dns_name).collect();
    match names {
        Some(names) if names.len() <= NAMESERVERS_MAX => Ok(names.join(",")),
        Some(_) => Err(format!("give at most {NAMESERVERS_MAX} names")),
        None => Err("give nodes' names, or full ones, as host1,host2 or ns1.example.com".into()),
    }
}

/// The milliseconds of a time: `30s`, `2m`, `500ms`; a bare number is seconds.
#[must_use]
pub fn time_ms(text: &str) -> Option<u64> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = text.get(digits.len()..).filter(|unit| !unit.is_empty()).unwrap_or("s");
    let (_, unit_ms) = UNITS.into_iter().find(|(name, _)| *name == unit)?;
    // `parse` would take a sign.
    digits.bytes().all(|b| b.is_ascii_digit()).then(|| digits.parse::<u64>().ok()?.checked_mul(unit_ms)).flatten()
}

fn time(text: &str, most_ms: u64) -> Result<String, String> {
    match time_ms(text) {
        Some(ms) if ms <= most_ms => Ok(shown(ms)),
        Some(_) => Err(format!("at most {}", shown(most_ms))),
        None => Err("give a time, as 30s, 2m or 500ms".into()),
    }
}

fn ttl(text: &str, most_ms: u64) -> Result<String, String> {
    match time_ms(text) {
        // DNS counts in seconds, and some resolvers take 0 for an error.
        Some(ms) if (SECOND_MS..=most_ms).contains(&ms) && ms.is_multiple_of(SECOND_MS) => Ok(shown(ms)),
        Some(_) => Err(format!("give whole seconds, from 1s to {}", shown(most_ms))),
        None => Err("give a time, as 10s or 5m".into()),
    }
}

/// A time in the largest unit that divides it.
fn shown(ms: u64) -> String {
    let fitting = UNITS.into_iter().find(|(_, unit_ms)| ms > 0 && ms.is_multiple_of(*unit_ms));
    fitting.map_or_else(|| "0s".into(), |(name, unit_ms)| format!("{}{name}", ms / unit_ms))
}

fn switch(text: &str) -> Result<String, String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "on" | "yes" | "1" => Ok("true".into()),
        "false" | "off" | "no" | "0" => Ok("false".into()),
        _ => Err("give true or false".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_kept_in_one_form() {
        for (setting, given, kept) in [
            (Setting::Domain, "Radio.Example.", "radio.example"),
            (Setting::Nameservers, "host1, NS.example.org.", "host1,ns.example.org"),
            (Setting::DnsTtl, "60", "1m"),
            (Setting::DnsNsTtl, "86400s", "1d"),
            (Setting::DnsNegativeTtl, "90s", "90s"),
            (Setting::Hold, "0", "0s"),
            (Setting::Hold, "1500ms", "1500ms"),
            (Setting::Hold, "3600000ms", "1h"),
            (Setting::LbPolicy, "listeners_score, best", "listeners_score,best"),
            (Setting::Autopilot, "off", "false"),
            (Setting::Hold, " ", ""),
        ] {
            let parsed = setting.parse(given).expect(given);
            assert_eq!(parsed, kept, "{setting} {given}");
            assert_eq!(setting.parse(&parsed).as_ref(), Ok(&parsed), "{setting} {given}, again");
        }
    }

    #[test]
    fn what_is_unfit_is_refused_with_what_would_fit() {
        let said = [
            (Setting::Domain, "a..b"),
            (Setting::Domain, "radio example"),
            (Setting::Nameservers, "host1,,host2"),
            (Setting::Nameservers, "a,b,c,d,e,f,g,h,i"),
            (Setting::DnsTtl, "0"),
            (Setting::DnsTtl, "1500ms"),
            (Setting::DnsNsTtl, "8d"),
            (Setting::Hold, "soon"),
            (Setting::Hold, "+5s"),
            (Setting::Hold, "61m"),
            (Setting::Hold, "18446744073709551615m"),
            (Setting::LbPolicy, "fastest"),
            (Setting::Autopilot, "perhaps"),
            (Setting::AcmeEmail, "a@b,c@d"),
            (Setting::AcmeDirectory, "http://ca"),
        ]
        .map(|(setting, text)| format!("{setting} {text}: {}", setting.parse(text).expect_err(text)));
        insta::assert_snapshot!(said.join("\n"), @r"
        domain a..b: give a domain name, as radio.example.com
        domain radio example: give a domain name, as radio.example.com
        nameservers host1,,host2: give nodes' names, or full ones, as host1,host2 or ns1.example.com
        nameservers a,b,c,d,e,f,g,h,i: give at most 8 names
        dns-ttl 0: give whole seconds, from 1s to 1h
        dns-ttl 1500ms: give whole seconds, from 1s to 1h
        dns-ns-ttl 8d: give whole seconds, from 1s to 7d
        hold soon: give a time, as 30s, 2m or 500ms
        hold +5s: give a time, as 30s, 2m or 500ms
        hold 61m: at most 1h
        hold 18446744073709551615m: give a time, as 30s, 2m or 500ms
        lb-policy fastest: `fastest` is neither a filter (listeners_available, listeners_score, bandwidth_available, bandwidth_score) nor a policy (random, weighted, best, least)
        autopilot perhaps: give true or false
        acme-email a@b,c@d: give one address for mail, as dj@example.org
        acme-directory http://ca: give a URL, as https://ca.example.org/directory
        ");
    }

    #[test]
    fn names_and_keys_belong_together() {
        for setting in Setting::ALL {
            assert_eq!(Setting::from_key(&setting.key()), Ok(setting));
        }
        assert!(Setting::from_key(b"autoradio/cluster/domian").unwrap_err().contains("domain, nameservers"));
    }
}
