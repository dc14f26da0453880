//! Which transcoding mounts nobody makes, and which node takes them on.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use autoradio_machine::{
    Catalog, Claim, Fallback, Mount, MountName, NodeId, Origin, Revision, TRANSCODER_PRIORITY, Transcode,
};

use super::TranscoderLoad;
use crate::{
    ClusterView,
    fitness::{Unfit, fitness, is_alive},
    seeded_hash::{hash, mix},
    takeover::{Decision, HolderAnswer, patience_ms},
    task_assignment::turn,
};

/// One process makes so many mounts of its source at most: its script and one transaction hold them.
const OUTPUTS_MAX: usize = 16;
/// Nodes whose free processor time is within such a share of one another are alike, and mounts are spread over them.
const ALIKE_PERCENT: u8 = 20;
/// The second node waits so much longer than the first, the third twice as much: one claim is enough.
const APART: Duration = Duration::from_millis(300);
/// A running process takes no new outputs. Mounts that are created within this time share the next one.
const GATHER: Duration = Duration::from_millis(1_500);
/// How long a node that makes other mounts of a source is given to take on what is new.
const LEFT_TO_MAKERS: Duration = Duration::from_secs(3);
/// A chain of mounts that are made of each other is followed so far.
const CHAIN_MAX: usize = 8;

/// What one process makes: mounts of one source, which it decodes once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    /// What is decoded.
    pub source: MountName,
    /// What becomes of it.
    pub outputs: BTreeMap<MountName, Transcode>,
}

/// Mounts of one source that nobody makes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vacancy {
    /// What is to be made.
    pub job: Job,
    /// The revisions of the leases in force, stored or provisional; 0 for a mount that has none.
    pub expected: BTreeMap<MountName, Revision>,
}

/// The mounts that are to be made and are not, by their sources. Only of sources that are on air, or were a moment ago: an encoder
/// that lost its node is back in seconds, and finds its transcoder ready. `is_vacant` is given a mount and the holder of its lease.
/// A mount that `is_isolated` shares no job.
#[must_use]
pub fn vacancies(
    view: &ClusterView,
    is_vacant: impl Fn(&MountName, Option<NodeId>) -> bool,
    is_isolated: impl Fn(&MountName) -> bool,
) -> Vec<Vacancy> {
    let catalog = &view.catalog;
    let is_live = |source: &MountName| {
        let logs = view.loads.values().filter_map(|heard| heard.load.mounts.get(source));
        catalog.mounts.contains_key(source) && logs.into_iter().any(|log| log.live)
    };
    let mut found: BTreeMap<(&MountName, Option<&MountName>), Vacancy> = BTreeMap::new();
    for (name, mount) in catalog.mounts.iter() {
        let is_there = |made: &&Transcode| catalog.origins.contains_key(&made.source) || is_live(&made.source);
        let Some(made) = mount.transcode.as_ref().filter(is_there) else { continue };
        let claim = catalog.transcoders.get(name);
        // What this node has not is for others: it must not keep it from making the rest.
        let is_mine = claim.is_some_and(|claim| claim.node == view.me);
        if !is_mine && !view.loads.get(&view.me).is_some_and(|heard| heard.load.transcoder.has(made.codec)) {
            continue;
        }
        if !is_vacant(name, claim.map(|claim| claim.node)) {
            continue;
        }
        let none = || Vacancy {
            job: Job { source: made.source.clone(), outputs: BTreeMap::new() },
            expected: BTreeMap::new(),
        };
        let vacancy = found.entry((&made.source, is_isolated(name).then_some(name))).or_insert_with(none);
        if vacancy.expected.len() < OUTPUTS_MAX {
            vacancy.job.outputs.insert(name.clone(), made.clone());
            vacancy.expected.insert(name.clone(), claim.map_or(0, |claim| claim.revision));
        }
    }
    found.into_values().collect()
}

