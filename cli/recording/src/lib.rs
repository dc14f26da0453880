//! The files and listings that `radioctl recording` writes. The crate makes no RPCs.
//!
//! Read [`Download`] first. It turns recorded frames into one audio file.

mod convert;
mod download;
mod error;
mod listing;
#[cfg(test)]
mod tests;

pub use download::{Download, Written};
pub use error::DownloadError;
pub use listing::{Interval, Listing, Show, Span};
