//! The feature level: what all members of a cluster can follow.
//!
//! Nodes of two versions apply the same log, and must come to the same state. So whatever is new in what `apply` reads,
//! checks or writes (a command, a field, a bound, a rule) is made use of only from a level on that every member knows. The
//! leader raises it when they do; it never falls.
//!
//! For whoever changes this crate:
//! - a command and its fields stay as they are; what is to be new is a variant at the end, with a level of its own
//!   ([`Command::level`]);
//! - what people may write is checked before it is proposed ([`Machine::check_values`]), by the version that they ask;
//!   `apply` takes values as they come, and keeps fields that it does not know;
//! - `tests/machine/replicas.rs` has what each command is encoded as and leads to. Where that changes, versions part.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Command, Machine, Member, NodeId, Refusal, Response, member};

/// A feature level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Level(u32);

impl Level {
    /// What every version knows.
    pub const FIRST: Self = Self(1);
    /// Files as fallbacks: to a version before it, a mount that has one is no mount.
    pub const SECOND: Self = Self(2);
    /// Deleted file content leaves the key history at once, and the audit log redacts secrets in URLs. `apply` checks
    /// the rights for changes of mounts, and no longer checks reserved paths.
    pub const THIRD: Self = Self(3);
    /// Nodes choose their own epochs, and claim mounts without a majority. `apply` is unchanged.
    pub const FOURTH: Self = Self(4);
    /// What this version knows.
    pub const KNOWN: Self = Self::FOURTH;

    /// The level after this one.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// As a number, for the wire.
    #[must_use]
    pub fn number(self) -> u32 {
        self.0
    }

    /// From a number; 0 is what versions say that know of no levels.
    #[must_use]
    pub fn of(number: u32) -> Self {
        Self(number).max(Self::FIRST)
    }
}

impl Default for Level {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Command {
    /// The level from which on it may be proposed.
    #[must_use]
    pub fn level(&self) -> Level {
        match self {
            Self::Init(_)
            | Self::Put(_)
            | Self::Delete(_)
            | Self::Txn(_)
            | Self::Compact { .. }
            | Self::LeaseGrant { .. }
            | Self::LeaseRevoke { .. }
            | Self::MemberAdd(_)
            | Self::MemberUpdate(_)
            | Self::MemberRemove { .. }
            | Self::Alarm { .. }
            | Self::NodeLease { .. }
            | Self::Trust(_)
            | Self::Auth(_)
            | Self::MemberLevel { .. }
            | Self::Raise { .. } => Level::FIRST,
            Self::As(asked) => asked.command.level(),
        }
    }
}

impl Machine {
    /// The cluster's feature level.
    #[must_use]
    pub fn level(&self) -> Level {
        self.level
    }

    /// Refuses what not every member may know.
    pub(crate) fn check_level(&self, command: &Command) -> Result<(), Refusal> {
        let needed = command.level();
        if needed > self.level { Err(Refusal::LevelTooLow { needed, level: self.level }) } else { Ok(()) }
    }

    /// What a member knows; the first level where it has not said anything.
    fn known_by(&self, id: NodeId) -> Level {
        self.known.get(&id).copied().unwrap_or_default()
    }

    /// The level that the cluster can be raised to, whose leader knows `known`: the highest that every member can follow,
    /// those among them that are away or were never started.
    #[must_use]
    pub fn next_level(&self, known: Level) -> Option<Level> {
        let all = self.catalog.members.keys().map(|id| self.known_by(*id)).min()?;
        Some(all.min(known)).filter(|next| *next > self.level)
    }

    /// Whether a member's program has to be told to the others: it is not what they know of it.
    #[must_use]
    pub fn is_news_of(&self, id: NodeId, knows: Level) -> bool {
        self.catalog.members.contains_key(&id) && self.known_by(id) != knows
    }

    pub(crate) fn raise(&mut self, to: Level) -> Result<Response, Refusal> {
        let members = member::all(&self.store);
        match members.into_iter().find(|member| self.known_by(member.id) < to) {
            Some(behind) => Err(too_old(&behind, self.known_by(behind.id), to)),
            None => {
                if self.level < Level::THIRD && to >= Level::THIRD {
                    self.store.erase_old_content();
                    self.audit.redact_entries();
                }
                self.level = self.level.max(to);
                Ok(Response::Done)
            }
        }
    }

    pub(crate) fn tell_level(&mut self, id: NodeId, knows: Level) -> Result<Response, Refusal> {
        let member = member::find(&self.store, id).ok_or(Refusal::MemberNotFound)?;
        if knows < self.level {
            return Err(too_old(&member, knows, self.level));
        }
        self.known.insert(id, knows);
        Ok(Response::Done)
    }
}

fn too_old(member: &Member, knows: Level, needed: Level) -> Refusal {
    Refusal::MemberTooOld { name: member.label(), knows, needed }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{InitRequest, PutRequest};

    fn machine() -> Machine {
        let member = |id: u64| Member {
            id,
            name: format!("host{id}"),
            peer_urls: vec![format!("http://host{id}:2380")],
            client_urls: vec![format!("http://host{id}:2379")],
            ..Member::default()
        };
        let mut machine = Machine::default();
        let init = InitRequest { cluster_id: 7, members: vec![member(1), member(2)] };
        machine.apply(1, &Command::Init(init)).result.unwrap();
        machine
    }

    #[test]
    fn the_level_rises_when_every_member_can_follow() {
        let (mut machine, second) = (machine(), Level::FIRST.next());
        let next = |machine: &Machine| machine.next_level(second);
        machine.apply(2, &Command::MemberLevel { id: 1, level: second }).result.unwrap();
        assert_eq!(next(&machine), None);
        let refused = machine.apply(3, &Command::Raise { to: second }).result.unwrap_err();
        assert!(refused.to_string().contains("host2"), "{refused}");
        machine.apply(4, &Command::MemberLevel { id: 2, level: second }).result.unwrap();
        assert_eq!(next(&machine), Some(second));
        machine.apply(5, &Command::Raise { to: second }).result.unwrap();
        assert_eq!((machine.level(), next(&machine)), (second, None));
        let back = machine.apply(6, &Command::MemberLevel { id: 2, level: Level::FIRST }).result.unwrap_err();
        assert!(matches!(back, Refusal::MemberTooOld { .. }), "{back}");
        let read = Machine::from_snapshot(&machine.to_snapshot()).unwrap();
        assert_eq!((read.level(), &read), (second, &machine));
    }

    #[test]
    fn what_not_every_member_knows_is_refused() {
        let mut machine = machine();
        machine.level = Level(0);
        let put = Command::Put(PutRequest { key: "a".into(), ..PutRequest::default() });
        let refused = machine.apply(2, &put).result.unwrap_err();
        assert_eq!(refused, Refusal::LevelTooLow { needed: Level::FIRST, level: Level(0) });
    }
}
