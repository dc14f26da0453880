//! Aliases: further addresses of a mount. Each is stored under `autoradio/cluster/aliases/PORT/PATH`, with `any` for an
//! address without a port.
//!
//! An alias names its mount, so it outlasts the mount's deletion and works again once the mount is restored.

mod address;
#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, fmt, str::FromStr, sync::Arc};

pub use address::Address;
use autoradio_text::{InvalidValue, invalid};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Command, Machine, MountName, PutRequest, Refusal, SharedMap, UniqueId, schema, values};

/// Maximum number of aliases. A station that moves in needs about 40, and every node keeps them in memory.
pub const ALIASES_MAX: usize = 10_000;
/// Maximum number of different ports in addresses. Each costs every node a socket and a task.
pub const PORTS_MAX: usize = 128;

/// All aliases.
pub type Aliases = SharedMap<Address, Arc<Alias>>;

/// The target of an address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alias {
    /// It may have been deleted since.
    pub mount: MountName,
    /// The part of the mount that is served.
    pub kind: Kind,
    /// Present exactly if [`Kind::has_show`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub show: Option<UniqueId>,
}

/// The part of a mount to which an alias leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// The mount itself, for listeners, sources and title updates.
    Stream,
    /// The HLS playlist.
    Hls,
    /// The M3U playlist.
    M3u,
    /// The PLS playlist.
    Pls,
    /// The mount's public page.
    Page,
    /// The web player, for a frame.
    Player,
    /// The week's shows, for a frame.
    Schedule,
    /// The console, where DJs log in.
    Dj,
    /// A show's podcast feed.
    Feed,
    /// The audio of a show's episodes. The first segment below the address is an episode's guid.
    Episodes,
}

impl Kind {
    /// Each kind with its public name, in the order of the variants.
    pub const NAMES: [(Self, &'static str); 10] = [
        (Self::Stream, "stream"),
        (Self::Hls, "hls"),
        (Self::M3u, "m3u"),
        (Self::Pls, "pls"),
        (Self::Page, "page"),
        (Self::Player, "player"),
        (Self::Schedule, "schedule"),
        (Self::Dj, "dj"),
        (Self::Feed, "feed"),
        (Self::Episodes, "episodes"),
    ];

    /// Whether an alias of this kind names one of the mount's shows.
    #[must_use]
    pub fn has_show(self) -> bool {
        matches!(self, Self::Feed | Self::Episodes)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::NAMES[*self as usize].1)
    }
}

impl FromStr for Kind {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let found = Self::NAMES.iter().find(|(_, name)| name.eq_ignore_ascii_case(text));
        found.map(|(kind, _)| *kind).ok_or_else(|| {
            invalid!("{text:?} is not a kind of alias; use one of {}", Self::NAMES.map(|(_, name)| name).join(", "))
        })
    }
}

impl Alias {
    /// Checks that the alias can have this address.
    ///
    /// # Errors
    /// The kind does not suit the address or the show.
    pub fn check(&self, address: &Address) -> Result<(), InvalidValue> {
        let kind = self.kind;
        if kind.has_show() != self.show.is_some() {
            let needs = if kind.has_show() { "needs a show" } else { "cannot have a show" };
            return Err(invalid!("an alias of the kind {kind} {needs}").in_field("show"));
        }
        if kind == Kind::Episodes && address.folder().is_none() {
            let reason = "an address for episodes must end in /*, which stands for an episode's guid";
            return Err(InvalidValue::from(reason).in_field("address"));
        }
        if kind != Kind::Stream && address.path() == "/" {
            let reason = "the path / can only lead to a mount's audio, because browsers get the public page there";
            return Err(InvalidValue::from(reason).in_field("address"));
        }
        Ok(())
    }

    /// The stored value.
    #[must_use]
    pub fn to_json(&self) -> Bytes {
        values::json(self)
    }

    pub(crate) fn from_json(address: &Address, json: &[u8]) -> Result<Self, InvalidValue> {
        let alias: Self = serde_json::from_slice(json).map_err(|error| invalid!("is not an alias's JSON: {error}"))?;
        alias.check(address).map(|()| alias)
    }
}

/// The ports that the addresses name.
#[must_use]
pub fn ports(aliases: &Aliases) -> BTreeSet<u16> {
    aliases.keys().filter_map(Address::port).collect()
}

/// Checks the number of aliases, and of their ports.
///
/// # Errors
/// [`Refusal::Full`].
pub fn check_limits(aliases: &Aliases) -> Result<(), Refusal> {
    let full = |what: &str, max: usize| Err(Refusal::Full { what: what.into(), max: max as u64 });
    if aliases.len() > ALIASES_MAX {
        return full("aliases", ALIASES_MAX);
    }
    if ports(aliases).len() > PORTS_MAX {
        return full("ports with aliases", PORTS_MAX);
    }
    Ok(())
}

/// Applies the change of one key. `value` is `None` if the key was deleted.
pub(crate) fn apply(aliases: &mut Aliases, address: Address, value: Option<&[u8]>) {
    match value.and_then(|value| Alias::from_json(&address, value).ok()) {
        Some(alias) => aliases.insert(address, Arc::new(alias)),
        None => aliases.remove(&address),
    };
}

impl Machine {
    /// Checks the aliases that a command writes, and the limits.
    pub(crate) fn check_aliases(&self, command: &Command) -> Result<(), Refusal> {
        let mut all = self.catalog.aliases.clone();
        command.each_put(&mut |put: &PutRequest| {
            let Some(address) = Address::from_key(&put.key).filter(|_| !put.ignore_value) else { return Ok(()) };
            let alias = Alias::from_json(&address, &put.value).map_err(|reason| schema::invalid(&put.key, reason))?;
            all.insert(address, Arc::new(alias));
            Ok(())
        })?;
        if all.len() > self.catalog.aliases.len() { check_limits(&all) } else { Ok(()) }
    }
}
