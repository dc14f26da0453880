//! Mounts, kept under `autoradio/mounts/PATH`.

use std::{collections::BTreeMap, fmt, sync::Arc};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Dj, Fallback, FileName, Relay, Takeover, Transcode, values};

/// Keys of mounts are this and the mount's name: `autoradio/mounts/live.ogg`.
pub const MOUNTS_PREFIX: &str = "autoradio/mounts";

/// A longer name would not fit etcd's tools' lines, nor many encoders' settings.
const NAME_BYTES_MAX: usize = 255;
/// Descriptions are sent in HTTP headers.
const TEXT_BYTES_MAX: usize = 1_024;
const USERNAME_BYTES_MAX: usize = 64;
const BURST_MS_MAX: u32 = 30_000;
/// Encoders send at least a page each second; an hour is as long as listeners are held.
const SOURCE_TIMEOUT_MS: std::ops::RangeInclusive<u32> = 2_000..=3_600_000;
const HOLD_MS_MAX: u32 = 3_600_000;
/// A source that comes back within half a second was hardly away; nobody waits for a minute.
const FALLBACK_AFTER_MS: std::ops::RangeInclusive<u32> = 500..=60_000;
/// Less than a second is a breath.
const SILENCE_AFTER_MS: std::ops::RangeInclusive<u32> = 1_000..=3_600_000;
const FALLBACKS_MAX: usize = 8;
const VARIANTS_MAX: usize = 8;
/// What a station has, and what one value of the store can hold.
const DJS_MAX: usize = 200;

/// What hashes of passwords begin with: those of passwords that we made, and of those that somebody chose.
const HASHES: [&str; 2] = ["$pbkdf2-sha256$", "$argon2id$"];

/// A mount's path: `/live.ogg`. Always valid: made by [`MountName::parse`] only.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct MountName(Arc<str>);

/// A mount as it is configured. Passwords are kept as hashes only (PHC strings).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// The name that sources log in with.
    pub username: String,
    /// The password's hash, as a PHC string. What checking it costs is bounded before it is proposed.
    pub password_hash: String,
    /// Burst on connect, in milliseconds of audio, 0 to 30,000; `None` for the cluster's default.
    #[serde(default)]
    pub burst_ms: Option<u32>,
    /// How long listeners are held without a source, in milliseconds, up to an hour; `None` for the cluster's.
    #[serde(default)]
    pub hold_ms: Option<u32>,
    /// At most so many listeners in the cluster; `None` for no bound.
    #[serde(default)]
    pub max_listeners: Option<u32>,
    /// The charset of titles that name none and are not UTF-8, by a name that the web knows; `None`: it is guessed.
    #[serde(default)]
    pub charset: Option<String>,
    /// How long a source whose connection lives may send nothing, in milliseconds; `None` for two minutes.
    #[serde(default)]
    pub source_timeout_ms: Option<u32>,
    /// Whether Ogg is sent as a chain of streams, one for each title; `None`: to all but browsers.
    #[serde(default)]
    pub chain: Option<bool>,
    /// Its stream id in SHOUTcast's addresses; 1 is meant where they name none.
    #[serde(default)]
    pub sid: Option<u32>,
    /// Whether its HLS is in AAC, from a transcoding mount that the cluster makes for it.
    #[serde(default)]
    pub hls_aac: bool,
    /// Other mounts of the same programme, among which players of HLS may choose.
    #[serde(default)]
    pub variants: Vec<MountName>,
    /// Whether directories may list it.
    #[serde(default)]
    pub public: bool,
    /// The station's name, unless the source says one.
    #[serde(default)]
    pub title: Option<String>,
    /// A description.
    #[serde(default)]
    pub description: Option<String>,
    /// A genre.
    #[serde(default)]
    pub genre: Option<String>,
    /// A web page.
    #[serde(default)]
    pub url: Option<String>,
    /// What is heard while no source sends, the first that can be.
    #[serde(default)]
    pub fallback: Vec<Fallback>,
    /// How long the mount is without a source before that, in milliseconds, up to a minute; `None` for 2,000.
    #[serde(default)]
    pub fallback_after_ms: Option<u32>,
    /// A source whose sound is silent for so long is reported, and gives way to the fallback; in milliseconds, a second to an hour.
    /// `None`: nobody listens for that.
    #[serde(default)]
    pub silence_after_ms: Option<u32>,
    /// Whom an operator gave the mount to last.
    #[serde(default)]
    pub takeover: Option<Takeover>,
    /// Where the mount is fetched from, where no encoder sends it.
    #[serde(default)]
    pub relay: Option<Relay>,
    /// What it is made of, where it is another mount in another codec.
    #[serde(default)]
    pub transcode: Option<Transcode>,
    /// Who may send besides `username`, by name.
    #[serde(default)]
    pub djs: BTreeMap<String, Dj>,
    /// The source that holds this epoch is cut off.
    #[serde(default)]
    pub kicked_epoch: u64,
    /// The revision at which the mount's own password became another: who was let in before is cut off.
    #[serde(default)]
    pub logins_from: u64,
}

