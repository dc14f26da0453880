//! Applies people's changes to a mount's shows, and describes the resulting schedule. The crate does no IO.
//!
//! Read [`apply`] and [`Schedule`] first. `autoradio_timetable` turns the stored shows into periods of real time.

mod describe;
mod edit;
#[cfg(test)]
mod tests;
mod typed;
pub mod warnings;

pub use describe::{Schedule, settings};
pub use edit::{Clock, apply, change_broadcast, next_broadcast};
pub use typed::find_broadcast;
