//! Feature levels, which let nodes of different versions share one log.
//!
//! All versions must reach the same state from the same log. Anything new that `apply` reads, checks or writes (a
//! command, field, limit or rule) is therefore used only from a level that every member supports. The leader raises the
//! cluster's level when all members support a higher level. The level is never lowered.
//!
//! The daemon proposes only [`Command::forms_cluster`] commands below [`Level::MINIMUM`]. The lower levels matter only
//! to `apply`, which must replay old logs with their original results.
//!
//! When you change this crate:
//! - Never add to a level that a release has: `scripts/releases.txt` lists those. The commit that first needs a new
//!   level opens it, and all changes up to the next release share it. A release opens no level, because raising a
//!   cluster to an empty one would take away the way back for nothing.
//! - Leave existing commands and their fields unchanged. Add a variant at the end, with that level
//!   ([`Command::level`]).
//! - Validate user input before it is proposed ([`Machine::check_values`]), on the node that receives it.
//!   `apply` accepts values as they are, and keeps unknown fields.
//! - `tests/machine/replicas.rs` pins each command's encoding and result. If they change, versions diverge.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{CallerIdentity, Command, Machine, Member, NodeId, Refusal, Response, file::CHUNKS, member};

/// A feature level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Level(u32);

impl Level {
    /// The level that every version supports.
    pub const FIRST: Self = Self(1);
    /// This level adds support for files as fallbacks. Earlier versions ignore a mount that has a file as a fallback.
    pub const SECOND: Self = Self(2);
    /// From this level on, deleted file content is erased from the key history at once, and the audit log redacts
    /// secrets in URLs. `apply` also checks the caller's rights when a mount changes, and no longer checks reserved
    /// paths.
    pub const THIRD: Self = Self(3);
    /// From this feature level on, nodes choose their own epochs and can claim mounts without a majority. This level
    /// does not change how commands are applied.
    pub const FOURTH: Self = Self(4);
    /// Adds listener rules, accounts, bans and signed links, hidden mounts, intros, SHOUTcast sources, and the cluster
    /// settings for extra ports, the directory and the country database. Earlier versions would serve a protected mount
    /// to everybody.
    pub const FIFTH: Self = Self(5);
    /// Adds a station's own DNS records, recording and rewind, and the cluster settings for history, the archive and
    /// external account binding. Earlier versions would ignore the records, and would not record.
    pub const SIXTH: Self = Self(6);
    /// Adds console sessions and API tokens, weekly slots for DJs, covers, the conversion of sources, and the cluster
    /// settings for the console and the public page. Earlier versions would admit a DJ at any time, and would keep a
    /// restricted `/metrics` public.
    pub const SEVENTH: Self = Self(7);
    /// Protects uploaded files from ranges over all keys, and gives mounts and DJs identities. Earlier versions would
    /// delete the files, and could not read recordings or history records that carry an identity. Also adds the
    /// music library and playout.
    pub const EIGHTH: Self = Self(8);
    /// The level of all changes between 1.0.0 and 1.1.0. It adds the bin, the mount setting `playout_format`, the
    /// cluster settings `bin-retention` and `backup-keep`, and the alert conditions `late-music` and `missing-audio`.
    /// Earlier versions could read neither alerts nor load reports that name those conditions. `apply` also
    /// records who made each grant, and keeps each person's entries in the audit log. Tracks get cues, separate covers
    /// and earlier versions in the bin, and mounts get `level_djs`. Playlists get slots, selections, clocks and
    /// further kinds of inserts, queues get pins and listeners' requests, and tracks can be fetched from URLs.
    /// Mounts get aliases.
    pub const NINTH: Self = Self(9);
    /// The level of release `1f058480`. It adds nothing.
    pub const TENTH: Self = Self(10);
    /// The level of all changes after `1f058480`. Users can log in on the client port while auth is disabled. `apply`
    /// ends a person's API tokens and signed links with their access, limits an operator of one mount to that mount,
    /// and gives a new mount nothing of a deleted namesake. A mount that becomes private stops playing as a fallback.
    /// It destroys the stored listener key, and turns on `convert_sources` for mounts with playlists. It also adds the
    /// cluster settings `trial` and `log-source-addresses`, and the alert condition `restart`.
    pub const ELEVENTH: Self = Self(11);
    /// The highest level that this version supports.
    pub const LATEST: Self = Self::ELEVENTH;
    /// The level of 1.1.0, the oldest release that may share a cluster with this version.
    pub const MINIMUM: Self = Self::NINTH;

    /// The level after this one.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The level's number in RPCs.
    #[must_use]
    pub fn number(self) -> u32 {
        self.0
    }

    /// Converts a number from an RPC. Versions that predate feature levels send 0, which means the first level.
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
    /// The lowest level at which the command may be proposed.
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
            | Self::MemberLevel { .. }
            | Self::Raise { .. } => Level::FIRST,
            Self::Auth(command) => command.level(),
            Self::List(_) => Level::FIFTH,
            Self::Login(command) => command.level(),
            Self::Reassign(_) | Self::Library(_) => Level::EIGHTH,
            Self::Bin(_) => Level::NINTH,
            Self::As(asked) => asked.command.level().max(match asked.caller.who {
                CallerIdentity::Nobody | CallerIdentity::User { .. } | CallerIdentity::Trusted { .. } => Level::FIRST,
                CallerIdentity::Login { .. } => Level::SEVENTH,
                CallerIdentity::Panel { .. } => Level::EIGHTH,
            }),
        }
    }

    /// Whether the command creates the cluster, changes its members or their trust, or raises its level.
    #[must_use]
    pub fn forms_cluster(&self) -> bool {
        matches!(
            self.inner(),
            Self::Init(_)
                | Self::MemberAdd(_)
                | Self::MemberUpdate(_)
                | Self::MemberRemove { .. }
                | Self::Trust(_)
                | Self::MemberLevel { .. }
                | Self::Raise { .. }
        )
    }
}

