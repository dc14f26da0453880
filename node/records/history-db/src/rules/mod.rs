//! Merging and counting, without IO.

pub(crate) mod airings;
pub(crate) mod as_run;
pub(crate) mod audience;
pub(crate) mod blocks;
pub(crate) mod calendar;
pub(crate) mod credits;
pub(crate) mod names;
pub(crate) mod sessions;
pub(crate) mod spots;
pub(crate) mod stretches;
pub(crate) mod text;
pub(crate) mod timeline;
pub(crate) mod totals;
pub(crate) mod uniques;
