//! A mount's settings, from radioctl's form to the stored one and back. Pure.

use autoradio_machine::{Fallback, Mount, MountName, Relay, Transcode};
use autoradio_proto::admin::{MountSettings, RelaySettings, TranscodeSettings};
use autoradio_text::redact;
use serde::{Serialize, de::DeserializeOwned};

/// The longest burst, in milliseconds: what a mount's log holds.
const BURST_MAX_MS: u32 = 30_000;

/// The longest hold, in milliseconds: an hour, as the cluster's.
const HOLD_MAX_MS: u32 = 3_600_000;

/// Longest text of a setting, in bytes: it goes into response headers.
const TEXT_MAX: usize = 1_024;

/// Longest username, in bytes.
const USERNAME_MAX: usize = 64;

/// The username where none is given; what encoders suggest.
pub(super) const USERNAME: &str = "source";

/// Applies the settings that are present.
pub(super) fn apply(mount: &mut Mount, mut settings: MountSettings) -> Result<(), String> {
    super::relay_urls::restore(mount, &mut settings)?;
    bound("burst", settings.burst_ms, BURST_MAX_MS)?;
    bound("hold", settings.hold_ms, HOLD_MAX_MS)?;
    for (name, text) in [
        ("title", &settings.title),
        ("description", &settings.description),
        ("genre", &settings.genre),
        ("url", &settings.url),
    ] {
        check_text(name, text.as_deref().unwrap_or_default())?;
    }
    let fallback = settings.fallback.iter().map(|text| text.parse()).collect::<Result<Vec<Fallback>, _>>()?;
    let variants = settings.variants.iter().map(|text| MountName::parse(text)).collect::<Result<Vec<_>, _>>()?;
    let charset = settings.charset.as_deref().map(autoradio_icy::charset::canonical).transpose()?;
    let relay = settings.relay.map(relay);
    let transcode = settings.transcode.map(transcode).transpose()?;
    let changed = Mount {
        fallback: if fallback.is_empty() { mount.fallback.clone() } else { fallback },
        fallback_after_ms: settings.fallback_after_ms.or(mount.fallback_after_ms),
        silence_after_ms: settings.silence_after_ms.or(mount.silence_after_ms),
        variants: if variants.is_empty() { mount.variants.clone() } else { variants },
        relay: relay.or(mount.relay.clone()),
        transcode: transcode.or(mount.transcode.clone()),
        ..Mount::default()
    };
    changed.check_programme()?;
    mount.silence_after_ms = changed.silence_after_ms;
    let Mount { fallback, fallback_after_ms, relay, transcode, variants, .. } = changed;
    (mount.variants, mount.hls_aac) = (variants, settings.hls_aac.unwrap_or(mount.hls_aac));
    (mount.fallback, mount.fallback_after_ms) = (fallback, fallback_after_ms);
    (mount.relay, mount.transcode) = (relay, transcode);
    mount.burst_ms = settings.burst_ms.or(mount.burst_ms);
    mount.hold_ms = settings.hold_ms.or(mount.hold_ms);
    mount.max_listeners = settings.max_listeners.or(mount.max_listeners);
    mount.charset = charset.or(mount.charset.take());
    mount.source_timeout_ms = settings.source_timeout_ms.or(mount.source_timeout_ms);
    mount.chain = settings.chain.or(mount.chain);
    mount.sid = settings.sid.or(mount.sid);
    mount.public = settings.public.unwrap_or(mount.public);
    mount.title = settings.title.or(mount.title.take());
    mount.description = settings.description.or(mount.description.take());
    mount.genre = settings.genre.or(mount.genre.take());
    mount.url = settings.url.or(mount.url.take());
    Ok(())
}

/// Sets a setting back to its default.
pub(super) fn clear(mount: &mut Mount, name: &str) -> Result<(), String> {
    match name {
        "burst" | "burst_ms" => mount.burst_ms = None,
        "hold" | "hold_ms" => mount.hold_ms = None,
        "max_listeners" | "max-listeners" => mount.max_listeners = None,
        "charset" => mount.charset = None,
        "source_timeout" | "source-timeout" => mount.source_timeout_ms = None,
        "chain" => mount.chain = None,
        "sid" => mount.sid = None,
        "hls_aac" | "hls-aac" => mount.hls_aac = false,
        "variants" => mount.variants.clear(),
        "public" => mount.public = false,
        "title" => mount.title = None,
        "description" => mount.description = None,
        "genre" => mount.genre = None,
        "url" => mount.url = None,
        "fallback" => mount.fallback.clear(),
        "fallback_after" | "fallback-after" => mount.fallback_after_ms = None,
        "silence_after" | "silence-after" => mount.silence_after_ms = None,
        "relay" => mount.relay = None,
        other => {
            return Err(format!(
                "there is no setting {other:?}; there are burst, hold, max_listeners, public, title, description, \
                 genre, url, charset, source_timeout, chain, sid, hls_aac, variants, fallback, \
                 fallback_after, silence_after and relay"
            ));
        }
    }
    Ok(())
}

/// A username that Basic authentication can carry.
pub(super) fn check_username(name: &str) -> Result<(), String> {
    let plain = name.chars().all(|c| !c.is_control() && c != ':');
    if name.is_empty() || name.len() > USERNAME_MAX || !plain {
        return Err(format!("a username has 1 to {USERNAME_MAX} bytes and neither colons nor control characters"));
    }
    Ok(())
}