impl MountName {
    /// Checks the syntax of a name. A new mount must also pass [`MountName::check_not_reserved`].
    ///
    /// # Errors
    /// What is wrong with it, and what would be right.
    pub fn parse(name: &str) -> Result<Self, String> {
        if !name.starts_with('/') {
            return Err(format!("{name:?} must start with a slash: /live.mp3"));
        }
        if name.len() > NAME_BYTES_MAX {
            return Err(format!("is {} bytes long; at most {NAME_BYTES_MAX} are possible", name.len()));
        }
        let unfit =
            |c: char| c.is_control() || c.is_whitespace() || matches!(c, '?' | '#' | '%' | '\\' | '"' | '<' | '>');
        if let Some(c) = name.chars().find(|c| unfit(*c)) {
            return Err(format!("must not contain {c:?}; letters, digits and .-_ are right"));
        }
        for segment in name[1..].split('/') {
            match segment {
                "" => return Err("must name something between and after its slashes: /show/live.mp3".into()),
                "." | ".." => return Err(format!("must not contain the path segment {segment:?}")),
                _ => {}
            }
        }
        Ok(Self(name.into()))
    }

    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The key that the mount is kept under.
    #[must_use]
    pub fn key(&self) -> Bytes {
        Bytes::from(format!("{MOUNTS_PREFIX}{}", self.0))
    }

    /// The name from a mount's or an origin's key, given the prefix.
    pub(crate) fn from_key(prefix: &str, key: &[u8]) -> Result<Self, String> {
        let name = key.strip_prefix(prefix.as_bytes()).ok_or("is no key of a mount")?;
        Self::parse(std::str::from_utf8(name).map_err(|_| "is not UTF-8")?)
    }
}

impl fmt::Display for MountName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for MountName {
    fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        Self::parse(&String::deserialize(d)?).map_err(serde::de::Error::custom)
    }
}

impl Mount {
    /// The mount as it is stored.
    #[must_use]
    pub fn to_json(&self) -> Bytes {
        serde_json::to_vec(self).expect("a mount is plain data").into()
    }

    /// The files among its fallbacks, in order.
    pub fn files(&self) -> impl Iterator<Item = &FileName> {
        self.fallback.iter().filter_map(|fallback| if let Fallback::File(name) = fallback { Some(name) } else { None })
    }

    /// The priority of a source of this dj (empty: the mount's own user), if an operator has just given him the mount.
    #[must_use]
    pub fn takeover_priority(&self, dj: &str, now_ms: u64) -> Option<i32> {
        self.takeover.as_ref().filter(|given| given.dj == dj && now_ms < given.until_ms).map(|given| given.priority)
    }

    /// A stored mount. A later version may have written it: what is not known here is passed over.
    ///
    /// # Errors
    /// What is missing.
    pub fn from_json(json: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(json).map_err(|e| format!("is not a mount's JSON: {e}"))
    }

    /// Parses and checks a mount that is about to replace `stored` (empty for a new mount). An unknown field is
    /// accepted only if the stored mount has it with the same value: otherwise it is most likely a typing error.
    ///
    /// # Errors
    /// What is wrong with it, and what would be right.
    pub fn written(json: &[u8], stored: &[u8]) -> Result<Self, String> {
        let mount = Self::from_json(json)?;
        mount.check()?;
        let fields: values::Object = serde_json::from_slice(json).map_err(|e| e.to_string())?;
        let (known, stored) = (values::object(&mount), serde_json::from_slice::<values::Object>(stored).ok());
        let is_kept = |name, value| stored.as_ref().is_some_and(|stored| stored.get(name) == Some(value));
        match fields.iter().find(|(name, value)| !known.contains_key(*name) && !is_kept(*name, *value)) {
            Some((unknown, _)) => {
                let known = known.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
                Err(format!("has no setting {unknown:?}; there are {known}"))
            }
            None => Ok(mount),
        }
    }

    /// The other mounts that its settings name.
    pub fn named_mounts(&self) -> impl Iterator<Item = &MountName> {
        let fallbacks =
            self.fallback.iter().filter_map(|it| if let Fallback::Mount(name) = it { Some(name) } else { None });
        fallbacks.chain(&self.variants).chain(self.transcode.as_ref().map(|made| &made.source))
    }

