//! The files and listings that `radioctl recording` writes. The crate makes no RPCs.
//!
//! Read [`Download`] first. It turns recorded frames into one audio file.

mod listing;

pub use autoradio_recording_file::{Download, DownloadError, Written};
pub use listing::{Interval, Listing, Reassigned, Show, Span};
