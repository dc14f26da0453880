//! The decisions of playout. These modules do no IO.

mod agenda;
mod format;
mod joint;
mod limiter;
mod lists;
mod mix;
mod outdated;
mod pace;
mod plan;
mod planner_choice;
mod programme;
mod repeats;
mod reserve;
mod rotation;
mod shuffle;
mod succession;
#[cfg(test)]
pub(crate) mod tests;

pub(crate) use agenda::{Agenda, LEAD};
pub(crate) use format::{OutputFormat, mismatch, unsupported};
pub use format::{check_format, check_mount, check_show};
pub(crate) use limiter::Limiter;
pub(crate) use lists::{can_fill, depends_on_time, due_on_return};
pub(crate) use mix::{Clip, Mix};
pub(crate) use outdated::LibraryChange;
pub(crate) use pace::{Pace, Stage};
pub(crate) use plan::{Inputs, Situation, forecast, plan, preview};
pub(crate) use planner_choice::{EncoderState, planner};
pub(crate) use programme::{Entry, Origin, Programme, Segment};
pub use repeats::exceeds_us_limits;
pub(crate) use reserve::{Excerpt, Reserve, Selection};
pub(crate) use rotation::Rotation;
pub use rotation::{listener_request_entry_id, pin_entry_id, request_entry_id};
pub(crate) use succession::Succession;
