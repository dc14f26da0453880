//! Works out what else a change does before it is saved, and rejects it unless the caller consents.
//!
//! The change is applied to a copy of the store, and the two states are compared. The comparisons visit only what differs
//! and what depends on that. Only `archive` does IO.

mod access;
mod air;
pub(crate) mod archive;
mod losses;
mod music;

use std::{collections::BTreeSet, sync::Arc};

use autoradio_cluster::caller::Requester;
use autoradio_library::TrackIndex;
use autoradio_machine::{
    AttributedCommand, Caller, Catalog, Command, Machine, Mount, MountName, Response, SharedMap, show::Show,
};
use autoradio_proto::consent::{Consent, Consequences};
use autoradio_schedule::Clock;
use imbl::ordmap::DiffItem;
use jiff::tz::TimeZone;
use tonic::Status;

pub(crate) use self::losses::carried_uploads;
use self::music::Music;
use crate::{
    Context,
    compute::compute,
    error::{from_raft, from_refusal},
    shows,
    visibility::VisibleMounts,
};

/// How much a consequence matters. The worst sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    /// Even a script must confirm it.
    Grave,
    Ordinary,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Consequence {
    weight: Weight,
    /// Only those who see this mount may read the sentence.
    mount: Option<MountName>,
    sentence: String,
}

impl Consequence {
    fn new(mount: Option<&MountName>, sentence: String) -> Self {
        Self { weight: Weight::Ordinary, mount: mount.cloned(), sentence }
    }

    fn grave(self) -> Self {
        Self { weight: Weight::Grave, ..self }
    }
}

/// The state before a change, and after it.
#[derive(Clone, Copy)]
pub(crate) struct Change<'a> {
    pub(crate) before: &'a Catalog,
    pub(crate) after: &'a Catalog,
    pub(crate) clock: &'a Clock,
}

/// A show that a change has edited.
struct EditedShow<'a> {
    name: &'a MountName,
    /// Before the change, and after it.
    shows: [&'a Show; 2],
}

/// The keys whose values differ.
fn changed_keys<'a, K: Ord, V: PartialEq>(
    before: &'a SharedMap<K, V>,
    after: &'a SharedMap<K, V>,
) -> impl Iterator<Item = &'a K> {
    before.diff(after).map(|change| match change {
        DiffItem::Add(key, _) | DiffItem::Remove(key, _) | DiffItem::Update { new: (key, _), .. } => key,
    })
}

impl<'a> Change<'a> {
    /// Both versions of a mount that the change neither creates nor deletes.
    fn mount(self, name: &MountName) -> Option<[&'a Mount; 2]> {
        let is_same = self.after.identity(name).is_none() || self.after.is_same_mount(name, self.before.mount_id(name));
        is_same.then_some([self.before.mounts.get(name)?, self.after.mounts.get(name)?].map(Arc::as_ref))
    }

    fn edited_mounts(self) -> impl Iterator<Item = (&'a MountName, [&'a Mount; 2])> {
        changed_keys(&self.before.mounts, &self.after.mounts).filter_map(move |name| Some((name, self.mount(name)?)))
    }

    fn edited_shows(self) -> impl Iterator<Item = EditedShow<'a>> {
        self.edited_mounts().flat_map(|(name, [old, new])| {
            let pairs = new.shows.iter().filter_map(move |show| Some([old.show(show.id)?, show]));
            pairs.filter(|[old, new]| old != new).map(move |shows| EditedShow { name, shows })
        })
    }

    /// These mounts, and all that take their audio from one of them.
    fn with_dependents(self, mut names: BTreeSet<&'a MountName>) -> BTreeSet<&'a MountName> {
        let mut count = 0;
        while count < names.len() {
            count = names.len();
            for (name, mount) in &self.after.mounts {
                if mount.named_mounts().any(|other| names.contains(other)) {
                    names.insert(name);
                }
            }
        }
        names
    }

    /// `operators` returns those who would gain a new mount.
    fn consequences(self, index: &mut TrackIndex, operators: &dyn Fn(&MountName) -> Vec<String>) -> Vec<Consequence> {
        let mut music = Music::new(self, index);
        let mut found = music.consequences();
        let mut touched = BTreeSet::from_iter(changed_keys(&self.before.mounts, &self.after.mounts));
        touched.extend(music.mounts_with_emptied_playlists());
        let touched = self.with_dependents(touched);
        found.extend(air::consequences(self, &touched, &mut music));
        found.extend(access::consequences(self, &touched, operators));
        found.extend(losses::consequences(self));
        found.sort();
        found.dedup();
        found
    }
}

