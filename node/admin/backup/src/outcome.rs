//! Builds the result of a backup or a restore.

use autoradio_files::data::Transferred;
use autoradio_proto::keep::{TransferResult, TransferredData};

/// The name of the replicated store among the kinds of data.
pub(crate) const CONFIGURATION: &str = "configuration";

pub(crate) fn add(result: &mut TransferResult, name: &str, part: Transferred) {
    result.data.push(TransferredData { name: name.into(), objects: part.objects, bytes: part.bytes });
    result.problems.extend(part.problems);
    result.notes.extend(part.notes);
}