/// Whether a transcoder takes a mount over from another's: its node has the lease for it, and need not ask the one before.
#[must_use]
pub fn by_lease(catalog: &Catalog, mount: &MountName, present: &Claim, newcomer: &Origin) -> Option<Decision> {
    let are_both = [present.origin.priority, newcomer.priority] == [TRANSCODER_PRIORITY; 2];
    let has_lease = catalog.transcoders.get(mount).is_some_and(|claim| claim.node == newcomer.node);
    let expected_mod_revision = Revision::try_from(present.epoch).ok()?;
    let why = || "another node makes it now".to_owned();
    (are_both && has_lease && present.origin.node != newcomer.node)
        .then(|| Decision::TakeOver { expected_mod_revision, why: why() })
}

/// Whether a node that has claimed some makes them no more, by how long ago it was heard (`None`: never) and what it says when it is
/// asked. A node that has just started, or woken, has heard nobody for long: that is no sign that all others are dead.
#[must_use]
pub fn is_gone(heard_age_ms: Option<u64>, answer: HolderAnswer) -> bool {
    match answer {
        HolderAnswer::Answered { .. } => false,
        HolderAnswer::Ended => true,
        HolderAnswer::NoAnswer { asked_ms } => asked_ms >= patience_ms(heard_age_ms),
    }
}

/// Whether a node that says this of itself can make all of it.
fn can_make(load: &TranscoderLoad, job: &Job) -> bool {
    job.outputs.values().all(|made| load.has(made.codec))
}

/// How long a job is left to others before this node takes it on; `None` where it cannot make it. A node that makes other mounts of
/// the same source comes first, since it has it decoded; then those that are in service, and have processor time to spare.
#[must_use]
pub fn wait(view: &ClusterView, vacancy: &Vacancy) -> Option<Duration> {
    let job = &vacancy.job;
    let can = |node: NodeId| {
        is_alive(view, node) && view.loads.get(&node).is_some_and(|heard| can_make(&heard.load.transcoder, job))
    };
    if !can(view.me) || !view.catalog.members.contains_key(&view.me) {
        return None;
    }
    let claims = || view.catalog.transcoders.iter().map(|(name, claim)| (name, claim.node));
    if claims().any(|(name, node)| node == view.me && job.outputs.contains_key(name)) {
        // Nobody else takes on what is claimed by a node that lives.
        return Some(Duration::ZERO);
    }
    let is_made_of_it = |name: &MountName| {
        view.catalog.mounts.get(name).and_then(|mount| mount.transcode.as_ref()).is_some_and(|t| t.source == job.source)
    };
    let others = claims().filter(|(name, node)| !job.outputs.contains_key(*name) && is_made_of_it(name) && can(*node));
    let makers: BTreeSet<NodeId> = others.map(|(_, node)| node).collect();
    let is_new = vacancy.expected.values().any(|revision| *revision == 0);
    let gather = if is_new && !makers.is_empty() { GATHER } else { Duration::ZERO };
    if makers.contains(&view.me) {
        return Some(gather);
    }
    let seed = hash(job.source.as_str());
    let rank = |node: NodeId| {
        let out_of_service = matches!(fitness(view, node), Err(Unfit::Drained | Unfit::NotReady));
        let idle = view.loads.get(&node).map_or(0, |heard| heard.load.transcoder.idle_percent);
        (out_of_service, Reverse(idle / ALIKE_PERCENT), Reverse(mix(seed ^ mix(node))), node)
    };
    let turn = APART * turn(view, can, rank)?;
    Some(if makers.is_empty() { turn } else { gather + LEFT_TO_MAKERS + turn })
}