impl Machine {
    /// The cluster's feature level.
    #[must_use]
    pub fn level(&self) -> Level {
        self.level
    }

    /// Rejects a command that needs a higher level than the cluster's.
    pub(crate) fn check_level(&self, command: &Command) -> Result<(), Refusal> {
        self.require_level(command.level())
    }

    pub(crate) fn require_level(&self, needed: Level) -> Result<(), Refusal> {
        if needed > self.level { Err(Refusal::LevelTooLow { needed, level: self.level }) } else { Ok(()) }
    }

    /// Checks that the cluster has reached [`Level::MINIMUM`].
    ///
    /// # Errors
    /// [`Refusal::MemberTooOld`] names a member that holds the level back; otherwise [`Refusal::LevelTooLow`].
    pub fn require_minimum_level(&self) -> Result<(), Refusal> {
        self.require_level(Level::MINIMUM).map_err(|too_low| {
            let behind = self.catalog.members.values().filter(|member| self.level_of(member.id) < Level::MINIMUM);
            // Prefer a member that has reported its level to one that has never started.
            let blamed = behind.max_by_key(|member| self.level_of(member.id));
            blamed.map_or(too_low, |member| too_old(member, self.level_of(member.id), Level::MINIMUM))
        })
    }

    /// The members that have not reported that they support [`Level::MINIMUM`].
    #[must_use]
    pub fn members_below_minimum_level(&self) -> Vec<NodeId> {
        self.catalog.members.keys().copied().filter(|id| self.level_of(*id) < Level::MINIMUM).collect()
    }

    /// The level that a member supports; the first level if it has not reported one.
    fn level_of(&self, id: NodeId) -> Level {
        self.member_levels.get(&id).copied().unwrap_or_default()
    }

    /// The level that the cluster can be raised to, if any. Every member must support that level, including members
    /// that are down or have never started. `known` is the highest level that the leader supports.
    #[must_use]
    pub fn next_level(&self, known: Level) -> Option<Level> {
        let all = self.catalog.members.keys().map(|id| self.level_of(*id)).min()?;
        Some(all.min(known)).filter(|next| *next > self.level)
    }

    /// The members that have never started, if they alone keep the cluster below `level`.
    #[must_use]
    pub fn unstarted_members_below(&self, level: Level) -> Vec<NodeId> {
        let behind =
            self.catalog.members.values().filter(|member| self.level < level && self.level_of(member.id) < level);
        let behind = Vec::from_iter(behind);
        // A founder reports its level a moment after it has started.
        let has_started = self.catalog.members.values().any(|member| member.started());
        let is_alone = has_started && behind.iter().all(|member| !member.started());
        behind.iter().filter(|_| is_alone).map(|member| member.id).collect()
    }

    /// Whether a member must report its feature level, because its recorded level differs from `knows`.
    #[must_use]
    pub fn needs_level_report(&self, id: NodeId, knows: Level) -> bool {
        self.catalog.members.contains_key(&id) && self.level_of(id) != knows
    }

    pub(crate) fn raise(&mut self, to: Level) -> Result<Response, Refusal> {
        let members = member::all(&self.store);
        match members.into_iter().find(|member| self.level_of(member.id) < to) {
            Some(behind) => Err(too_old(&behind, self.level_of(behind.id), to)),
            None => {
                if self.level < Level::THIRD && to >= Level::THIRD {
                    self.store.erase_old_values(CHUNKS);
                    self.audit.redact_entries();
                }
                if self.level < Level::EIGHTH && to >= Level::EIGHTH {
                    self.migrate_identities();
                }
                if self.level < Level::ELEVENTH && to >= Level::ELEVENTH {
                    self.destroy_listener_key();
                    self.convert_sources_beside_playlists();
                }
                self.level = self.level.max(to);
                Ok(Response::Done)
            }
        }
    }

    pub(crate) fn record_level(&mut self, id: NodeId, knows: Level) -> Result<Response, Refusal> {
        let member = member::find(&self.store, id).ok_or(Refusal::MemberNotFound)?;
        if knows < self.level {
            return Err(too_old(&member, knows, self.level));
        }
        self.member_levels.insert(id, knows);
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
    fn level_rises_when_every_member_supports_it() {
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
    fn error_below_the_minimum_level_names_a_member_that_holds_it_back() {
        let mut machine = machine();
        machine.apply(2, &Command::MemberLevel { id: 1, level: Level::EIGHTH }).result.unwrap();
        assert_eq!(machine.members_below_minimum_level(), [1, 2]);
        let refused = machine.require_minimum_level().unwrap_err();
        assert!(refused.to_string().starts_with("host1"), "{refused}");
        for id in [1, 2] {
            machine.apply(2 + id, &Command::MemberLevel { id, level: Level::MINIMUM }).result.unwrap();
        }
        assert!(matches!(machine.require_minimum_level(), Err(Refusal::LevelTooLow { .. })));
        machine.apply(5, &Command::Raise { to: Level::MINIMUM }).result.unwrap();
        assert_eq!(machine.require_minimum_level(), Ok(()));
    }

    #[test]
    fn command_above_the_cluster_level_is_rejected() {
        let mut machine = machine();
        machine.level = Level(0);
        let put = Command::Put(PutRequest { key: "a".into(), ..PutRequest::default() });
        let refused = machine.apply(2, &put).result.unwrap_err();
        assert_eq!(refused, Refusal::LevelTooLow { needed: Level::FIRST, level: Level(0) });
    }
}
