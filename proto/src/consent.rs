//! How a client confirms what else a change does, and the error that lists those consequences.

use std::collections::HashMap;

use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt};

use crate::failure::DOMAIN;

const UNCONFIRMED: &str = "UNCONFIRMED";
/// The most bytes of sentences in one status. It is sent in headers, of which gRPC clients accept 8 KiB by default.
const LISTED_BYTES_MAX: usize = 1_500;

/// A caller's position on the consequences of their change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Consent {
    /// The change is rejected if a consequence is grave.
    #[default]
    Unstated,
    /// The change is rejected if it has any consequence, so that a person can be asked.
    Ask,
    /// The change is made.
    Yes,
    /// The change is always rejected. Only the calls that check for consequences obey this.
    DryRun,
}

impl Consent {
    /// The header of a gRPC or HTTP request that carries it.
    pub const HEADER: &str = "autoradio-confirm";
    const VALUES: [(Self, &str); 3] = [(Self::Ask, "ask"), (Self::Yes, "yes"), (Self::DryRun, "dry-run")];

    /// Parses the header's value.
    #[must_use]
    pub fn named(value: &[u8]) -> Option<Self> {
        Self::VALUES.iter().find(|(_, name)| name.as_bytes().eq_ignore_ascii_case(value)).map(|(it, _)| *it)
    }

    /// The header's value.
    #[must_use]
    pub fn name(self) -> Option<&'static str> {
        Self::VALUES.iter().find(|(it, _)| *it == self).map(|(_, name)| *name)
    }

    /// Whether a change with these consequences is made.
    #[must_use]
    pub fn covers(self, consequences: &Consequences) -> bool {
        match self {
            Self::Unstated => !consequences.is_grave,
            Self::Ask => consequences.sentences.is_empty(),
            Self::Yes => true,
            Self::DryRun => false,
        }
    }
}

/// What else a change does.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Consequences {
    /// The worst comes first.
    pub sentences: Vec<String>,
    /// Whether a mount goes off air as a side effect, or something is lost for good.
    pub is_grave: bool,
}

impl Consequences {
    /// The FAILED_PRECONDITION status of a change that lacks the consent for these.
    #[must_use]
    pub fn into_status(mut self) -> Status {
        let mut bytes = 0;
        let fits = |sentence: &&String| {
            bytes += sentence.len();
            bytes <= LISTED_BYTES_MAX
        };
        let listed = self.sentences.iter().take_while(fits).count().max(1);
        if let Some(more) = self.sentences.len().checked_sub(listed).filter(|more| *more > 0) {
            self.sentences.truncate(listed);
            self.sentences.push(format!("There are {more} more consequences."));
        }
        let first = self.sentences.first().map_or("", String::as_str);
        let message = format!("nothing was changed, because the change needs a confirmation. {first}");
        let metadata = [("consequences", self.sentences.join("\n")), ("grave", self.is_grave.to_string())];
        let metadata = HashMap::from_iter(metadata.map(|(key, value)| (key.to_owned(), value)));
        let details = ErrorDetails::with_error_info(UNCONFIRMED, DOMAIN, metadata);
        Status::with_error_details(Code::FailedPrecondition, message.trim_end(), details)
    }

    /// The inverse of [`Self::into_status`].
    #[must_use]
    pub fn of_status(status: &Status) -> Option<Self> {
        let info = status.get_details_error_info().filter(|info| info.reason == UNCONFIRMED)?;
        Some(Self {
            sentences: info.metadata.get("consequences")?.lines().map(Into::into).collect(),
            is_grave: info.metadata.get("grave")? == "true",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_lists_as_many_consequences_as_fit() {
        for (count, listed) in [(0, 0), (2, 2), (1_000, 16)] {
            let sent = Consequences { sentences: vec!["é".repeat(50); count], is_grave: true };
            let received = Consequences::of_status(&sent.into_status()).unwrap();
            assert_eq!((received.sentences.len(), received.is_grave), (listed, true));
        }
        assert_eq!(Consequences::of_status(&crate::failure::conflict("no")), None);
    }
}
