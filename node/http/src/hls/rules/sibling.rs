//! A mount's sibling in AAC (`--hls-aac`): browsers' own HLS takes no MP3, and nobody's takes Vorbis.

use autoradio_machine::{Catalog, Codec, Mount, MountName, Transcode};

/// As good as the usual MP3.
const KBIT_PER_S: u32 = 128;
/// No password has this hash: nobody sends to a sibling but its transcoder.
const NO_PASSWORD: &str = "$pbkdf2-sha256$none";

fn sibling_name(mount: &MountName) -> Result<MountName, String> {
    MountName::parse(&format!("{mount}.aac")).map_err(|why| format!("the name of its sibling in AAC {why}"))
}

/// Whether the cluster made this mount as a sibling, and deletes it with the wish for one.
#[must_use]
pub fn is_sibling(mount: &Mount) -> bool {
    mount.password_hash == NO_PASSWORD
}

fn is_aac_of(other: &Mount, mount: &MountName) -> bool {
    other.transcode.as_ref().is_some_and(|made| made.source == *mount && made.codec == Codec::Aac)
}

/// The mount whose segments are in this one's playlist.
#[must_use]
pub fn sound_of(catalog: &Catalog, mount: &MountName) -> MountName {
    let wanted = catalog.mounts.get(mount).filter(|mount| mount.hls_aac);
    let sibling = wanted.and_then(|_| sibling_name(mount).ok());
    sibling
        .filter(|name| catalog.mounts.get(name).is_some_and(|it| is_aac_of(it, mount)))
        .unwrap_or_else(|| mount.clone())
}

/// Checks what a mount wants of HLS.
///
/// # Errors
/// What is wrong, and what would be right.
pub fn check(catalog: &Catalog, name: &MountName, mount: &Mount) -> Result<(), String> {
    // One that was deleted since it was named is left out of the playlist, and stops no other change.
    let was_named = |variant| catalog.mounts.get(name).is_some_and(|before| before.variants.contains(variant));
    if let Some(unknown) =
        mount.variants.iter().find(|it| *it == name || !(catalog.mounts.contains_key(*it) || was_named(it)))
    {
        return Err(format!(
            "variants are other mounts of the same programme, and {unknown} is none; radioctl create-transcoding-mount makes one"
        ));
    }
    if !mount.hls_aac {
        return Ok(());
    }
    if mount.transcode.is_some() {
        return Err("a mount that is transcoded is not transcoded again: give --hls-aac to its source".into());
    }
    if mount.relay.as_ref().is_some_and(|relay| relay.on_demand) {
        return Err("what is fetched only while somebody listens cannot be transcoded: leave --relay-on-demand or --hls-aac out".into());
    }
    let sibling = sibling_name(name)?;
    match catalog.mounts.get(&sibling) {
        Some(other) if !is_aac_of(other, name) => {
            Err(format!("--hls-aac makes {sibling}, which is another mount already; delete that first"))
        }
        _ => Ok(()),
    }
}

/// What is to be done so that there are the siblings that are wanted, and no others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SiblingChange {
    /// One is missing.
    Create(MountName, Box<Mount>),
    /// One is wanted no more.
    Delete(MountName),
}

/// All that is to be done now.
#[must_use]
pub fn sibling_changes(catalog: &Catalog) -> Vec<SiblingChange> {
    let change = |(name, mount): (&MountName, &std::sync::Arc<Mount>)| {
        if is_sibling(mount) {
            let source = mount.transcode.as_ref().and_then(|made| catalog.mounts.get(&made.source));
            return source.is_none_or(|source| !source.hls_aac).then(|| SiblingChange::Delete(name.clone()));
        }
        let sibling = mount.hls_aac.then(|| sibling_name(name).ok())?.filter(|it| !catalog.mounts.contains_key(it))?;
        let transcode =
            Some(Transcode { bitrate_kbit_per_s: Some(KBIT_PER_S), ..Transcode::new(name.clone(), Codec::Aac) });
        let made =
            Mount { username: "source".into(), password_hash: NO_PASSWORD.into(), transcode, ..Mount::default() };
        Some(SiblingChange::Create(sibling, made.into()))
    };
    catalog.mounts.iter().filter_map(change).collect()
}
