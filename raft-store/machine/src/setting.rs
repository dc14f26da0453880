//! Cluster settings, stored as text under `autoradio/cluster/NAME`: `etcdctl put autoradio/cluster/hold 2m`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    num::NonZeroU16,
};

use bytes::Bytes;

use crate::{LbPolicy, Level, relay};

/// A setting's key is this prefix followed by its name.
pub const SETTINGS_PREFIX: &str = "autoradio/cluster/";

/// Maximum length of the domain. A node's name is prepended to it, and the result must fit DNS's limit of 253 bytes.
const DOMAIN_BYTES_MAX: usize = 200;
/// Maximum number of nameservers. All of them must fit in one DNS response with their addresses, and domain registries
/// accept no more.
const NAMESERVERS_MAX: usize = 8;
/// Maximum value of `hold`. Players do not wait longer, and a mount uses memory while it holds its listeners.
const HOLD_MS_MAX: u64 = HOUR_MS;
/// Maximum HSTS `max-age`: two years, the longest commonly recommended value.
const HSTS_MS_MAX: u64 = 730 * DAY_MS;
/// Maximum length of the ACME email address and of the ACME directory URL. RFC 5321 sets this limit for email
/// addresses.
const WORD_BYTES_MAX: usize = 254;
/// Maximum number of extra HTTP ports. Every node keeps a socket open for each, and hands it over at a restart.
const EXTRA_PORTS_MAX: usize = 16;
/// Maximum length of a file's path: Linux's `PATH_MAX`, without the final zero byte.
const PATH_BYTES_MAX: usize = 4_095;
const DNS_TTL_MS_MAX: u64 = HOUR_MS;
const DNS_NS_TTL_MS_MAX: u64 = 7 * DAY_MS;
const SECOND_MS: u64 = 1_000;
const MINUTE_MS: u64 = 60 * SECOND_MS;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
/// Units of time, largest first.
const UNITS: [(&str, u64); 5] = [("d", DAY_MS), ("h", HOUR_MS), ("m", MINUTE_MS), ("s", SECOND_MS), ("ms", 1)];

/// A setting that must be the same on all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Setting {
    /// The domain that is served in DNS and used in URLs.
    Domain,
    /// The names in the zone's NS records: node names or fully qualified names.
    Nameservers,
    /// The TTL of address records.
    DnsTtl,
    /// The TTL of NS records.
    DnsNsTtl,
    /// The TTL of negative responses.
    DnsNegativeTtl,
    /// How long listeners stay connected after their mount loses its source.
    Hold,
    /// How listeners are spread over the nodes.
    LbPolicy,
    /// Whether dead voters are replaced and the number of voters is kept odd.
    Autopilot,
    /// The contact address for the CA. Setting it enables automatic HTTPS certificates through ACME.
    AcmeEmail,
    /// The URL of the CA's ACME directory.
    AcmeDirectory,
    /// The `max-age` of the `Strict-Transport-Security` header.
    Hsts,
    /// Whether a node without a majority rejects new sources.
    SourcesNeedMajority,
    /// Further ports on which every node serves HTTP.
    ExtraHttpPorts,
    /// The URL of the YP directory that lists the public mounts.
    Directory,
    /// The path, on each node, of the mmdb file that maps addresses to countries.
    CountryDatabase,
}

/// Values in the form that [`Setting::parse`] returns. An empty value explicitly selects the default. A missing entry
/// means that the setting has never been set.
pub type Settings = BTreeMap<Setting, String>;

impl Setting {
    /// Every setting, in display order.
    pub const ALL: [Self; 15] = [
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
        Self::ExtraHttpPorts,
        Self::Directory,
        Self::CountryDatabase,
    ];

    /// The lowest feature level at which the setting may be stored.
    #[must_use]
    pub const fn level(self) -> Level {
        match self {
            Self::ExtraHttpPorts | Self::Directory | Self::CountryDatabase => Level::FIFTH,
            _ => Level::FIRST,
        }
    }

