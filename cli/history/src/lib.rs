//! The options and output formats of `radioctl stats`, `radioctl history` and `radioctl report`. It makes no RPCs.
//!
//! Read [`HistoryCommand`] first, and then [`Calendar`], which parses and formats times in the cluster's time zone.

mod args;
mod calendar;
mod chart;
mod spreadsheet;
mod views;

pub use args::{Grouping, HistoryArgs, HistoryCommand, ReportArgs, ReportKind, StatsArgs, TIMES};
pub use calendar::{Calendar, TimeError};
pub use chart::chart;
pub use spreadsheet::{plays_csv, stats_csv};
pub use views::{Coverage, Figures, IncompleteTitle, Play, Plays, Report, SessionLengths, Stats};
