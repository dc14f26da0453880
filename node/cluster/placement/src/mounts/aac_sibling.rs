//! A mount's AAC sibling (`--hls-aac`): a transcoded copy for HLS. Browsers' native HLS does not play MP3, and no HLS
//! player plays Vorbis.

use autoradio_description::{Content, StreamDescription, TrackDescription};
use autoradio_machine::{Catalog, Codec, Mount, MountName, Transcode};
use autoradio_text::{Action, InvalidValue, invalid};

/// The bit rate of the AAC copy that `--hls-aac` creates. AAC at this rate sounds at least as good as a typical MP3
/// stream.
const KBIT_PER_S: u32 = 128;
/// No password matches this hash, so only the transcoder can publish to a sibling.
pub const NO_PASSWORD: &str = "$pbkdf2-sha256$none";

fn sibling_name(mount: &MountName) -> Result<MountName, InvalidValue> {
    MountName::parse(&format!("{mount}.aac")).map_err(|why| invalid!("the name of the mount's AAC sibling {why}"))
}

/// Whether this mount is a "sibling": an AAC copy of another mount, which the cluster created for `--hls-aac`. A
/// sibling is deleted when its source mount no longer has that option.
#[must_use]
pub fn is_sibling(mount: &Mount) -> bool {
    mount.password_hash == NO_PASSWORD
}

fn is_aac_of(other: &Mount, mount: &MountName) -> bool {
    other.transcode.as_ref().is_some_and(|transcode| transcode.source == *mount && transcode.codec == Codec::Aac)
}

/// Whether HLS carries the picture of a stream with this description.
fn has_hls_video(description: &StreamDescription) -> bool {
    use autoradio_description::Codec::{Aac, Av1, H264, Opus, Vp9};
    let is_carried = |track: &TrackDescription| {
        track.content() != Content::Unparsed && matches!(track.codec(), H264 | Vp9 | Av1 | Aac | Opus)
    };
    description.picture().is_some() && description.tracks().iter().all(is_carried)
}

/// The mount whose segments appear in `mount`'s playlist: its AAC sibling (the transcoded mount `PATH.aac`) if there is
/// one, otherwise `mount` itself.
///
/// A sibling that has its own listener rules is not used, because requests for `mount` are not checked against those
/// rules. Nor does a sibling replace video. `codec` returns the description of the mount's format.
#[must_use]
pub fn segment_source(
    catalog: &Catalog,
    mount: &MountName,
    codec: impl FnOnce() -> Option<StreamDescription>,
) -> MountName {
    let wanted =
        catalog.mounts.get(mount).filter(|mount| mount.hls_aac && !codec().is_some_and(|it| has_hls_video(&it)));
    let sibling = wanted.and_then(|_| sibling_name(mount).ok());
    sibling
        .filter(|name| catalog.mounts.get(name).is_some_and(|it| is_aac_of(it, mount) && !it.has_listener_rules()))
        .unwrap_or_else(|| mount.clone())
}

/// Validates a mount's HLS settings.
///
/// # Errors
/// The settings are invalid. The message says how to fix them.
pub fn check(catalog: &Catalog, name: &MountName, mount: &Mount) -> Result<(), InvalidValue> {
    // Check only newly added variants. A variant that was deleted after it was configured is left out of the playlist,
    // and must not block other edits.
    let was_named = |variant| catalog.mounts.get(name).is_some_and(|before| before.variants.contains(variant));
    if let Some(unknown) =
        mount.variants.iter().find(|it| *it == name || !(catalog.mounts.contains_key(*it) || was_named(it)))
    {
        return Err(invalid!(
            "variant {unknown} must be another existing mount that carries the same audio; create one"
        )
        .with_advice(Action::CreateTranscodingMount));
    }
    if !mount.hls_aac {
        return Ok(());
    }
    if mount.transcode.is_some() {
        return Err("a transcoded mount cannot be transcoded again: turn on AAC for HLS on its source mount".into());
    }
    if mount.relay.as_ref().is_some_and(|relay| relay.on_demand) {
        return Err(
            "an on-demand relay cannot be transcoded: turn off either the relay on demand or AAC for HLS".into()
        );
    }
    let sibling = sibling_name(name)?;
    match catalog.mounts.get(&sibling) {
        Some(other) if !is_aac_of(other, name) => {
            Err(invalid!("--hls-aac needs to create {sibling}, but that mount already exists; delete it first"))
        }
        _ => Ok(()),
    }
}