    /// The setting's name, as used in its key, in radioctl and in the daemon's option.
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
            Self::ExtraHttpPorts => "extra-http-ports",
            Self::Directory => "directory",
            Self::CountryDatabase => "country-database",
        }
    }

    /// What the setting does, for help texts and the reference.
    #[must_use]
    pub const fn help(self) -> &'static str {
        match self {
            Self::Domain => "Domain that the nodes serve in DNS and use in URLs. Without it, DNS is off",
            Self::Nameservers => "Node names or fully qualified names for the zone's NS records",
            Self::DnsTtl => "How long resolvers cache addresses, including those of dead nodes",
            Self::DnsNsTtl => "How long resolvers cache NS records",
            Self::DnsNegativeTtl => "How long resolvers cache that a name does not exist",
            Self::Hold => "How long listeners stay connected without a source",
            Self::LbPolicy => "How listeners are spread over the nodes",
            Self::Autopilot => "Replace dead voters and keep the number of voters odd",
            Self::AcmeEmail => "Contact address for the CA. Setting it accepts the CA's terms and orders certificates",
            Self::AcmeDirectory => "ACME directory of the CA that issues the HTTPS certificates",
            Self::Hsts => "How long browsers must use only HTTPS. 0 turns HSTS off",
            Self::SourcesNeedMajority => "Reject new sources on a node that cannot reach a majority",
            Self::ExtraHttpPorts => "Further ports on which every node serves HTTP, such as those of a former Icecast",
            Self::Directory => "YP directory that lists the public mounts. Without it, no mount is announced",
            Self::CountryDatabase => "Path, on each node, of the mmdb file that country rules use",
        }
    }

    /// Describes the values that [`Setting::parse`] accepts, for the reference.
    #[must_use]
    pub fn type_and_limits(self) -> (&'static str, String) {
        let ttl = |max_ms| ("duration", format!("1s to {}, whole seconds", format_time(max_ms)));
        match self {
            Self::Domain => ("DNS name", format!("{DOMAIN_BYTES_MAX} bytes")),
            Self::Nameservers => ("list of DNS names", format!("{NAMESERVERS_MAX} items")),
            Self::DnsTtl | Self::DnsNegativeTtl => ttl(DNS_TTL_MS_MAX),
            Self::DnsNsTtl => ttl(DNS_NS_TTL_MS_MAX),
            Self::Hold => ("duration", format!("0s to {}", format_time(HOLD_MS_MAX))),
            Self::LbPolicy => ("list of filters, then a policy", String::new()),
            Self::Autopilot | Self::SourcesNeedMajority => ("boolean", String::new()),
            Self::AcmeEmail => ("email address", format!("{WORD_BYTES_MAX} bytes")),
            Self::AcmeDirectory => ("https URL", format!("{WORD_BYTES_MAX} bytes")),
            Self::Hsts => ("duration", format!("0s to {}", format_time(HSTS_MS_MAX))),
            Self::ExtraHttpPorts => ("list of ports", format!("{EXTRA_PORTS_MAX} items")),
            Self::Directory => ("http or https URL", format!("{} bytes", relay::URL_BYTES_MAX)),
            Self::CountryDatabase => ("absolute path", format!("{PATH_BYTES_MAX} bytes")),
        }
    }

    /// Looks up a setting by name.
    ///
    /// # Errors
    /// The name is unknown. The message lists the valid names.
    pub fn from_name(name: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|setting| setting.name() == name).ok_or_else(|| {
            let names = Self::ALL.map(Self::name).join(", ");
            format!("unknown setting {name:?}; valid settings are {names}")
        })
    }

    /// The setting's key in the store.
    #[must_use]
    pub fn key(self) -> Bytes {
        Bytes::from(format!("{SETTINGS_PREFIX}{}", self.name()))
    }

    /// Looks up a setting by its key below [`SETTINGS_PREFIX`].
    pub(crate) fn from_key(key: &[u8]) -> Result<Self, String> {
        let name = key.strip_prefix(SETTINGS_PREFIX.as_bytes()).unwrap_or_default();
        Self::from_name(&String::from_utf8_lossy(name))
    }

    /// Checks a value and returns its canonical form for the store. An empty value selects the default.
    ///
    /// # Errors
    /// A message that describes the valid values.
    pub fn parse(self, text: &str) -> Result<String, String> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(String::new());
        }
        match self {
            Self::Domain => domain(text),
            Self::Nameservers => nameservers(text),
            Self::DnsTtl | Self::DnsNegativeTtl => ttl(text, DNS_TTL_MS_MAX),
            Self::DnsNsTtl => ttl(text, DNS_NS_TTL_MS_MAX),
            Self::Hold => time(text, HOLD_MS_MAX),
            Self::LbPolicy => {
                text.parse().map(|policy: LbPolicy| policy.to_string()).map_err(|error| error.to_string())
            }
            Self::Autopilot | Self::SourcesNeedMajority => switch(text),
            Self::AcmeEmail => email(text),
            Self::AcmeDirectory => directory(text),
            Self::Hsts => time(text, HSTS_MS_MAX),
            Self::ExtraHttpPorts => ports(text),
            Self::Directory => yp_directory(text),
            Self::CountryDatabase => absolute_path(text),
        }
    }

    /// Like [`Setting::parse`], for the bytes of a stored value.
    pub(crate) fn parse_value(self, value: &[u8]) -> Result<String, String> {
        self.parse(std::str::from_utf8(value).map_err(|_| "is not UTF-8")?)
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Checks a DNS name and returns it in lower case, without the trailing dot.
fn dns_name(text: &str) -> Option<String> {
    let name = text.trim().trim_end_matches('.').to_ascii_lowercase();
    // The limits on labels are from RFC 1035 §2.3.4.
    let is_valid = |label: &str| {
        (1..=63).contains(&label.len()) && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
    };
    (name.len() <= DOMAIN_BYTES_MAX && name.split('.').all(is_valid)).then_some(name)
}

fn domain(text: &str) -> Result<String, String> {
    dns_name(text).ok_or_else(|| "give a domain name, such as radio.example.com".into())
}

fn is_word(text: &str) -> bool {
    text.len() <= WORD_BYTES_MAX && text.bytes().all(|b| b.is_ascii_graphic())
}

fn email(text: &str) -> Result<String, String> {
    // Accept only a single plain address, because it becomes a `mailto:` URL, which must have exactly one recipient.
    let is_valid =
        |(user, host): (&str, &str)| !user.is_empty() && !user.contains([':', ',', '?']) && dns_name(host).is_some();
    let is_valid = is_word(text) && text.split_once('@').is_some_and(is_valid);
    is_valid.then(|| text.to_owned()).ok_or_else(|| "give one email address, such as dj@example.org".into())
}

fn directory(text: &str) -> Result<String, String> {
    let is_valid = is_word(text) && text.strip_prefix("https://").is_some_and(|rest| !rest.is_empty());
    is_valid
        .then(|| text.to_owned())
        .ok_or_else(|| "give an https URL, such as https://ca.example.org/directory".into())
}

fn yp_directory(text: &str) -> Result<String, String> {
    let invalid = || "give an http or https URL, such as https://dir.xiph.org/cgi-bin/yp-cgi".into();
    relay::is_http_url(text).then(|| text.to_owned()).ok_or_else(invalid)
}

fn absolute_path(text: &str) -> Result<String, String> {
    let is_valid = text.starts_with('/') && text.len() <= PATH_BYTES_MAX && !text.chars().any(char::is_control);
    let invalid = || "give an absolute path, such as /var/lib/GeoIP/GeoLite2-Country.mmdb".into();
    is_valid.then(|| text.to_owned()).ok_or_else(invalid)
}

/// Sorts a list of ports and removes duplicates.
fn ports(text: &str) -> Result<String, String> {
    let ports: Result<BTreeSet<NonZeroU16>, _> = text.split(',').map(|port| port.trim().parse()).collect();
    match ports {
        Ok(ports) if ports.len() <= EXTRA_PORTS_MAX => {
            Ok(ports.iter().map(ToString::to_string).collect::<Vec<_>>().join(","))
        }
        Ok(_) => Err(format!("give at most {EXTRA_PORTS_MAX} ports")),
        Err(_) => Err("give ports from 1 to 65535, such as 8000 or 8000,8080".into()),
    }
}

fn nameservers(text: &str) -> Result<String, String> {
    let names: Option<Vec<String>> = text.split(',').map(dns_name).collect();
    match names {
        Some(names) if names.len() <= NAMESERVERS_MAX => Ok(names.join(",")),
        Some(_) => Err(format!("give at most {NAMESERVERS_MAX} names")),
        None => Err("give node names or full DNS names, such as host1,host2 or ns1.example.com".into()),
    }
}

/// Parses a duration such as `30s`, `2m` or `500ms` into milliseconds. A number without a unit is in seconds.
#[must_use]
pub fn time_ms(text: &str) -> Option<u64> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = text.get(digits.len()..).filter(|unit| !unit.is_empty()).unwrap_or("s");
    let (_, unit_ms) = UNITS.into_iter().find(|(name, _)| *name == unit)?;
    // Check for digits first, because `parse` alone would accept a leading `+`.
    digits.bytes().all(|b| b.is_ascii_digit()).then(|| digits.parse::<u64>().ok()?.checked_mul(unit_ms)).flatten()
}

