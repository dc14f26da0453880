//! Finishes the files that a stopped process or a failed write left open.

use std::{fs, path::Path};

use autoradio_files::{Assembly, DataError};

use super::Store;
use crate::{block::Contents, builder::Builder, format::Records};

/// Writes one finished file for each sequence of consecutive blocks, with `shift_ms` added to their times.
pub(crate) fn put(store: &Store, contents: Contents, shift_ms: i64) -> Result<(), DataError> {
    let (mount, mut builder) = (contents.description.mount.clone(), Builder::shifting(shift_ms));
    builder.add(contents)?;
    Ok(builder.finish().iter().try_for_each(|(file, data)| store.put(&mount, file, data))?)
}

/// Continues after an error, and returns the first one. Only the recorder may call this.
pub(crate) fn recover(store: &Store) -> Result<(), DataError> {
    let results: Vec<_> = store.abandoned()?.iter().map(|path| recover_file(store, path)).collect();
    results.into_iter().collect()
}

fn recover_file(store: &Store, path: &Path) -> Result<(), DataError> {
    let records = Records::scan(&fs::read(path)?.into())?;
    if !records.has_frames() {
        return Ok(fs::remove_file(path)?);
    }
    let contents = records.contents().ok().filter(|_| !records.has_hole);
    let described = contents.as_ref().and_then(|Contents { description, blocks }| {
        Some((&description.mount, description.file(blocks.first()?, blocks.last()?, records.intact_bytes as u64)))
    });
    let Some((mount, file)) = described else {
        store.set_aside(path)?;
        return put(store, records.contents()?, 0);
    };
    let handle = fs::File::options().write(true).open(path)?;
    handle.set_len(file.bytes)?;
    Ok(store.publish(&handle, path, mount, &file)?)
}
