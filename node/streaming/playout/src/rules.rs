//! The decisions of playout. These modules do no IO.

mod agenda;
mod format;
mod keepers;
mod mix;
mod plan;
mod programme;
mod rotation;
#[cfg(test)]
mod tests;

pub(crate) use agenda::{Agenda, LEAD};
pub(crate) use format::{OutputFormat, unsupported};
pub use format::{check_format, check_mount, check_show};
pub(crate) use keepers::keepers;
pub(crate) use mix::{Clip, Mix};
pub(crate) use plan::{Inputs, Situation, forecast, plan};
pub(crate) use programme::{Entry, Programme, Segment};
pub(crate) use rotation::LocalTime;
pub use rotation::request_entry_id;
