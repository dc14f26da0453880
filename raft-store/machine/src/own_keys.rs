//! The list of the keys that the cluster owns.
//!
//! A range covers the keys below one of these prefixes only if it starts there. A read, delete, watch, comparison or
//! permission over all keys therefore covers only clients' keys. etcd likewise hides its internal data from ranges.

use crate::{Level, Machine, Rules, Span, schema};

/// A prefix of keys that the cluster owns.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnPrefix {
    /// All keys with the prefix.
    pub(crate) keys: Span<'static>,
    /// The level from which `apply` protects the keys.
    level: Level,
}

/// Every prefix that the cluster owns, in key order. Store new data below `autoradio/` if you can: another prefix takes
/// keys away from clients, and needs a new level.
pub(crate) const OWN_PREFIXES: [OwnPrefix; 2] = [
    OwnPrefix { keys: Span { start: b"autoradio-files/", end: b"autoradio-files0" }, level: Level::EIGHTH },
    OwnPrefix { keys: Span { start: schema::ROOT.as_bytes(), end: schema::ROOT_END }, level: Level::FIRST },
];

/// Selects the prefixes that a range skips. `apply` must skip exactly those that were protected when the entry was
/// committed (invariant 6).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Protection(Option<Level>);

impl Protection {
    /// Protects every prefix.
    pub(crate) const COMPLETE: Self = Self(Some(Level::LATEST));

    /// The first release protected no prefix.
    pub(crate) fn of(rules: Rules, level: Level) -> Self {
        Self((rules == Rules::OfLevel).then_some(level))
    }

    fn unprotected(self) -> impl Iterator<Item = OwnPrefix> {
        OWN_PREFIXES.into_iter().filter(move |own| self.0 < Some(own.level))
    }

    pub(crate) fn is_complete(self) -> bool {
        self.unprotected().next().is_none()
    }

    /// Splits `span` at the start of each unprotected prefix, so that the resulting spans cover its keys.
    pub(crate) fn spans(self, span: Span<'_>) -> impl Iterator<Item = Span<'_>> {
        let mut rest = Some(span);
        std::iter::from_fn(move || {
            let span = rest.take()?;
            let Some(own) = self.unprotected().find(|own| span.crosses(own.keys.start)) else { return Some(span) };
            rest = Some(Span { start: own.keys.start, ..span });
            Some(Span { end: own.keys.start, ..span })
        })
    }
}

impl Machine {
    pub(crate) fn protection(&self) -> Protection {
        Protection::of(self.rules, self.level)
    }
}