/// Refuses a mount that could never be heard: made of one that is not there, or of itself by way of others.
///
/// # Errors
/// What is wrong, and what would be right.
pub fn check(catalog: &Catalog, name: &MountName, mount: &Mount) -> Result<(), String> {
    let mut made = mount.transcode.clone();
    for _ in 0..CHAIN_MAX {
        let Some(Transcode { source, .. }) = made else { return Ok(()) };
        if source == *name {
            return Err(format!("{name} would be made of itself; give --source another mount"));
        }
        let Some(source_mount) = catalog.mounts.get(&source) else {
            return Err(format!("there is no mount {source} to make {name} of; create it first"));
        };
        if source_mount.relay.as_ref().is_some_and(|relay| relay.on_demand) {
            return Err(format!(
                "{source} is fetched only while somebody listens: what is made of it could not be heard"
            ));
        }
        let falls_back = |fallback: &Fallback| matches!(fallback, Fallback::Mount(other) if other == name);
        if source_mount.fallback.iter().any(falls_back) {
            return Err(format!("{name} is a fallback of {source}: it would hear itself"));
        }
        made = source_mount.transcode.clone();
    }
    Err(format!(
        "{name} would be made of another over more than {CHAIN_MAX} others; take the first of them as its source"
    ))
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Codec, Transcoding};

    use super::*;
    use crate::example::{Example, name};

    fn made_of(source: &str, codec: Codec) -> Transcode {
        Transcode::new(name(source), codec)
    }

    /// Three nodes with liquidsoap, `/live` on air, and two mounts made of it.
    fn example() -> Example {
        let mut it = Example::nodes(3);
        it.on_air("/live", 1, 7, 10, &[1]);
        for path in ["/a", "/b"] {
            it.mount(path).transcode = Some(made_of("/live", Codec::Mp3));
        }
        for node in 1..=3 {
            let load = &mut it.load(node).transcoder;
            (load.codecs, load.idle_percent) = ([Codec::Mp3.name().to_owned()].into(), 90);
        }
        it
    }

    fn vacant(it: &Example, gone: NodeId) -> Vec<Vacancy> {
        vacancies(&it.view, |_, holder| holder.is_none_or(|node| node == gone), |_| false)
    }

    fn waits(it: &Example, gone: NodeId) -> Vec<Option<u64>> {
        let vacancy = vacant(it, gone).remove(0);
        let wait = |me| Some(wait(&ClusterView { me, ..it.view() }, &vacancy)?.as_millis().try_into().unwrap());
        (1..=3).map(wait).collect()
    }

    #[test]
    fn mounts_of_one_source_are_one_job_until_somebody_has_them() {
        let mut it = example();
        it.mount("/silent");
        it.mount("/c").transcode = Some(made_of("/silent", Codec::Mp3));
        let found = vacant(&it, 9);
        assert_eq!(found.len(), 1, "nobody sends /silent");
        let claim = it.view.catalog.origins.remove(&name("/live")).unwrap();
        assert_eq!(vacant(&it, 9).len(), 1, "it was on air a moment ago");
        it.view.catalog.origins.insert(name("/live"), claim);
        assert_eq!((found[0].job.source.as_str(), found[0].expected.len()), ("/live", 2));
        it.view.catalog.transcoders.insert(name("/a"), Transcoding { node: 2, revision: 50 });
        let left = |gone| vacant(&it, gone).remove(0).expected;
        assert_eq!(left(9), [(name("/b"), 0)].into());
        assert_eq!(left(2), [(name("/a"), 50), (name("/b"), 0)].into(), "its node is dead");
    }

    #[test]
    fn isolated_mount_gets_a_job_of_its_own() {
        let mut it = example();
        it.mount("/c").transcode = Some(made_of("/live", Codec::Mp3));
        let found = vacancies(&it.view, |_, _| true, |mount| *mount == name("/b"));
        let jobs: Vec<Vec<_>> = found.iter().map(|it| it.job.outputs.keys().map(MountName::as_str).collect()).collect();
        assert_eq!(jobs, [vec!["/a", "/c"], vec!["/b"]]);
    }

    #[test]
    fn each_node_that_can_has_a_turn_of_its_own_and_who_has_time_the_first() {
        let mut it = example();
        let mut all = waits(&it, 9);
        all.sort_unstable();
        assert_eq!(all, [Some(0), Some(300), Some(600)]);
        for node in 1..=3 {
            it.load(node).transcoder.idle_percent = if node == 3 { 80 } else { 10 };
        }
        assert_eq!(waits(&it, 9)[2], Some(0));
        it.load(3).transcoder.codecs.clear();
        assert_eq!(waits(&it, 9)[2], None);
        it.heard(1).age_ms = 60_000;
        assert_eq!(waits(&it, 9), [None, Some(0), None]);
    }

    #[test]
    fn who_makes_others_of_the_source_comes_first_and_gathers_what_is_new() {
        let mut it = example();
        it.view.catalog.transcoders.insert(name("/a"), Transcoding { node: 2, revision: 50 });
        let found = waits(&it, 9);
        assert_eq!(found[1], Some(1_500));
        assert!(found[0].min(found[2]) >= Some(4_500), "{found:?}");
        // What a dead node made is not waited for.
        it.view.catalog.transcoders.insert(name("/b"), Transcoding { node: 3, revision: 60 });
        it.heard(3).age_ms = 60_000;
        assert_eq!(waits(&it, 3)[1..], [Some(0), None]);
        // Its own, from before a restart.
        assert_eq!(waits(&it, 2)[1], Some(0));
    }

    #[test]
    fn a_transcoder_takes_its_mount_from_the_one_before_by_its_lease() {
        let mut it = example();
        it.on_air("/a", 2, 17, 5, &[2]);
        let claim = it.view.catalog.origins[&name("/a")].clone();
        let transcoder = |node| Origin { node, priority: TRANSCODER_PRIORITY, ..Origin::clone(&claim.origin) };
        let of_transcoder = Claim { origin: transcoder(2).into(), ..claim.clone() };
        let over = |it: &Example, present: &Claim, newcomer: &Origin| {
            by_lease(&it.view.catalog, &name("/a"), present, newcomer).is_some()
        };
        assert!(!over(&it, &of_transcoder, &transcoder(3)), "it has no lease");
        it.view.catalog.transcoders.insert(name("/a"), Transcoding { node: 3, revision: 50 });
        assert!(over(&it, &of_transcoder, &transcoder(3)));
        assert!(!over(&it, &of_transcoder, &transcoder(1)) && !over(&it, &claim, &transcoder(3)));
    }

    /// A node that came back took the mounts of all others, since it had not heard them yet.
    #[test]
    fn who_is_not_heard_is_asked_before_it_is_taken_for_dead() {
        let answered = HolderAnswer::Answered { has_source: false, source_idle_ms: 0, epoch: 0 };
        let silent = |asked_ms| HolderAnswer::NoAnswer { asked_ms };
        for (age, answer, gone) in [
            (None, answered, false),
            (Some(60_000), answered, false),
            (Some(100), HolderAnswer::Ended, true),
            (None, silent(500), false),
            (None, silent(1_000), true),
            (Some(2_000), silent(1_000), false),
            (Some(3_000), silent(1_700), true),
        ] {
            assert_eq!(is_gone(age, answer), gone, "{age:?} {answer:?}");
        }
    }

    #[test]
    fn nothing_is_made_of_itself() {
        let mut it = example();
        let check = |it: &Example, path: &str, source: &str| {
            let mount = Mount { transcode: Some(made_of(source, Codec::Mp3)), ..Mount::default() };
            check(&it.view.catalog, &name(path), &mount)
        };
        assert_eq!((check(&it, "/new", "/live"), check(&it, "/new", "/a")), (Ok(()), Ok(())));
        assert!(check(&it, "/live", "/a").unwrap_err().contains("of itself"));
        assert!(check(&it, "/new", "/gone").unwrap_err().contains("create it first"));
        (0..10)
            .for_each(|n| it.mount(&format!("/m{n}")).transcode = Some(made_of(&format!("/m{}", n + 1), Codec::Mp3)));
        assert!(check(&it, "/new", "/m0").is_err());
    }
}