fn time(text: &str, max_ms: u64) -> Result<String, String> {
    match time_ms(text) {
        Some(ms) if ms <= max_ms => Ok(format_time(ms)),
        Some(_) => Err(format!("must be at most {}", format_time(max_ms))),
        None => Err("give a duration, such as 30s, 2m or 500ms".into()),
    }
}

fn ttl(text: &str, max_ms: u64) -> Result<String, String> {
    match time_ms(text) {
        // Require whole seconds, which are the unit of DNS. Reject 0, because some resolvers treat that TTL as an
        // error.
        Some(ms) if (SECOND_MS..=max_ms).contains(&ms) && ms.is_multiple_of(SECOND_MS) => Ok(format_time(ms)),
        Some(_) => Err(format!("give whole seconds, from 1s to {}", format_time(max_ms))),
        None => Err("give a duration, such as 10s or 5m".into()),
    }
}

/// Formats a duration in the largest unit that divides it. This is the inverse of [`time_ms`].
#[must_use]
pub fn format_time(ms: u64) -> String {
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
    fn values_are_stored_in_canonical_form() {
        for (setting, given, canonical) in [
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
            (Setting::ExtraHttpPorts, "8080, 8000,8080", "8000,8080"),
        ] {
            let parsed = setting.parse(given).expect(given);
            assert_eq!(parsed, canonical, "{setting} {given}");
            assert_eq!(setting.parse(&parsed).as_ref(), Ok(&parsed), "{setting} {given}, again");
        }
    }

    #[test]
    fn errors_describe_the_valid_values() {
        let errors = [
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
        insta::assert_snapshot!(errors.join("\n"), @r"
        domain a..b: give a domain name, such as radio.example.com
        domain radio example: give a domain name, such as radio.example.com
        nameservers host1,,host2: give node names or full DNS names, such as host1,host2 or ns1.example.com
        nameservers a,b,c,d,e,f,g,h,i: give at most 8 names
        dns-ttl 0: give whole seconds, from 1s to 1h
        dns-ttl 1500ms: give whole seconds, from 1s to 1h
        dns-ns-ttl 8d: give whole seconds, from 1s to 7d
        hold soon: give a duration, such as 30s, 2m or 500ms
        hold +5s: give a duration, such as 30s, 2m or 500ms
        hold 61m: must be at most 1h
        hold 18446744073709551615m: give a duration, such as 30s, 2m or 500ms
        lb-policy fastest: `fastest` is neither a filter (listeners_available, listeners_score, bandwidth_available, bandwidth_score) nor a policy (random, weighted, best, least)
        autopilot perhaps: give true or false
        acme-email a@b,c@d: give one email address, such as dj@example.org
        acme-directory http://ca: give an https URL, such as https://ca.example.org/directory
        ");
    }

    #[test]
    fn keys_map_back_to_settings() {
        for setting in Setting::ALL {
            assert_eq!(Setting::from_key(&setting.key()), Ok(setting));
        }
        assert!(Setting::from_key(b"autoradio/cluster/domian").unwrap_err().contains("domain, nameservers"));
    }
}