/// Leaves out what concerns another station, apart from the fact that it is grave.
fn shown_to(visible: &VisibleMounts, found: Vec<Consequence>) -> Consequences {
    let is_grave = found.iter().any(|it| it.weight == Weight::Grave);
    let shown = found.into_iter().filter_map(|it| match (it.mount, it.weight) {
        (Some(mount), Weight::Grave) if !visible.includes(mount.as_str()) => {
            Some("A mount of another station goes off air.".into())
        }
        (Some(mount), Weight::Ordinary) if !visible.includes(mount.as_str()) => None,
        _ => Some(it.sentence),
    });
    let mut sentences = Vec::from_iter(shown);
    sentences.dedup();
    Consequences { sentences, is_grave }
}

/// The time by which consequences are judged. Any zone is good enough to tell the coming broadcasts from the past ones.
pub(crate) async fn clock(context: &Context) -> Clock {
    Clock { zone: shows::time_zone(&context.raft).await.unwrap_or(TimeZone::UTC), now_ms: context.clock.now_ms() }
}

/// What the change from one catalog to another does, as far as the caller may know.
pub(crate) async fn between(
    context: &Context,
    asker: &Requester,
    before: Catalog,
    after: Catalog,
) -> Result<Consequences, Status> {
    let (visible, clock) = (VisibleMounts::of(&context.raft, asker).await?, clock(context).await);
    let (machine, library) = (context.raft.read(Machine::clone), context.playout.library().clone());
    let left_behind = Box::pin(archive::consequence(context, &before, &after)).await;
    let compare = move || {
        // A station's operator knows their colleagues.
        let operators =
            |name: &MountName| if visible.is_all() { machine.operators_by_prefix(name) } else { Vec::new() };
        let change = Change { before: &before, after: &after, clock: &clock };
        let found = library.with_index(|index| change.consequences(index, &operators));
        shown_to(&visible, left_behind.into_iter().chain(found).collect())
    };
    compute(compare).await
}

/// Rejects the change from one catalog to another, unless the caller consents to its consequences.
pub(crate) async fn check(context: &Context, asker: &Requester, before: Catalog, after: Catalog) -> Result<(), Status> {
    if asker.consent == Consent::Yes {
        return Ok(());
    }
    let consequences = between(context, asker, before, after).await?;
    if asker.consent.covers(&consequences) { Ok(()) } else { Err(consequences.into_status()) }
}

/// A copy of the store, to which a caller's commands are applied.
pub(crate) struct Rehearsal {
    copy: Machine,
    caller: Caller,
}

impl Rehearsal {
    pub(crate) fn catalog(&self) -> Catalog {
        self.copy.catalog()
    }

    /// Returns false if the command is based on an outdated state.
    pub(crate) fn apply(&mut self, command: Command) -> Result<bool, Status> {
        let (copy, who) = (&mut self.copy, &self.caller.who);
        let permitted = copy
            .permit_command(who, &command)
            .and_then(|()| copy.check_values(&command))
            .and_then(|()| copy.permit_audio_changes(who, &command));
        let attributed = Command::As(Box::new(AttributedCommand { caller: self.caller.clone(), command }));
        let response = permitted.and_then(|()| copy.apply(0, &attributed).result);
        Ok(!matches!(response.map_err(|refusal| from_refusal(&refusal))?, Response::Txn { succeeded: false, .. }))
    }
}

/// Rehearses a change and checks its consequences. Returns the caller with the consent for its commands, or `None` if
/// `make` returns false because it is based on an outdated state.
pub(crate) async fn rehearse(
    context: &Context,
    asker: &Requester,
    make: impl FnOnce(&mut Rehearsal) -> Result<bool, Status> + Send + 'static,
) -> Result<Option<Requester>, Status> {
    if asker.consent != Consent::Yes {
        context.raft.barrier().await.map_err(|error| from_raft(&error))?;
        let read = context.raft.read_as(asker, |machine, who| Ok((Machine::clone(machine), who.clone()))).await;
        let (copy, who) = read.map_err(|refusal| from_refusal(&refusal))?;
        let before = copy.catalog();
        let mut rehearsal = Rehearsal { copy, caller: asker.caller(who) };
        let made = compute(move || Ok::<_, Status>(make(&mut rehearsal)?.then(|| rehearsal.catalog()))).await;
        let Some(after) = made?? else { return Ok(None) };
        check(context, asker, before, after).await?;
    }
    Ok(Some(asker.with_consent(Consent::Yes)))
}

/// Proposes a command if the caller consents to its consequences. Returns false if it is based on an outdated state.
pub(crate) async fn propose(context: &Context, asker: &Requester, command: Command) -> Result<bool, Status> {
    let rehearsed = command.clone();
    if Box::pin(rehearse(context, asker, |rehearsal| rehearsal.apply(rehearsed))).await?.is_none() {
        return Ok(false);
    }
    let proposed = context.raft.propose_as(asker, command).await.map_err(|error| from_raft(&error))?;
    Ok(matches!(proposed.response, Response::Txn { succeeded: true, .. }))
}