/// A change that makes the AAC siblings (mounts that serve an AAC copy for HLS) match the mounts' `--hls-aac` settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SiblingChange {
    /// Create an AAC sibling mount with these settings, or replace its settings.
    Create(MountName, Box<Mount>),
    /// Delete a sibling that is no longer needed.
    Delete(MountName),
}

/// Returns the AAC siblings (mounts that serve an AAC copy for HLS) that must be created, updated or deleted to
/// match the catalog.
#[must_use]
pub fn sibling_changes(catalog: &Catalog) -> Vec<SiblingChange> {
    let change = |(name, mount): (&MountName, &std::sync::Arc<Mount>)| {
        if is_sibling(mount) {
            let source = mount.transcode.as_ref().and_then(|transcode| catalog.mounts.get(&transcode.source));
            let Some(source) = source.filter(|source| source.hls_aac) else {
                return Some(SiblingChange::Delete(name.clone()));
            };
            // Listeners rewind the sibling's segments, so the sibling must be recorded for the source's rewind time.
            let (rewind_s, latency) = (source.rewind_s, source.latency);
            let updated = || Box::new(Mount { rewind_s, latency, ..Mount::clone(mount) });
            return ((mount.rewind_s, mount.latency) != (rewind_s, latency))
                .then(|| SiblingChange::Create(name.clone(), updated()));
        }
        let sibling = mount.hls_aac.then(|| sibling_name(name).ok())?.filter(|it| !catalog.mounts.contains_key(it))?;
        let transcode =
            Some(Transcode { bitrate_kbit_per_s: Some(KBIT_PER_S), ..Transcode::new(name.clone(), Codec::Aac) });
        let settings = Mount {
            username: "source".into(),
            password_hash: NO_PASSWORD.into(),
            transcode,
            rewind_s: mount.rewind_s,
            latency: mount.latency,
            ..Mount::default()
        };
        Some(SiblingChange::Create(sibling, settings.into()))
    };
    catalog.mounts.iter().filter_map(change).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::name;

    #[test]
    fn sibling_is_created_and_deleted_with_hls_aac() {
        let (mut catalog, live) = (Catalog::default(), name("/live.ogg"));
        let wants = Mount { hls_aac: true, ..Mount::default() };
        catalog.mounts.insert(live.clone(), wants.clone().into());
        let [SiblingChange::Create(sibling, made)] = &sibling_changes(&catalog)[..] else {
            panic!("no sibling is created")
        };
        assert_eq!((made.check(), segment_source(&catalog, &live, || None)), (Ok(()), live.clone()));
        catalog.mounts.insert(sibling.clone(), Mount::clone(made).into());
        assert_eq!(
            (sibling_changes(&catalog), segment_source(&catalog, &live, || None)),
            (vec![], name("/live.ogg.aac"))
        );
        let source_for = |codec: &str| segment_source(&catalog, &live, || Some(codec.into()));
        assert_eq!(source_for("mpegts h264 1280x720 + aac 48000 Hz stereo"), live);
        assert_eq!(source_for("webm vp8 640x360 + vorbis 48000 Hz stereo"), *sibling, "HLS cannot carry VP8");
        let (mut rewound, rewind_s) = (catalog.clone(), Some(60));
        rewound.mounts.insert(live.clone(), Mount { rewind_s, ..wants.clone() }.into());
        let recorded = Mount { rewind_s, ..Mount::clone(made) };
        assert_eq!(sibling_changes(&rewound), [SiblingChange::Create(sibling.clone(), recorded.into())]);
        let mut protected = catalog.clone();
        protected.mounts.insert(sibling.clone(), Mount { private: true, ..Mount::clone(made) }.into());
        assert_eq!(segment_source(&protected, &live, || None), live);
        catalog.mounts.remove(&live);
        assert_eq!(sibling_changes(&catalog), [SiblingChange::Delete(sibling.clone())]);
        catalog.mounts.insert(sibling.clone(), Mount::default().into());
        assert!(sibling_changes(&catalog).is_empty() && check(&catalog, &live, &wants).is_err());
    }

    #[test]
    fn variant_must_exist_only_when_it_is_added() {
        let (mut catalog, high) = (Catalog::default(), Mount { variants: vec![name("/low")], ..Mount::default() });
        assert!(check(&catalog, &name("/high"), &high).is_err());
        catalog.mounts.insert(name("/high"), high.clone().into());
        assert_eq!(check(&catalog, &name("/high"), &high), Ok(()));
    }
}
