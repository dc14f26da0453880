//! Cluster-wide settings. The value stored in the cluster takes precedence. A cluster that was created by an earlier
//! release may have no stored value; the node's own option then applies, or else the default.

use std::{fmt, sync::Arc, time::Duration};

use autoradio_machine::{
    DEFAULT_LB_POLICY, FOREVER, KeptRuns, LbPolicy, Level, MountName, Setting, Settings, StationZone, ZoneRules,
    time_ms,
};
use autoradio_text::{redact, shell, size};

/// The settings in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterSettings {
    /// The domain, in lower case without the trailing dot; empty for none.
    pub domain: String,
    /// The zone's name servers, as member names or full host names. If the list is empty, the members whose names sort
    /// first are used.
    pub nameservers: Vec<String>,
    /// The TTL of address records, in seconds. A dead node's address expires from every DNS cache within this time.
    pub dns_ttl_s: u32,
    /// The TTL of NS records, in seconds. It can be long, because the delegation cannot change quickly anyway.
    pub dns_ns_ttl_s: u32,
    /// How long "there is no such name" may be cached, in seconds (SOA minimum, RFC 2308).
    pub dns_negative_ttl_s: u32,
    /// How long listeners stay connected after their mount has lost its source.
    pub hold: Duration,
    /// How listeners are spread over the nodes.
    pub lb_policy: LbPolicy,
    /// Whether dead voters are replaced, and the number of voters is kept odd.
    pub autopilot: bool,
    /// The contact address of the ACME account; empty if no certificates are ordered.
    pub acme_email: String,
    /// The URL of the CA's directory.
    pub acme_directory: String,
    /// The HSTS `max-age`, in seconds; 0 to send no HSTS header.
    pub hsts_s: u32,
    /// Whether a node without a majority rejects new sources, because it cannot know of revoked passwords.
    pub sources_need_majority: bool,
    /// Further ports on which every node serves HTTP, in ascending order.
    pub extra_http_ports: Vec<u16>,
    /// The port on which every node accepts RTMP sources.
    pub rtmp_port: Option<u16>,
    /// The size of each node's cache of tracks. If it is set, tracks that are in the archive leave the nodes.
    pub library_cache_bytes: Option<u64>,
    /// The URL of the YP directory; empty if no mount is announced.
    pub directory: String,
    /// The path of the IP-to-country database (an mmdb file) for country rules; empty if no database is set.
    pub country_database: String,
    /// The key for external account binding. Its secret is the HMAC key in base64 or base64url, with or without padding.
    pub acme_eab: Option<KeyPair>,
    /// The IANA name of the time zone in which days begin and end.
    pub timezone: String,
    /// The stored rules of a time zone. Read them through [`Self::zone`].
    pub zone_rules: Option<Arc<ZoneRules>>,
    /// Whether listener sessions, titles and source sessions are recorded.
    pub history: bool,
    /// How long individual sessions are kept; `None` for ever.
    pub history_retention: Option<Duration>,
    /// How long daily totals are kept; `None` for ever.
    pub history_totals_retention: Option<Duration>,
    /// The store for finished recordings and session exports, if one is set.
    pub archive: Option<ArchiveSettings>,
    /// The place of the nightly backup, and the store for any backup. `url` is empty if there is no nightly backup, and
    /// may be the path of a folder.
    pub backup: ArchiveSettings,
    /// The earlier runs that a backup keeps.
    pub backup_keep: KeptRuns,
    /// How long deleted items stay in the bin. `None` means for ever.
    pub bin_retention: Option<Duration>,
    /// The station's name; empty if none is set.
    pub station_name: String,
    /// The colour of the public page, as `#rrggbb`; empty if none is set.
    pub station_color: String,
    /// The mount that the player plays by default. It may have been deleted or hidden since.
    pub main_mount: Option<MountName>,
    /// Whether console logins and API tokens are accepted over plain HTTP from any address.
    pub insecure_logins: bool,
    /// Whether `/metrics` and `/status.json` need no login.
    pub public_metrics: bool,
    /// Whether this cluster may be a copy beside a running original. It then writes to no place that they share, and
    /// sends no messages.
    pub trial: bool,
    /// Whether the log has the addresses and user agents of sources.
    pub log_source_addresses: bool,
}

