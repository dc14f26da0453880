//! Cluster settings, stored as text under `autoradio/cluster/NAME`: `etcdctl put autoradio/cluster/hold 2m`.

mod kept_runs;
mod parse;

use std::{collections::BTreeMap, fmt};

use autoradio_text::{
    duration::{self, DurationError},
    redact,
};
use bytes::Bytes;

pub use kept_runs::KeptRuns;
use parse::{
    ARCHIVE_BYTES_MAX, DNS_NS_TTL_MS_MAX, DNS_TTL_MS_MAX, DOMAIN_BYTES_MAX, EXTRA_PORTS_MAX, HOLD_MS_MAX, HSTS_MS_MAX,
    KEY_PAIR_BYTES_MAX, NAME_BYTES_MAX, NAMESERVERS_MAX, PATH_BYTES_MAX, RETENTION_MS_MAX, STATION_NAME_BYTES_MAX,
    WORD_BYTES_MAX,
};
pub use parse::{FOREVER, format_time, time_ms};

use crate::{LbPolicy, Level, MountName, relay};

/// A setting's key is this prefix followed by its name.
pub const SETTINGS_PREFIX: &str = "autoradio/cluster/";
/// The type of the settings whose values are durations.
const DURATION: &str = "duration";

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
    /// How listeners are spread over the servers.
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
    /// Further ports on which every server serves HTTP.
    ExtraHttpPorts,
    /// The URL of the YP directory that lists the public mounts.
    Directory,
    /// The path, on each node, of the mmdb file that maps addresses to countries.
    CountryDatabase,
    /// The key id and HMAC key for external account binding.
    AcmeEab,
    /// The time zone in which days begin and end.
    Timezone,
    /// Whether listener sessions, titles and source sessions are recorded.
    History,
    /// How long individual sessions are kept.
    HistoryRetention,
    /// How long daily totals are kept.
    HistoryTotalsRetention,
    /// The S3 bucket and prefix for finished recordings and session exports.
    Archive,
    /// The URL of the archive's server.
    ArchiveEndpoint,
    /// The region of the archive's bucket.
    ArchiveRegion,
    /// The access key id and secret key for the archive.
    ArchiveCredentials,
    /// The station's name on the public page and in the console.
    StationName,
    /// The colour of the public page and the player.
    StationColor,
    /// The mount that the player plays when it is given none.
    MainMount,
    /// Whether console logins and API tokens are accepted over plain HTTP from any address.
    InsecureLogins,
    /// Whether `/metrics` and `/status.json` need no login.
    PublicMetrics,
    /// The S3 bucket and prefix, or the folder, of the nightly backup.
    Backup,
    /// The URL of the backup's server.
    BackupEndpoint,
    /// The region of the backup's bucket.
    BackupRegion,
    /// The access key id and secret key for the backup.
    BackupCredentials,
    /// The port on which every server accepts RTMP and RTMPS sources.
    RtmpPort,
    /// The size of each node's cache of tracks. Setting it moves the tracks to the archive.
    LibraryCache,
    /// How long deleted items stay in the bin.
    BinRetention,
    /// The earlier runs that a backup keeps.
    BackupKeep,
    /// The logo on the public page, which is also the default of every cover.
    StationLogo,
    /// Whether the cluster keeps away from the original's archive, backups and receivers. A restore turns it on.
    Trial,
    /// Whether the log has the addresses and user agents of sources.
    LogSourceAddresses,
}

/// Why the name or the value of a cluster setting was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    /// No setting has this name.
    #[error("unknown setting {:?}; valid settings are {}", .0, Setting::ALL.map(Setting::name).join(", "))]
    Unknown(String),
    /// The value is invalid. The text describes the valid values.
    #[error("{0}")]
    Invalid(String),
    /// The value is a duration with two readings.
    #[error(transparent)]
    Ambiguous(autoradio_text::quantity::Ambiguous),
}

/// Values in the form that [`Setting::parse`] returns. An empty value explicitly selects the default. A missing entry
/// means that the setting has never been set.
pub type Settings = BTreeMap<Setting, String>;

