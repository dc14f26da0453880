//! The right that a show's relay needs, from feature level 8 on.

use serde::Deserialize;

use super::Right;
use crate::show::Show;

/// A mount's shows. They are parsed exactly as the nodes parse them, so that no other spelling hides a relay.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct GuardedShows {
    shows: Vec<Show>,
}

impl GuardedShows {
    fn private_urls(&self) -> impl Iterator<Item = &String> {
        self.shows.iter().filter_map(Show::relay).filter(|relay| relay.allow_private).flat_map(|relay| &relay.urls)
    }

    /// The right needed to change `before` into `self`.
    pub(super) fn right_added_to(&self, before: &Self) -> Option<Right> {
        let is_new = |url| before.private_urls().all(|known| known != url);
        self.private_urls().any(is_new).then_some(Right::PrivateAddresses)
    }
}