/// The location of an S3-compatible store, and the key for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveSettings {
    /// `s3://BUCKET` or `s3://BUCKET/PREFIX`.
    pub url: String,
    /// The server's URL; empty for Amazon S3.
    pub endpoint: String,
    /// The bucket's region.
    pub region: String,
    /// The access key, if one is set.
    pub credentials: Option<KeyPair>,
}

/// A key id with its secret. The `Debug` output shows neither.
#[derive(Clone, PartialEq, Eq)]
pub struct KeyPair {
    /// The key's id.
    pub id: String,
    /// The secret.
    pub secret: String,
}

impl ArchiveSettings {
    /// The server's URL without secrets, or the name of the default provider.
    #[must_use]
    pub fn server(&self) -> String {
        if self.endpoint.is_empty() { format!("Amazon S3 in {}", self.region) } else { redact::urls_in(&self.endpoint) }
    }
}

impl KeyPair {
    /// Splits `KEY_ID:SECRET`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        text.split_once(':').map(|(id, secret)| Self { id: id.into(), secret: secret.into() })
    }
}

impl fmt::Debug for KeyPair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeyPair(hidden)")
    }
}

impl Default for ClusterSettings {
    fn default() -> Self {
        Self::of(&Settings::new(), &Settings::new())
    }
}

impl ClusterSettings {
    /// Resolves the settings from the cluster's `stored` values and this node's `options`.
    #[must_use]
    pub fn of(stored: &Settings, options: &Settings) -> Self {
        let text = |setting| in_force(setting, stored.get(&setting).or_else(|| options.get(&setting)));
        let either = |first, second| if text(first).is_empty() { text(second) } else { text(first) };
        let time = |setting| Duration::from_millis(time_ms(text(setting)).unwrap_or_default());
        let seconds = |setting| u32::try_from(time(setting).as_secs()).unwrap_or(u32::MAX);
        Self {
            domain: text(Setting::Domain).to_owned(),
            nameservers: text(Setting::Nameservers).split(',').filter(|n| !n.is_empty()).map(Into::into).collect(),
            dns_ttl_s: seconds(Setting::DnsTtl),
            dns_ns_ttl_s: seconds(Setting::DnsNsTtl),
            dns_negative_ttl_s: seconds(Setting::DnsNegativeTtl),
            hold: time(Setting::Hold),
            // A newer release may have stored a policy that this one cannot parse. Use the default then.
            lb_policy: text(Setting::LbPolicy).parse().unwrap_or_default(),
            autopilot: text(Setting::Autopilot) != "false",
            acme_email: text(Setting::AcmeEmail).to_owned(),
            acme_directory: text(Setting::AcmeDirectory).to_owned(),
            hsts_s: seconds(Setting::Hsts),
            sources_need_majority: text(Setting::SourcesNeedMajority) == "true",
            rtmp_port: text(Setting::RtmpPort).parse().ok(),
            library_cache_bytes: size::parse_count(text(Setting::LibraryCache), 1).ok(),
            extra_http_ports: text(Setting::ExtraHttpPorts).split(',').filter_map(|port| port.parse().ok()).collect(),
            directory: text(Setting::Directory).to_owned(),
            country_database: text(Setting::CountryDatabase).to_owned(),
            acme_eab: KeyPair::parse(text(Setting::AcmeEab)),
            timezone: text(Setting::Timezone).to_owned(),
            zone_rules: None,
            history: text(Setting::History) != "false",
            history_retention: time_ms(text(Setting::HistoryRetention)).map(Duration::from_millis),
            history_totals_retention: time_ms(text(Setting::HistoryTotalsRetention)).map(Duration::from_millis),
            archive: Some(text(Setting::Archive)).filter(|url| !url.is_empty()).map(|url| ArchiveSettings {
                url: url.to_owned(),
                endpoint: text(Setting::ArchiveEndpoint).to_owned(),
                region: text(Setting::ArchiveRegion).to_owned(),
                credentials: KeyPair::parse(text(Setting::ArchiveCredentials)),
            }),
            backup: ArchiveSettings {
                url: text(Setting::Backup).to_owned(),
                endpoint: either(Setting::BackupEndpoint, Setting::ArchiveEndpoint).to_owned(),
                region: either(Setting::BackupRegion, Setting::ArchiveRegion).to_owned(),
                credentials: KeyPair::parse(either(Setting::BackupCredentials, Setting::ArchiveCredentials)),
            },
            backup_keep: text(Setting::BackupKeep).parse().unwrap_or_default(),
            bin_retention: time_ms(text(Setting::BinRetention)).map(Duration::from_millis),
            station_name: text(Setting::StationName).to_owned(),
            station_color: text(Setting::StationColor).to_owned(),
            main_mount: MountName::parse(text(Setting::MainMount)).ok(),
            insecure_logins: text(Setting::InsecureLogins) == "true",
            public_metrics: text(Setting::PublicMetrics) != "false",
            log_source_addresses: text(Setting::LogSourceAddresses) == "true",
            trial: text(Setting::Trial) == "true",
        }
    }