impl Setting {
    /// Every setting, in display order.
    pub const ALL: [Self; 40] = [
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
        Self::AcmeEab,
        Self::Timezone,
        Self::History,
        Self::HistoryRetention,
        Self::HistoryTotalsRetention,
        Self::Archive,
        Self::ArchiveEndpoint,
        Self::ArchiveRegion,
        Self::ArchiveCredentials,
        Self::StationName,
        Self::StationColor,
        Self::MainMount,
        Self::InsecureLogins,
        Self::PublicMetrics,
        Self::Backup,
        Self::BackupEndpoint,
        Self::BackupRegion,
        Self::BackupCredentials,
        Self::RtmpPort,
        Self::LibraryCache,
        Self::BinRetention,
        Self::BackupKeep,
        Self::StationLogo,
        Self::Trial,
        Self::LogSourceAddresses,
    ];

    /// The feature level that added the setting. Below it, the audit log shows the setting as a plain key.
    #[must_use]
    pub const fn level(self) -> Level {
        match self {
            Self::ExtraHttpPorts | Self::Directory | Self::CountryDatabase => Level::FIFTH,
            Self::AcmeEab
            | Self::Timezone
            | Self::History
            | Self::HistoryRetention
            | Self::HistoryTotalsRetention
            | Self::Archive
            | Self::ArchiveEndpoint
            | Self::ArchiveRegion
            | Self::ArchiveCredentials => Level::SIXTH,
            Self::StationName | Self::MainMount | Self::InsecureLogins | Self::PublicMetrics => Level::SEVENTH,
            Self::StationColor
            | Self::Backup
            | Self::BackupEndpoint
            | Self::BackupRegion
            | Self::BackupCredentials
            | Self::RtmpPort
            | Self::LibraryCache => Level::EIGHTH,
            Self::BinRetention | Self::BackupKeep | Self::StationLogo => Level::NINTH,
            Self::Trial | Self::LogSourceAddresses => Level::ELEVENTH,
            _ => Level::FIRST,
        }
    }

    /// Whether the value is a secret, which no output, log or audit entry may show.
    #[must_use]
    pub const fn is_secret(self) -> bool {
        matches!(self, Self::AcmeEab | Self::ArchiveCredentials | Self::BackupCredentials)
    }

