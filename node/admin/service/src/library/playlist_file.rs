//! Reads an M3U or PLS file for a caller who wants to import it. This module does no IO.

use std::{cell::LazyCell, collections::BTreeSet};

use autoradio_icy::playlist;
use autoradio_proto::failure;
use tonic::Status;

use super::{Visible, references::folded};

pub(super) fn entries(visible: &Visible, bytes: &[u8]) -> Result<Vec<String>, Status> {
    // Only a file in a legacy charset needs these names.
    let names = LazyCell::new(|| {
        let tracks = visible.catalog.library.tracks.values().filter(|track| visible.shows(track.mount.as_ref()));
        let names = tracks.flat_map(|track| &track.paths).flat_map(|path| path.split('/'));
        BTreeSet::from_iter(names.filter(|name| !name.is_ascii()).map(folded))
    });
    playlist::read(bytes, &|name| names.contains(&folded(name))).map_err(failure::invalid)
}