    /// The archive, unless this cluster may only read it.
    #[must_use]
    pub fn writable_archive(&self) -> Option<&ArchiveSettings> {
        self.archive.as_ref().filter(|_| !self.trial)
    }

    /// The place that receives a backup every night, if any.
    #[must_use]
    pub fn nightly_place(&self) -> Option<&str> {
        Some(self.backup.url.as_str()).filter(|url| !url.is_empty() && !self.trial)
    }

    /// The time zone, with its rules if the cluster has them.
    #[must_use]
    pub fn zone(&self) -> StationZone {
        StationZone {
            name: self.timezone.clone(),
            rules: self.zone_rules.clone().filter(|it| it.name == self.timezone),
        }
    }

    /// The domain, if one is set.
    #[must_use]
    pub fn domain(&self) -> Option<&str> {
        Some(self.domain.as_str()).filter(|domain| !domain.is_empty())
    }
}

/// A setting's default value.
#[must_use]
pub const fn default_of(setting: Setting) -> &'static str {
    match setting {
        Setting::Domain
        | Setting::Nameservers
        | Setting::AcmeEmail
        | Setting::ExtraHttpPorts
        | Setting::RtmpPort
        | Setting::LibraryCache
        | Setting::Directory
        | Setting::CountryDatabase
        | Setting::AcmeEab
        | Setting::Archive
        | Setting::ArchiveEndpoint
        | Setting::ArchiveCredentials
        | Setting::Backup
        | Setting::BackupEndpoint
        | Setting::BackupRegion
        | Setting::BackupCredentials
        | Setting::StationName
        | Setting::StationColor
        | Setting::StationLogo
        | Setting::MainMount => "",
        Setting::ArchiveRegion => "us-east-1",
        Setting::BackupKeep => "last=7,daily=7,weekly=4,monthly=6",
        Setting::BinRetention => "30d",
        Setting::Timezone => "UTC",
        Setting::HistoryRetention => "400d",
        Setting::HistoryTotalsRetention => FOREVER,
        Setting::AcmeDirectory => "https://acme-v02.api.letsencrypt.org/directory",
        Setting::Hsts => "0s",
        Setting::DnsTtl | Setting::DnsNegativeTtl => "10s",
        Setting::DnsNsTtl => "1h",
        Setting::Hold => "30s",
        Setting::LbPolicy => DEFAULT_LB_POLICY,
        Setting::Autopilot | Setting::History | Setting::PublicMetrics => "true",
        Setting::SourcesNeedMajority | Setting::InsecureLogins | Setting::Trial | Setting::LogSourceAddresses => {
            "false"
        }
    }
}

/// The effective value of a setting: `value`, or the default if that is missing or empty.
#[must_use]
pub fn in_force(setting: Setting, value: Option<&String>) -> &str {
    value.map(String::as_str).filter(|text| !text.is_empty()).unwrap_or(default_of(setting))
}

