//! Finds the storage locations in folders that were copied apart from the backup.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use crate::{Database, Error};

/// The number of files that are looked up to recognize a location's folder.
const SAMPLE_FILES: usize = 500;

/// Gives each location the folder that has the most of its files. No two locations get the same folder.
///
/// A root may be a location's own folder, a station's folder, or the folder of all stations.
pub(crate) fn assign(database: &Database, roots: &[PathBuf]) -> Result<BTreeMap<u32, PathBuf>, Error> {
    let (files, mut matches) = (files_by_location(database), Vec::new());
    for root in roots {
        fs::read_dir(root).map_err(|error| Error::Unreadable(root.clone(), error))?;
        let earlier = matches.len();
        for (location, paths) in &files {
            for folder in candidates(database, *location, root) {
                let sample = paths.iter().step_by(paths.len().div_ceil(SAMPLE_FILES));
                let found = sample.filter(|path| folder.join(path).is_file()).count();
                matches.extend((found > 0).then_some((Reverse(found), *location, folder)));
            }
        }
        if matches.len() == earlier {
            return Err(Error::WrongMediaFolder(root.clone()));
        }
    }
    matches.sort();
    let mut assigned = BTreeMap::new();
    for (_, location, folder) in matches {
        if !assigned.values().any(|other| *other == folder) {
            assigned.entry(location).or_insert(folder);
        }
    }
    Ok(assigned)
}

fn files_by_location(database: &Database) -> BTreeMap<u32, Vec<&str>> {
    let tracks = database.media.values().map(|media| (media.location, &media.path));
    let episodes = database.podcasts.iter().flat_map(|podcast| &podcast.episodes);
    let episodes = episodes.filter_map(|episode| episode.audio.as_ref()).map(|(location, path)| (*location, path));
    let mut files = BTreeMap::<u32, Vec<&str>>::new();
    for (location, path) in tracks.chain(episodes) {
        files.entry(location).or_default().push(path);
    }
    files
}

fn candidates(database: &Database, location: u32, root: &Path) -> Vec<PathBuf> {
    let mut all = vec![root.to_owned()];
    if let Some(local) = database.locations.get(&location).filter(|it| it.adapter == "local") {
        let tails = local.path.match_indices('/').map(|(at, _)| &local.path[at + 1..]);
        all.extend(tails.chain([local.path.as_str()]).map(|tail| root.join(tail)));
    }
    for station in &database.stations {
        let own = [(station.media_location, "media"), (station.podcasts_location, "podcasts")];
        let names = own.into_iter().filter(|(id, _)| *id == location);
        all.extend(names.map(|(_, name)| root.join(&station.short_name).join(name)));
    }
    all.retain(|folder| folder.is_dir());
    all
}
