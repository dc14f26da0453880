//! Which rules `apply` uses for a log entry.
//!
//! An entry must give the same result in every version (invariant 6). Normally the cluster's [`crate::Level`] selects the
//! rules. The first release had no feature levels, and used different rules. Its entries are therefore marked when its
//! data folder is opened, and they keep the mark when they are replicated.

use crate::Budget;

/// The rules that were in force when an entry was committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rules {
    /// The rules of the [`crate::Level`] that the cluster had when the entry was committed.
    #[default]
    OfLevel,
    /// The rules of the first release: see `first_release.rs`.
    FirstRelease,
}

impl Rules {
    /// Whether the limits on leases, alarms, roles and permissions apply. The first release had none of them.
    pub(crate) fn has_limits(self) -> bool {
        self == Self::OfLevel
    }

    pub(crate) fn budget(self) -> Budget {
        if self.has_limits() { Budget::COMMAND } else { Budget::new(usize::MAX, usize::MAX) }
    }
}
