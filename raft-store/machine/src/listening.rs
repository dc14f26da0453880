//! The data that decides who may listen: listener accounts, bans and the key that signs links.
//!
//! The keys are below `autoradio/cluster/`, because every version's `apply` accepts any key there. Writing these keys
//! needs [`crate::Level::FIFTH`].

mod account;
mod ban;
mod command;
mod link_key;
mod rules;

pub use account::{ACCOUNTS_MAX, Accounts, ListenerAccount, MD5_PREFIX};
pub use ban::{BANS_MAX, Ban, BanTarget, Bans, USER_AGENT_BANS_MAX};
pub use command::ListWrite;
pub(crate) use command::check_room;
pub use link_key::{LINK_KEY, LinkKey};

use autoradio_text::InvalidValue;

use crate::MountName;

/// What a key of this module stores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ListeningKey {
    /// The account with this name on this mount.
    Account(MountName, String),
    Ban(BanTarget),
    LinkKey,
}

impl ListeningKey {
    /// Classifies a key. Returns `None` for the keys of other modules.
    pub(crate) fn of(key: &[u8]) -> Option<Self> {
        let key = std::str::from_utf8(key).ok()?;
        if key == LINK_KEY {
            return Some(Self::LinkKey);
        }
        let account = account::parse_key(key).map(|(mount, name)| Self::Account(mount, name.to_owned()));
        account.or_else(|| BanTarget::from_key(key).map(Self::Ban))
    }

    /// Checks that this version can use the key's value.
    pub(crate) fn check(&self, value: &[u8]) -> Result<(), InvalidValue> {
        match self {
            Self::Account(..) => ListenerAccount::from_json(value)?.check(),
            Self::Ban(_) => Ban::from_json(value)?.check(),
            Self::LinkKey => LinkKey::from_value(value).map(drop),
        }
    }
}
