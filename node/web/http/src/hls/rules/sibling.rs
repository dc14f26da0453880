//! A mount's AAC sibling (`--hls-aac`): a transcoded copy for HLS. Browsers' native HLS does not play MP3, and no HLS
//! player plays Vorbis.

use autoradio_machine::{Catalog, Codec, Mount, MountName, Transcode};
use autoradio_media::video;
use autoradio_text::{InvalidValue, invalid};

/// The bit rate of the AAC copy that `--hls-aac` creates. AAC at this rate sounds at least as good as a typical MP3
/// stream.
const KBIT_PER_S: u32 = 128;
/// No password matches this hash, so only the transcoder can publish to a sibling.
const NO_PASSWORD: &str = "$pbkdf2-sha256$none";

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
fn has_hls_video(description: &str) -> bool {
    let is_carried = |track: &str| {
        ["h264 ", "mpeg4/iso/avc ", "vp9 ", "av1 ", "aac ", "opus "].iter().any(|it| track.starts_with(it))
    };
    video::resolution(description).is_some()
        && description.split_once(' ').is_some_and(|(_, tracks)| tracks.split(" + ").all(is_carried))
}

/// The mount whose segments appear in `mount`'s playlist: its AAC sibling (the transcoded mount `PATH.aac`) if there is
/// one, otherwise `mount` itself.
///
/// A sibling that has its own listener rules is not used, because requests for `mount` are not checked against those
/// rules. Nor does a sibling replace video. `codec` returns the description of the mount's format.
#[must_use]
pub fn segment_source(catalog: &Catalog, mount: &MountName, codec: impl FnOnce() -> Option<String>) -> MountName {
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
            "variant {unknown} must be another existing mount that carries the same audio; create one with radioctl create-transcoding-mount"
        ));
    }
    if !mount.hls_aac {
        return Ok(());
    }
    if mount.transcode.is_some() {
        return Err("a transcoded mount cannot be transcoded again: set --hls-aac on its source mount".into());
    }
    if mount.relay.as_ref().is_some_and(|relay| relay.on_demand) {
        return Err("an on-demand relay cannot be transcoded: omit --relay-on-demand or --hls-aac".into());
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
