//! Statistics, the play log, reports and recordings.

pub(crate) mod history;
pub(crate) mod recording;
mod render;