    /// Checks what carries the mount: djs, fallbacks, relay, transcoding.
    ///
    /// # Errors
    /// What is wrong, and what would be right.
    pub fn check_programme(&self) -> Result<(), String> {
        if self.fallback_after_ms.is_some_and(|ms| !FALLBACK_AFTER_MS.contains(&ms)) {
            return Err("fallback_after_ms must be 500 to 60000".into());
        }
        if self.silence_after_ms.is_some_and(|ms| !SILENCE_AFTER_MS.contains(&ms)) {
            return Err("silence_after_ms must be 1000 to 3600000".into());
        }
        if self.fallback.len() > FALLBACKS_MAX {
            return Err(format!("there may be at most {FALLBACKS_MAX} fallbacks"));
        }
        if self.variants.len() > VARIANTS_MAX {
            return Err(format!("there may be at most {VARIANTS_MAX} variants"));
        }
        if self.djs.len() > DJS_MAX {
            return Err(format!("there may be at most {DJS_MAX} djs"));
        }
        if self.djs.contains_key(&self.username) {
            return Err(format!("{} is a dj already: the mount's own user needs another name", self.username));
        }
        self.djs.iter().try_for_each(|(name, dj)| {
            check_username(name)?;
            dj.check().map_err(|reason| format!("the dj {name}: {reason}"))
        })?;
        self.relay.as_ref().map_or(Ok(()), Relay::check)?;
        self.transcode.as_ref().map_or(Ok(()), Transcode::check)?;
        if self.relay.is_some() && self.transcode.is_some() {
            return Err("a mount is fetched from elsewhere or made of another one, not both".into());
        }
        Ok(())
    }

    /// Checks the settings' ranges.
    ///
    /// # Errors
    /// What is wrong, and what would be right.
    pub fn check(&self) -> Result<(), String> {
        check_username(&self.username)?;
        check_hash(&self.password_hash)?;
        if self.burst_ms.is_some_and(|ms| ms > BURST_MS_MAX) {
            return Err(format!("burst_ms must be at most {BURST_MS_MAX}"));
        }
        if self.hold_ms.is_some_and(|ms| ms > HOLD_MS_MAX) {
            return Err(format!("hold_ms must be at most {HOLD_MS_MAX}"));
        }
        self.check_programme()?;
        if self.source_timeout_ms.is_some_and(|ms| !SOURCE_TIMEOUT_MS.contains(&ms)) {
            return Err("source_timeout_ms must be 2000 to 3600000 (2s to 1h)".into());
        }
        if self.sid == Some(0) {
            return Err("sid must be at least 1".into());
        }
        if self.max_listeners == Some(0) {
            return Err("max_listeners must be at least 1; leave it out for no bound".into());
        }
        for (what, text) in
            [("title", &self.title), ("description", &self.description), ("genre", &self.genre), ("url", &self.url)]
        {
            let text = text.as_deref().unwrap_or_default();
            if text.len() > TEXT_BYTES_MAX || text.chars().any(char::is_control) {
                return Err(format!("the {what} must be at most {TEXT_BYTES_MAX} bytes without control characters"));
            }
        }
        Ok(())
    }
}

fn check_username(user: &str) -> Result<(), String> {
    if user.is_empty() || user.len() > USERNAME_BYTES_MAX || user.chars().any(|c| c == ':' || c.is_control()) {
        return Err(format!("the username must be 1 to {USERNAME_BYTES_MAX} bytes without a colon"));
    }
    Ok(())
}

pub(crate) fn check_hash(hash: &str) -> Result<(), String> {
    if !HASHES.iter().any(|kind| hash.starts_with(kind)) || hash.len() > TEXT_BYTES_MAX {
        return Err("password_hash must be a hash ($pbkdf2-sha256$… or $argon2id$…); radioctl makes it".into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_can_be_and_names_that_cannot() {
        for good in ["/live.ogg", "/a/b/c", "/über.mp3", "/administration.mp3", "/_streams", "/a.m3u.mp3"] {
            assert_eq!(MountName::parse(good).unwrap().as_str(), good);
        }
        let long = format!("/{}", "x".repeat(255));
        for bad in
            ["", "/", "live", "/a//b", "/a/", "/../a", "/a/./b", "/a b", "/a\n", "/a?b", "/a%20", "/a\u{7f}", &long]
        {
            assert!(MountName::parse(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn settings_that_are_not_right_are_refused() {
        let good = r#"{"username":"source","password_hash":"$argon2id$v=19$m=1$x"}"#;
        let mount = Mount::from_json(good.as_bytes()).unwrap();
        assert_eq!(Mount::written(&mount.to_json(), b"").unwrap(), mount);
        assert!(Mount::written(br#"{"username":"source","password_hash":"$pbkdf2-sha256$i=1$x"}"#, b"").is_ok());
        for bad in [
            r#"{"username":"source","password_hash":"secret"}"#,
            r#"{"username":"so:urce","password_hash":"$argon2id$x"}"#,
            r#"{"username":"","password_hash":"$argon2id$x"}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","burst_ms":30001}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","hold_ms":3600001}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","max_listeners":0}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","genre":"a\nb"}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","colour":"red"}"#,
            "null",
            "",
            "[",
        ] {
            assert!(Mount::written(bad.as_bytes(), b"").is_err(), "{bad}");
        }
    }
}