    /// A value of this setting without its secrets.
    #[must_use]
    pub fn shown(self, value: &str) -> String {
        if self.is_secret() && !value.is_empty() { redact::HIDDEN.into() } else { redact::urls_in(value) }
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
            Self::AcmeEab => "acme-eab",
            Self::Timezone => "timezone",
            Self::History => "history",
            Self::HistoryRetention => "history-retention",
            Self::HistoryTotalsRetention => "history-totals-retention",
            Self::Archive => "archive",
            Self::ArchiveEndpoint => "archive-endpoint",
            Self::ArchiveRegion => "archive-region",
            Self::ArchiveCredentials => "archive-credentials",
            Self::StationName => "station-name",
            Self::StationColor => "station-color",
            Self::StationLogo => "station-logo",
            Self::MainMount => "main-mount",
            Self::InsecureLogins => "insecure-logins",
            Self::PublicMetrics => "public-metrics",
            Self::Backup => "backup",
            Self::BackupEndpoint => "backup-endpoint",
            Self::BackupRegion => "backup-region",
            Self::RtmpPort => "rtmp-port",
            Self::LibraryCache => "library-cache",
            Self::BinRetention => "bin-retention",
            Self::BackupKeep => "backup-keep",
            Self::Trial => "trial",
            Self::LogSourceAddresses => "log-source-addresses",
            Self::BackupCredentials => "backup-credentials",
        }
    }

    /// What the setting does, for help texts and the reference.
    #[must_use]
    pub const fn help(self) -> &'static str {
        match self {
            Self::Domain => "Domain that the servers publish in DNS and use in URLs. Without it, DNS is off",
            Self::Nameservers => "Server names or fully qualified names for the zone's NS records",
            Self::DnsTtl => "How long resolvers cache addresses, including those of dead servers",
            Self::DnsNsTtl => "How long resolvers cache NS records",
            Self::DnsNegativeTtl => "How long resolvers cache that a name does not exist",
            Self::Hold => "How long listeners stay connected without a source",
            Self::LbPolicy => "How listeners are spread over the servers",
            Self::Autopilot => "Choose the servers that confirm changes automatically, and replace dead ones",
            Self::AcmeEmail => "Contact address for the CA. Setting it accepts the CA's terms and orders certificates",
            Self::AcmeDirectory => "ACME directory of the CA that issues the HTTPS certificates",
            Self::Hsts => "How long browsers must use only HTTPS. 0 turns HSTS off",
            Self::SourcesNeedMajority => {
                "Reject new sources on a server that reaches too few other servers to make changes"
            }
            Self::ExtraHttpPorts => {
                "Further ports on which every server serves HTTP, such as those of a former Icecast"
            }
            Self::Directory => "YP directory that lists the public mounts. Without it, no mount is announced",
            Self::CountryDatabase => "Path, on each server, of the mmdb file that country rules and statistics use",
            Self::AcmeEab => "Key id and HMAC key for a CA that requires external account binding",
            Self::Timezone => "Time zone of the schedule, the console, statistics and reports",
            Self::History => "Record listener sessions for statistics. The play log and the timeline are always kept",
            Self::HistoryRetention => "How long individual listener sessions are kept",
            Self::HistoryTotalsRetention => "How long daily listener totals are kept",
            Self::Archive => "S3 bucket and prefix for finished recordings and daily session exports",
            Self::ArchiveEndpoint => "URL of the archive's server. Without it, Amazon S3 is used",
            Self::ArchiveRegion => "Region of the archive's bucket",
            Self::ArchiveCredentials => "Access key id and secret key for the archive",
            Self::StationLogo => "Logo on the public page. Players and podcasts show it where there is no cover",
            Self::StationColor => "Colour of the public page and the player",
            Self::StationName => "Name of the station on the public page and in the console",
            Self::MainMount => "Mount that the public page lists first, and that the player plays by default",
            Self::InsecureLogins => "Accept console logins and API tokens over plain HTTP from any address",
            Self::PublicMetrics => "Serve /metrics and /status.json without a login or an API token",
            Self::Backup => "S3 bucket and prefix, or folder on a server, that receives a full backup every night",
            Self::BackupEndpoint => "URL of the backup's server. Without it, the archive's is used, or else Amazon S3",
            Self::RtmpPort => "Port on which every server accepts RTMP and RTMPS encoders such as OBS, usually 1935",
            Self::LibraryCache => "Keep the tracks only in the archive, and cache this much of them on each server",
            Self::BinRetention => "How long deleted tracks, playlists, shows, episodes, DJs and mounts stay in the bin",
            Self::BackupKeep => "How many runs a backup keeps: the last ones, and the last of each day, week and month",
            Self::LogSourceAddresses => "Write the addresses and user agents of sources to the log, as fail2ban needs",
            Self::Trial => {
                "Only read the archive and the backups, and send no alerts or webhooks. A restore turns it on"
            }
            Self::BackupRegion => "Region of the backup's bucket. Without it, the archive's region is used",
            Self::BackupCredentials => "Access key id and secret key for the backup. Without it, the archive's is used",
        }
    }

    /// Describes the values that [`Setting::parse`] accepts, for the reference.
    #[must_use]
    pub fn type_and_limits(self) -> (&'static str, String) {
        let ttl = |max_ms| (DURATION, format!("1s to {}, whole seconds", format_time(max_ms)));
        match self {
            Self::Domain => ("DNS name", format!("{DOMAIN_BYTES_MAX} bytes")),
            Self::Nameservers => ("list of DNS names", format!("{NAMESERVERS_MAX} items")),
            Self::DnsTtl | Self::DnsNegativeTtl => ttl(DNS_TTL_MS_MAX),
            Self::DnsNsTtl => ttl(DNS_NS_TTL_MS_MAX),
            Self::Hold => (DURATION, format!("0s to {}", format_time(HOLD_MS_MAX))),
            Self::LbPolicy => ("list of filters, then a policy", String::new()),
            Self::Autopilot
            | Self::SourcesNeedMajority
            | Self::History
            | Self::InsecureLogins
            | Self::Trial
            | Self::LogSourceAddresses
            | Self::PublicMetrics => ("boolean", String::new()),
            Self::AcmeEmail => ("email address", format!("{WORD_BYTES_MAX} bytes")),
            Self::AcmeDirectory => ("https URL", format!("{WORD_BYTES_MAX} bytes")),
            Self::Hsts => (DURATION, format!("0s to {}", format_time(HSTS_MS_MAX))),
            Self::LibraryCache => ("size", "at least 100 MB".into()),
            Self::BackupKeep => ("list of counts", format!("{} of each kind", KeptRuns::COUNT_MAX)),
            Self::RtmpPort => ("port", "1 to 65535".into()),
            Self::ExtraHttpPorts => ("list of ports", format!("{EXTRA_PORTS_MAX} items")),
            Self::Directory => ("http or https URL", format!("{} bytes", relay::URL_BYTES_MAX)),
            Self::CountryDatabase => ("absolute path", format!("{PATH_BYTES_MAX} bytes")),
            Self::AcmeEab => ("secret KEY_ID:HMAC_KEY", format!("{KEY_PAIR_BYTES_MAX} bytes")),
            Self::Timezone => ("IANA time zone", format!("{NAME_BYTES_MAX} bytes")),
            Self::HistoryRetention | Self::HistoryTotalsRetention | Self::BinRetention => {
                (DURATION, format!("1d to {}, whole days; or {FOREVER}", format_time(RETENTION_MS_MAX)))
            }
            Self::Archive => ("s3 URL", format!("{ARCHIVE_BYTES_MAX} bytes")),
            Self::Backup => ("s3 URL or absolute path", format!("{ARCHIVE_BYTES_MAX} bytes")),
            Self::ArchiveEndpoint | Self::BackupEndpoint => ("http or https URL", format!("{WORD_BYTES_MAX} bytes")),
            Self::ArchiveRegion | Self::BackupRegion => ("name", format!("{NAME_BYTES_MAX} bytes")),
            Self::StationLogo => ("http or https URL, or file:NAME", format!("{} bytes", relay::URL_BYTES_MAX)),
            Self::StationColor => ("colour, such as #4f3fd0", String::new()),
            Self::StationName => ("text", format!("{STATION_NAME_BYTES_MAX} bytes")),
            Self::MainMount => ("mount", String::new()),
            Self::ArchiveCredentials | Self::BackupCredentials => {
                ("secret KEY_ID:SECRET", format!("{KEY_PAIR_BYTES_MAX} bytes"))
            }
        }
    }

    /// Looks up a setting by name.
    ///
    /// # Errors
    /// The name is unknown.
    pub fn from_name(name: &str) -> Result<Self, SettingError> {
        Self::ALL.into_iter().find(|setting| setting.name() == name).ok_or_else(|| SettingError::Unknown(name.into()))
    }

    /// The setting's key in the store.
    #[must_use]
    pub fn key(self) -> Bytes {
        Bytes::from(format!("{SETTINGS_PREFIX}{}", self.name()))
    }

    /// Looks up a setting by its key below [`SETTINGS_PREFIX`].
    pub(crate) fn from_key(key: &[u8]) -> Result<Self, SettingError> {
        let name = key.strip_prefix(SETTINGS_PREFIX.as_bytes()).unwrap_or_default();
        Self::from_name(&String::from_utf8_lossy(name))
    }

    /// Parses a value as people type it, and returns its canonical form for the store. An empty value selects the
    /// default.
    ///
    /// # Errors
    /// The value is invalid or ambiguous.
    pub fn parse(self, text: &str) -> Result<String, SettingError> {
        if self == Self::Hsts
            && let Err(DurationError::Ambiguous(readings)) =
                duration::check_bare_number(text, 5 * duration::MINUTE, duration::DAY)
        {
            return Err(SettingError::Ambiguous(readings));
        }
        let stored = match (self.type_and_limits().0 == DURATION).then(|| duration::parse(text)) {
            Some(Ok(length) | Err(DurationError::TooLong(length))) => duration::exact(length),
            Some(Err(DurationError::Ambiguous(readings))) => return Err(SettingError::Ambiguous(readings)),
            _ => text.to_owned(),
        };
        self.parse_value(stored.as_bytes()).map_err(SettingError::Invalid)
    }

    /// Checks a value in the store, and returns its canonical form. It accepts fewer forms than [`Setting::parse`],
    /// because every release must apply a log entry alike (invariant 6).
    pub(crate) fn parse_value(self, value: &[u8]) -> Result<String, String> {
        let text = std::str::from_utf8(value).map_err(|_| "is not UTF-8")?.trim();
        if text.is_empty() {
            return Ok(String::new());
        }
        match self {
            Self::Domain => parse::domain(text),
            Self::Nameservers => parse::nameservers(text),
            Self::DnsTtl | Self::DnsNegativeTtl => parse::ttl(text, DNS_TTL_MS_MAX),
            Self::DnsNsTtl => parse::ttl(text, DNS_NS_TTL_MS_MAX),
            Self::Hold => parse::time(text, HOLD_MS_MAX),
            Self::LbPolicy => {
                text.parse().map(|policy: LbPolicy| policy.to_string()).map_err(|error| error.to_string())
            }
            Self::Autopilot
            | Self::SourcesNeedMajority
            | Self::History
            | Self::InsecureLogins
            | Self::Trial
            | Self::LogSourceAddresses
            | Self::PublicMetrics => parse::switch(text),
            Self::AcmeEmail => parse::email(text),
            Self::AcmeDirectory => parse::directory(text),
            Self::Hsts => parse::time(text, HSTS_MS_MAX),
            Self::ExtraHttpPorts => parse::ports(text),
            Self::LibraryCache => parse::cache_size(text),
            Self::BackupKeep => text.parse().map(|kept: KeptRuns| kept.to_string()).map_err(String::from),
            Self::RtmpPort => parse::rtmp_port(text),
            Self::Directory => parse::yp_directory(text),
            Self::CountryDatabase => parse::absolute_path(text),
            Self::AcmeEab => parse::account_binding(text),
            Self::Timezone => parse::time_zone(text),
            Self::Archive => parse::archive(text),
            Self::Backup => parse::backup(text),
            Self::ArchiveEndpoint | Self::BackupEndpoint => parse::archive_endpoint(text),
            Self::ArchiveRegion | Self::BackupRegion => parse::region(text),
            Self::StationColor => parse::color(text),
            Self::StationLogo => match crate::mount::check_cover(Some(text)) {
                Ok(()) if crate::Picture::of(text).is_some() => Ok(text.to_owned()),
                _ => Err("give an http or https URL without a login, or file:NAME".into()),
            },
            Self::StationName => parse::station_name(text),
            Self::MainMount => Ok(MountName::parse(text)?.to_string()),
            Self::ArchiveCredentials | Self::BackupCredentials => parse::key_pair(text),
            Self::HistoryRetention | Self::HistoryTotalsRetention | Self::BinRetention => parse::retention(text),
        }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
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
            (Setting::HistoryRetention, "48h", "2d"),
            (Setting::HistoryTotalsRetention, "Forever", "forever"),
            (Setting::Archive, "s3://radio/main/", "s3://radio/main"),
            (Setting::ArchiveCredentials, "id : a/b+c\r\n", "id:a/b+c"),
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
            (Setting::HistoryRetention, "400"),
            (Setting::Timezone, "../etc/passwd"),
            (Setting::Archive, "s3://id:secret@radio"),
            (Setting::Archive, "s3://radio/../other"),
            (Setting::AcmeEab, "id:not*base64"),
        ]
        .map(|(setting, text)| format!("{setting} {text}: {}", setting.parse_value(text.as_bytes()).expect_err(text)));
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
        history-retention 400: give whole days from 1d to 36500d, such as 400d, or forever
        timezone ../etc/passwd: give an IANA time zone, such as Europe/Berlin or UTC
        archive s3://id:secret@radio: must not contain credentials; set them with radioctl cluster set archive-credentials -
        archive s3://radio/../other: give s3://BUCKET or s3://BUCKET/PREFIX, in at most 200 letters, digits and ._-
        acme-eab id:not*base64: the HMAC key is not base64url; copy it exactly as the CA shows it
        ");
    }

    #[test]
    fn typed_durations_are_converted_to_the_only_form_that_the_store_accepts() {
        for (setting, typed, stored) in [
            (Setting::Hold, "1.5s", "1500ms"),
            (Setting::DnsTtl, "1m 30s", "90s"),
            (Setting::HistoryRetention, "6 weeks", "42d"),
        ] {
            assert_eq!(setting.parse(typed).as_deref(), Ok(stored));
            assert!(setting.parse_value(typed.as_bytes()).is_err(), "{typed}");
        }
        assert!(matches!(Setting::Hsts.parse("6M"), Err(SettingError::Ambiguous(_))));
        assert_eq!(Setting::Hold.parse("9999999y"), Err(SettingError::Invalid("must be at most 1h".into())));
    }

    #[test]
    fn keys_map_back_to_settings() {
        for setting in Setting::ALL {
            assert_eq!(Setting::from_key(&setting.key()).ok(), Some(setting));
        }
        assert!(
            Setting::from_key(b"autoradio/cluster/domian").unwrap_err().to_string().contains("domain, nameservers")
        );
    }
}
