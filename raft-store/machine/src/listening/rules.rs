//! A mount's listener rules: their limits, and the mounts to which they apply.

use std::{ops::RangeInclusive, sync::Arc};

use autoradio_text::{InvalidValue, invalid, redact};

use crate::{Catalog, ListenerAccount, Mount, MountName, mount::check_duration, relay};

/// Maximum length of `auth_header`, and of each header name or prefix. Icecast's defaults have about 20 bytes.
const HEADER_BYTES_MAX: usize = 256;

impl Mount {
    /// The valid values of `max_listen_time_ms`: one second to 30 days.
    pub const MAX_LISTEN_TIME_MS: RangeInclusive<u32> = 1_000..=2_592_000_000;
    /// The maximum length of `auth_forward_headers`. Each header enlarges the request to the backend.
    pub const AUTH_FORWARD_HEADERS_MAX: usize = 32;
    /// The maximum length of `allow_countries` and `deny_countries`. ISO 3166-1 has 249 codes.
    pub const COUNTRIES_MAX: usize = 256;

    /// Whether this mount's own settings can reject a listener or end a session. Bans are not counted, because they
    /// apply to all mounts.
    #[must_use]
    pub fn has_listener_rules(&self) -> bool {
        self.private
            || self.require_account
            || self.auth_url.is_some()
            || !self.allow_countries.is_empty()
            || !self.deny_countries.is_empty()
            || self.max_listen_time_ms.is_some()
    }

    #[must_use]
    pub fn has_country_rules(&self) -> bool {
        !self.allow_countries.is_empty() || !self.deny_countries.is_empty()
    }

    /// Whether the DJ has weekly slots or a show.
    #[must_use]
    pub fn has_times_for(&self, name: &str) -> bool {
        self.djs.get(name).is_some_and(|dj| !dj.slots.is_empty()) || self.shows.iter().any(|show| show.has_dj(name))
    }

    /// Settles [`crate::Dj::any_time`] after an edit. A DJ who has lost their last time has none, unless the edit chooses
    /// otherwise.
    pub fn settle_dj_times(&mut self, before: &Self) {
        for name in Vec::from_iter(self.djs.keys().cloned()) {
            let (has_times, had_times) = (self.has_times_for(&name), before.has_times_for(&name));
            let Some(dj) = self.djs.get_mut(&name) else { continue };
            dj.any_time = (!has_times && !dj.any_time.unwrap_or(!had_times)).then_some(false);
        }
    }

    pub(crate) fn check_listener_rules(&self) -> Result<(), InvalidValue> {
        check_duration("max_listen_time_ms", self.max_listen_time_ms, Self::MAX_LISTEN_TIME_MS)?;
        for (field, url) in [("auth_url", &self.auth_url), ("auth_remove_url", &self.auth_remove_url)] {
            if let Some(url) = url.as_deref().filter(|url| !relay::is_http_url(url)) {
                let url = redact::url(url);
                return Err(invalid!("{field} {url:?} is not a valid URL; give one such as https://example.org/auth"));
            }
        }
        if self.auth_forward_headers.len() > Self::AUTH_FORWARD_HEADERS_MAX {
            return Err(invalid!("auth_forward_headers can have at most {} names", Self::AUTH_FORWARD_HEADERS_MAX));
        }
        self.auth_forward_headers.iter().try_for_each(|name| check_header_name("auth_forward_headers", name))?;
        self.auth_header_prefix.iter().try_for_each(|prefix| check_header_name("auth_header_prefix", prefix))?;
        self.auth_header.iter().try_for_each(|header| check_header("auth_header", header))?;
        self.auth_timelimit_header.iter().try_for_each(|header| check_header("auth_timelimit_header", header))?;
        check_countries("allow_countries", &self.allow_countries)?;
        check_countries("deny_countries", &self.deny_countries)
    }
}

/// Checks a header's name, which may be followed by a colon and a value.
fn check_header(field: &str, header: &str) -> Result<(), InvalidValue> {
    if header.len() > HEADER_BYTES_MAX || header.chars().any(char::is_control) {
        return Err(invalid!("{field} must be at most {HEADER_BYTES_MAX} bytes without control characters"));
    }
    check_header_name(field, header.split_once(':').map_or(header, |(name, _)| name))
}

fn check_header_name(field: &str, name: &str) -> Result<(), InvalidValue> {
    // The characters of a token: RFC 9110 §5.6.2.
    let is_token = name.bytes().all(|b| b.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&b));
    if name.is_empty() || name.len() > HEADER_BYTES_MAX || !is_token {
        return Err(invalid!(
            "{field}: {name:?} is not a valid header name; use 1 to {HEADER_BYTES_MAX} letters, digits and hyphens"
        ));
    }
    Ok(())
}

fn check_countries(field: &str, codes: &[String]) -> Result<(), InvalidValue> {
    if codes.len() > Mount::COUNTRIES_MAX {
        return Err(invalid!("{field} can have at most {} countries", Mount::COUNTRIES_MAX));
    }
    match codes.iter().find(|code| code.len() != 2 || !code.bytes().all(|byte| byte.is_ascii_uppercase())) {
        Some(code) => Err(invalid!("{field}: {code:?} is not a country code; give two capital letters, such as DE")),
        // Reject `UK`, because country databases use `GB` and the rule would never match.
        None if codes.iter().any(|code| code == "UK") => Err(invalid!("{field}: the code of the United Kingdom is GB")),
        None => Ok(()),
    }
}

impl Catalog {
    /// The mounts whose listener rules apply to `name`: the mount itself, then each mount from which it is derived by
    /// transcoding. The AAC copy for HLS is a transcoding mount too. The list is empty if there is no such mount.
    #[must_use]
    pub fn ruling_mounts(&self, name: &MountName) -> Vec<(&MountName, &Arc<Mount>)> {
        let (mut ruling, mut next) = (Vec::new(), self.mounts.get_key_value(name));
        // Stop at a repeated mount, because an etcd client can store mounts that transcode each other.
        while let Some((name, mount)) = next.filter(|(name, _)| ruling.iter().all(|(seen, _)| seen != name)) {
            ruling.push((name, mount));
            next = mount.transcode.as_ref().and_then(|transcode| self.mounts.get_key_value(&transcode.source));
        }
        ruling
    }

    /// Looks up a listener account of `mount` itself. The accounts of the mounts from which it is transcoded are not
    /// searched.
    #[must_use]
    pub fn account(&self, mount: &MountName, name: &str) -> Option<&Arc<ListenerAccount>> {
        self.accounts.get(mount)?.get(name)
    }
}
