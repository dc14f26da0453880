//! Checks the change of a download, and builds its write. This module does no IO.

use autoradio_machine::{
    Catalog, MountName, UniqueId,
    library::{Download, LibraryWrite, Track},
};
use autoradio_placement::routing::relay_address::check_url;
use autoradio_proto::{admin::DownloadSettings, failure};
use autoradio_text::{InvalidValue, invalid, unicode};
use jiff::civil::date;
use tonic::Status;

/// The download that some settings ask for. `mount` counts only for a new one, which takes over a track at its path. It
/// may visit every track.
pub(crate) fn wanted(
    catalog: &Catalog,
    before: Option<&Download>,
    mount: Option<MountName>,
    settings: &DownloadSettings,
    clear: &[String],
) -> Result<Download, Status> {
    let mut after = before.cloned().unwrap_or_else(|| Download { mount, ..Download::default() });
    autoradio_settings::change(&mut after, settings, clear).map_err(failure::invalid)?;
    after.path = unicode::composed(&after.path).into();
    after.check().map_err(failure::invalid)?;
    if before.is_none_or(|before| (&before.url, before.allow_private) != (&after.url, after.allow_private)) {
        after.state.error.clear();
        if !after.allow_private {
            let checked = check_url(catalog, &after.url_at(date(2000, 1, 1).into()));
            checked.map_err(|error| failure::invalid(InvalidValue::from(error.to_string()).in_field("url")))?;
        }
    }
    if before.is_none_or(|before| !unicode::is_same(&before.path, &after.path)) {
        take_path(catalog, &mut after).map_err(|error| failure::exists(error.in_field("path")))?;
    }
    Ok(after)
}

/// Checks that a download's new path is free. A download without a track gets the track that is there, unless
/// that has further paths.
fn take_path(catalog: &Catalog, download: &mut Download) -> Result<(), InvalidValue> {
    let (library, path) = (&catalog.library, &download.path);
    let own = library.fetched_track(download).map(|(id, _)| id);
    let at_path = library.tracks.iter().filter(|(_, track)| track.mount == download.mount && track.has_path(path));
    let other = at_path.filter(|(id, _)| Some(**id) != own).min_by_key(|(_, track)| track.added_ms).map(|(id, _)| *id);
    let has_it = |it: &Download| {
        (it.mount == download.mount && unicode::is_same(&it.path, path)) || (other.is_some() && it.state.track == other)
    };
    if library.downloads.values().any(|it| has_it(it)) {
        return Err(invalid!("another download has the track {path:?}; choose another path, or edit that download"));
    } else if other.and_then(|id| library.tracks.get(&id)).is_some_and(|it| own.is_some() || it.paths.len() > 1) {
        return Err(invalid!("another track has the path {path:?}; choose another path, or delete that track"));
    }
    download.state.track = other.or(download.state.track);
    Ok(())
}

/// The write that stores or deletes a download. Its track moves with it, and gets or loses its expiry.
pub(crate) fn write(catalog: &Catalog, id: UniqueId, after: Option<&Download>) -> LibraryWrite {
    let before = catalog.library.downloads.get(&id).map(|it| &**it);
    let download = after.or(before);
    let (mount, track) =
        (download.and_then(|it| it.mount.clone()), download.and_then(|it| catalog.library.fetched_track(it)));
    // The track may have gone to another mount a moment ago.
    let mount = mount.filter(|mount| track.is_none_or(|(_, track)| track.mount.as_ref() == Some(mount)));
    let write = LibraryWrite::new(mount, catalog.revision).download(id, after);
    let Some((track_id, old)) = track else { return write };
    let mut new = Track { expires_ms: after.map(|after| after.expires_ms(old)), follows_path: true, ..old.clone() };
    if let Some((before, after)) = before.zip(after)
        && !old.has_path(&after.path)
        && let Some(path) = new.paths.iter_mut().find(|path| unicode::is_same(path, &before.path))
    {
        path.clone_from(&after.path);
    }
    if new == *old { write } else { write.track(track_id, &new) }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::library::TrackId;

    use super::*;

    const ID: UniqueId = UniqueId(1);

    fn track(path: &str, expires_ms: Option<u64>) -> Track {
        Track { paths: vec![path.into()], added_ms: 1_000, expires_ms, follows_path: true, ..Track::default() }
    }

    fn settings(path: &str) -> DownloadSettings {
        let url = Some("https://news.example/{dd}.mp3".into());
        DownloadSettings { path: Some(path.into()), url, max_age_s: Some(60), ..DownloadSettings::default() }
    }

    #[test]
    fn track_is_taken_over_moved_and_released() {
        let (mut catalog, start) = (Catalog::default(), LibraryWrite::new(None, 0));
        catalog.library.tracks.insert(TrackId(7), Arc::new(track("news.mp3", None)));
        catalog.library.tracks.insert(TrackId(8), Arc::new(track("song.mp3", None)));
        let news = wanted(&catalog, None, None, &settings("news.mp3"), &[]).unwrap();
        let limited = track("news.mp3", Some(61_000));
        assert_eq!(
            write(&catalog, ID, Some(&news)),
            start.clone().download(ID, Some(&news)).track(TrackId(7), &limited)
        );

        catalog.library.tracks.insert(TrackId(7), Arc::new(limited));
        catalog.library.downloads.insert(ID, Arc::new(news.clone()));
        let error =
            |before, path| wanted(&catalog, before, None, &settings(path), &[]).unwrap_err().message().to_owned();
        assert!(error(None, "news.mp3").contains("another download"));
        assert!(error(Some(&news), "song.mp3").contains("another track"));

        let moved = wanted(&catalog, Some(&news), None, &settings("World/news.mp3"), &[]).unwrap();
        let expected =
            start.clone().download(ID, Some(&moved)).track(TrackId(7), &track("World/news.mp3", Some(61_000)));
        assert_eq!(write(&catalog, ID, Some(&moved)), expected);
        assert_eq!(write(&catalog, ID, None), start.download(ID, None).track(TrackId(7), &track("news.mp3", None)));
    }
}
