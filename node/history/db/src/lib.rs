//! The SQLite store for listener history, with its queries and reports.

mod error;
mod query;
mod record;

pub use error::{Error, Result};
pub use query::*;
pub use record::*;