/// The settings that a new cluster stores. Every setting that is also a daemon option is stored, so that the options of
/// nodes that join later have no effect. Those are the settings of the first feature level.
#[must_use]
pub fn initial_settings(options: &Settings) -> Settings {
    Setting::ALL
        .into_iter()
        .filter(|setting| setting.level() == Level::FIRST)
        .map(|setting| (setting, options.get(&setting).cloned().unwrap_or_default()))
        .collect()
}

/// This node's options for which the cluster has no stored value.
#[must_use]
pub fn not_stored(stored: &Settings, options: &Settings) -> Settings {
    options.iter().filter(|(setting, _)| !stored.contains_key(setting)).map(|(s, text)| (*s, text.clone())).collect()
}

/// A warning for each of this node's options that conflicts with the cluster's stored value.
#[must_use]
pub fn differences(stored: &Settings, options: &Settings) -> Vec<String> {
    let difference = |(setting, own): (&Setting, &String)| {
        let ours = in_force(*setting, Some(stored.get(setting)?));
        let own = in_force(*setting, Some(own));
        let shown =
            |text: &str| if text.is_empty() { "none".to_owned() } else { format!("{:?}", redact::urls_in(text)) };
        (own != ours).then(|| {
            format!(
                "the cluster's {setting} is {}, which overrides {} from this node's options or environment. Remove \
                the option there, or change the setting for all nodes: radioctl cluster set {setting} {}",
                shown(ours),
                shown(own),
                shell::quote(redact::urls_in(own)),
            )
        })
    };
    options.iter().filter_map(difference).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(all: &[(Setting, &str)]) -> Settings {
        all.iter().map(|(setting, text)| (*setting, setting.parse(text).unwrap())).collect()
    }

    #[test]
    fn defaults_are_values_in_their_stored_form() {
        for setting in Setting::ALL {
            assert_eq!(setting.parse(default_of(setting)).as_deref(), Ok(default_of(setting)));
        }
        let all = ClusterSettings::default();
        assert_eq!((all.domain(), all.hold, all.dns_ttl_s, all.autopilot), (None, Duration::from_secs(30), 10, true));
        assert_eq!(all.lb_policy, LbPolicy::default());
    }

    #[test]
    fn stored_value_overrides_option_and_default() {
        let options = settings(&[(Setting::Domain, "b.example"), (Setting::Hold, "5s"), (Setting::DnsTtl, "1m")]);
        let stored = settings(&[(Setting::Domain, "a.example"), (Setting::Hold, "")]);
        let all = ClusterSettings::of(&stored, &options);
        assert_eq!((all.domain(), all.hold, all.dns_ttl_s), (Some("a.example"), Duration::from_secs(30), 60));
        assert_eq!(not_stored(&stored, &options), settings(&[(Setting::DnsTtl, "1m")]));
        let founded = initial_settings(&options);
        assert_eq!((founded.len(), founded[&Setting::Domain].as_str()), (12, "b.example"));
        assert!(not_stored(&founded, &stored).is_empty(), "a joining node's options have no effect");
    }

    #[test]
    fn a_difference_names_both_values_and_what_to_type() {
        let stored = settings(&[(Setting::Domain, ""), (Setting::Hold, "30s"), (Setting::DnsTtl, "20s")]);
        let options = settings(&[(Setting::Domain, "b.example"), (Setting::Hold, ""), (Setting::DnsTtl, "1m")]);
        insta::assert_snapshot!(differences(&stored, &options).join("\n"), @r#"
        the cluster's domain is none, which overrides "b.example" from this node's options or environment. Remove the option there, or change the setting for all nodes: radioctl cluster set domain b.example
        the cluster's dns-ttl is "20s", which overrides "1m" from this node's options or environment. Remove the option there, or change the setting for all nodes: radioctl cluster set dns-ttl 1m
        "#);
        assert!(differences(&Settings::new(), &options).is_empty(), "the cluster has no stored values");
    }
}