fn bound(name: &str, value: Option<u32>, most_ms: u32) -> Result<(), String> {
    match value {
        Some(ms) if ms > most_ms => Err(format!("{name} may be at most {} s", most_ms / 1_000)),
        _ => Ok(()),
    }
}

fn check_text(name: &str, text: &str) -> Result<(), String> {
    if text.len() > TEXT_MAX || text.chars().any(char::is_control) {
        return Err(format!("{name} may have at most {TEXT_MAX} bytes and no control characters"));
    }
    Ok(())
}

/// The stored settings, those that are set.
pub(super) fn to_wire(mount: &Mount) -> MountSettings {
    MountSettings {
        burst_ms: mount.burst_ms,
        hold_ms: mount.hold_ms,
        max_listeners: mount.max_listeners,
        charset: mount.charset.clone(),
        source_timeout_ms: mount.source_timeout_ms,
        chain: mount.chain,
        sid: mount.sid,
        hls_aac: mount.hls_aac.then_some(true),
        variants: mount.variants.iter().map(ToString::to_string).collect(),
        public: Some(mount.public),
        title: mount.title.clone(),
        description: mount.description.clone(),
        genre: mount.genre.clone(),
        url: mount.url.clone(),
        fallback: mount.fallback.iter().map(ToString::to_string).collect(),
        fallback_after_ms: mount.fallback_after_ms,
        silence_after_ms: mount.silence_after_ms,
        relay: mount.relay.clone().map(|Relay { urls, on_demand, allow_private }| RelaySettings {
            urls: urls.iter().map(|url| redact::url(url)).collect(),
            on_demand,
            allow_private,
        }),
        transcode: mount.transcode.as_ref().map(|made| TranscodeSettings {
            source: made.source.to_string(),
            codec: made.codec.name().to_owned(),
            bitrate_kbit_per_s: made.bitrate_kbit_per_s,
            samplerate_hz: made.samplerate_hz,
            channels: made.channels.map(Into::into),
            quality: made.quality.map(Into::into),
            stereo_mode: made.stereo_mode.as_ref().map(word),
        }),
    }
}

fn relay(RelaySettings { urls, on_demand, allow_private }: RelaySettings) -> Relay {
    Relay { urls, on_demand, allow_private }
}

fn transcode(made: TranscodeSettings) -> Result<Transcode, String> {
    let small = |what: &str| format!("there are not so many {what}");
    Ok(Transcode {
        source: MountName::parse(&made.source)?,
        codec: of_word(&made.codec)?,
        bitrate_kbit_per_s: made.bitrate_kbit_per_s,
        samplerate_hz: made.samplerate_hz,
        channels: made.channels.map(u8::try_from).transpose().map_err(|_| small("channels"))?,
        quality: made.quality.map(i8::try_from).transpose().map_err(|_| small("qualities"))?,
        stereo_mode: made.stereo_mode.as_deref().map(of_word).transpose()?,
    })
}

/// One of several words, as the store has it.
pub(super) fn word(value: &impl Serialize) -> String {
    let value = serde_json::to_value(value).unwrap_or_default();
    value.as_str().unwrap_or_default().to_owned()
}

pub(super) fn of_word<T: DeserializeOwned>(word: &str) -> Result<T, String> {
    serde_json::from_value(word.into()).map_err(|error| error.to_string())
}

/// A mount with default settings.
pub(super) fn new_mount(username: String, password_hash: String) -> Mount {
    Mount { username, password_hash, ..Mount::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_present_is_changed_and_cleared_is_default() {
        let mut mount = new_mount("source".into(), "hash".into());
        let first = MountSettings { burst_ms: Some(2_000), title: Some("One".into()), ..MountSettings::default() };
        apply(&mut mount, first).unwrap();
        apply(&mut mount, MountSettings { genre: Some("Jazz".into()), ..MountSettings::default() }).unwrap();
        assert_eq!(
            (mount.burst_ms, mount.title.as_deref(), mount.genre.as_deref()),
            (Some(2_000), Some("One"), Some("Jazz"))
        );
        for name in ["burst", "title", "genre"] {
            clear(&mut mount, name).unwrap();
        }
        assert_eq!(mount, new_mount("source".into(), "hash".into()));
        assert!(clear(&mut mount, "password").is_err());
    }

    #[test]
    fn bounds_hold_and_nothing_is_changed_then() {
        let mut mount = new_mount("source".into(), "hash".into());
        let before = mount.clone();
        for bad in [
            MountSettings { burst_ms: Some(30_001), ..MountSettings::default() },
            MountSettings { hold_ms: Some(3_600_001), ..MountSettings::default() },
            MountSettings { title: Some("a\r\nb".into()), ..MountSettings::default() },
            MountSettings { url: Some("x".repeat(1_025)), ..MountSettings::default() },
        ] {
            assert!(apply(&mut mount, bad).is_err());
        }
        assert_eq!(mount, before);
        for bad in ["", "a:b", "a\n", &"x".repeat(65)] {
            assert!(check_username(bad).is_err());
        }
    }
}
