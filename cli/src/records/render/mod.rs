//! Formats replies as text. Performs no I/O.

mod history;
mod recordings;
mod spots;
mod timeline;

pub(crate) use history::{incomplete_result, plays, report_summary, stats};
pub(crate) use recordings::{reassigned, recording_gap, recording_warning, recordings, written_recording};
pub(crate) use spots::spots;
pub(crate) use timeline::{months_on_air, timeline};
