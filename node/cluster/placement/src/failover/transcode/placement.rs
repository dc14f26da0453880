//! Finds the transcoding mounts that no node produces, and decides which node takes them.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use autoradio_machine::{Catalog, Claim, Fallback, Mount, MountName, NodeId, Origin, OriginKind, Revision, Transcode};
use autoradio_text::{InvalidValue, invalid};

use super::TranscoderLoad;
use crate::{
    ClusterView,
    deadline::{RESPONSE_TIME, millis},
    failover::{
        takeover::{Decision, HolderResponse, response_timeout_ms, take_over},
        task_assignment::turn,
    },
    nodes::eligibility::{IneligibleReason, alive_report, eligibility, has_fresh_report},
    seeded_hash::{hash, mix},
};

/// The maximum number of outputs of one liquidsoap process. The outputs must fit in one script and one store
/// transaction.
const OUTPUTS_MAX: usize = 16;
/// Idle CPU is compared in steps of this size, so that mounts are spread over nodes with similar load.
const IDLE_STEP_PERCENT: u8 = 20;
/// Mounts that are created within this time share one process, because a running process cannot add outputs.
const BATCH_WINDOW: Duration = Duration::from_millis(1_500);
/// A node that already transcodes a source may take another job for that source this much earlier than other nodes may.
const HEAD_START: Duration = Duration::from_secs(3);
/// The maximum length of a chain of mounts that are transcoded from each other.
const CHAIN_MAX: usize = 8;

/// The work of one process: it decodes one source, and encodes several mounts from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    /// The input mount.
    pub source: MountName,
    /// The output mounts and their settings.
    pub outputs: BTreeMap<MountName, Transcode>,
}

/// A group of transcoded mounts that share a source and that no node is producing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vacancy {
    /// The job that would produce the mounts.
    pub job: Job,
    /// For each mount, the revision of its current lease (stored or provisional), or 0 if it has no lease.
    pub expected: BTreeMap<MountName, Revision>,
}

/// The transcoded mounts that no node is working on, grouped by source.
///
/// A source is included only if it is on air or was on air a moment ago. Recent sources count because an encoder that
/// lost its node reconnects within seconds, and should find its transcoder ready.
///
/// `is_vacant` is called with a mount and the holder of its lease. A mount for which `is_isolated` returns true gets
/// its own job.
#[must_use]
pub fn vacancies(
    view: &ClusterView,
    is_vacant: impl Fn(&MountName, Option<NodeId>) -> bool,
    is_isolated: impl Fn(&MountName) -> bool,
) -> Vec<Vacancy> {
    let catalog = &view.catalog;
    let is_live =
        |source: &MountName| catalog.mounts.contains_key(source) && view.logs(source).any(|(_, log)| log.live);
    let mut found: BTreeMap<(&MountName, Option<&MountName>), Vacancy> = BTreeMap::new();
    for (name, mount) in catalog.mounts.iter() {
        let has_input =
            |transcode: &&Transcode| catalog.origins.contains_key(&transcode.source) || is_live(&transcode.source);
        let Some(transcode) = mount.transcode.as_ref().filter(has_input) else { continue };
        let claim = catalog.transcoders.get(name);
        // Leave unsupported codecs to other nodes, so that they do not keep this node from producing the rest.
        let is_mine = claim.is_some_and(|claim| claim.node == view.me);
        if !is_mine && !view.loads.get(&view.me).is_some_and(|report| report.load.transcoder.has(transcode.codec)) {
            continue;
        }
        if !is_vacant(name, claim.map(|claim| claim.node)) {
            continue;
        }
        let none = || Vacancy {
            job: Job { source: transcode.source.clone(), outputs: BTreeMap::new() },
            expected: BTreeMap::new(),
        };
        let vacancy = found.entry((&transcode.source, is_isolated(name).then_some(name))).or_insert_with(none);
        if vacancy.expected.len() < OUTPUTS_MAX {
            vacancy.job.outputs.insert(name.clone(), transcode.clone());
            vacancy.expected.insert(name.clone(), claim.map_or(0, |claim| claim.revision));
        }
    }
    found.into_values().collect()
}

/// Decides a takeover between two transcoders. The node that has the lease wins without querying the previous holder.
#[must_use]
pub fn by_lease(catalog: &Catalog, mount: &MountName, present: &Claim, newcomer: &Origin) -> Option<Decision> {
    let are_both = [present.origin.kind(), newcomer.kind()] == [OriginKind::Transcoder; 2];
    let has_lease = catalog.transcoders.get(mount).is_some_and(|claim| claim.node == newcomer.node);
    take_over(present, "another node has the transcoding lease".into())
        .filter(|_| are_both && has_lease && present.origin.node != newcomer.node)
}

/// Whether the node that holds a lease is dead. The decision uses the age of the node's last report (`None` if it has
/// never reported) and its response to a query. A missing report alone proves nothing, because a node that has just
/// started or resumed has no recent reports from any peer.
///
/// If the node's mounts `lack_audio`, one unanswered query is enough, because their listeners cannot wait longer. A node
/// that was only slow loses nothing by that: the next transcoder continues its audio.
#[must_use]
pub fn is_gone(report_age_ms: Option<u64>, answer: HolderResponse, lack_audio: bool) -> bool {
    let timeout_ms = if lack_audio { millis(RESPONSE_TIME) } else { response_timeout_ms(report_age_ms) };
    match answer {
        HolderResponse::Responded { .. } => false,
        HolderResponse::Exited => true,
        HolderResponse::NoResponse { waited_ms } => waited_ms >= timeout_ms,
    }
}

/// Whether a node with this report can encode every output of the job.
fn can_encode(load: &TranscoderLoad, job: &Job) -> bool {
    job.outputs.values().all(|transcode| load.has(transcode.codec))
}

/// How long this node waits before it claims a transcoding job; `None` if it cannot run the job. A node that already
/// transcodes the same source has the shortest wait, because it already decodes that audio. Nodes that are in service
/// come next: first those with liquidsoap, so that mounts keep their program, and then those with idle CPU.
#[must_use]
pub fn claim_delay(view: &ClusterView, vacancy: &Vacancy) -> Option<Duration> {
    let job = &vacancy.job;
    // A node whose report is late may be the dead one, so it gets no turn.
    let is_capable = |node| {
        (node == view.me || has_fresh_report(view, node))
            && alive_report(view, node).is_some_and(|report| can_encode(&report.load.transcoder, job))
    };
    if !is_capable(view.me) || !view.catalog.members.contains_key(&view.me) {
        return None;
    }
    let claims = || view.catalog.transcoders.iter().map(|(name, claim)| (name, claim.node));
    if claims().any(|(name, node)| node == view.me && job.outputs.contains_key(name)) {
        // No other node takes a mount whose lease holder is alive.
        return Some(Duration::ZERO);
    }
    let has_same_source = |name: &MountName| {
        view.catalog.mounts.get(name).and_then(|mount| mount.transcode.as_ref()).is_some_and(|t| t.source == job.source)
    };
    let others =
        claims().filter(|(name, node)| !job.outputs.contains_key(*name) && has_same_source(name) && is_capable(*node));
    let transcoding_nodes: BTreeSet<NodeId> = others.map(|(_, node)| node).collect();
    let is_new = vacancy.expected.values().any(|revision| *revision == 0);
    let batch_window = if is_new && !transcoding_nodes.is_empty() { BATCH_WINDOW } else { Duration::ZERO };
    if transcoding_nodes.contains(&view.me) {
        return Some(batch_window);
    }
    let seed = hash(job.source.as_str());
    let rank = |node: NodeId| {
        let out_of_service =
            matches!(eligibility(view, node), Err(IneligibleReason::Drained | IneligibleReason::NotReady));
        let load = view.loads.get(&node).map(|report| &report.load.transcoder);
        let (uses_ffmpeg, idle) = load.map_or((false, 0), |load| (load.uses_ffmpeg, load.idle_percent));
        (out_of_service, uses_ffmpeg, Reverse(idle / IDLE_STEP_PERCENT), Reverse(mix(seed ^ mix(node))), node)
    };
    // Each node gives the one before it time to take the leases, so that only one node claims a job.
    let turn = RESPONSE_TIME * turn(view, is_capable, rank)?;
    Some(if transcoding_nodes.is_empty() { turn } else { batch_window + HEAD_START + turn })
}

/// Validates a transcoding mount: its source must exist, and the chain of sources must not lead back to the mount.
pub fn check(catalog: &Catalog, name: &MountName, mount: &Mount) -> Result<(), InvalidValue> {
    let mut transcode = mount.transcode.clone();
    for _ in 0..CHAIN_MAX {
        let Some(Transcode { source, .. }) = transcode else { return Ok(()) };
        if source == *name {
            return Err(invalid!("{name} would be transcoded from itself; choose another mount as its source"));
        }
        let Some(source_mount) = catalog.mounts.get(&source) else {
            return Err(invalid!("there is no mount {source} to transcode {name} from; create it first"));
        };
        if source_mount.relay.as_ref().is_some_and(|relay| relay.on_demand) {
            return Err(invalid!(
                "{source} is an on-demand relay, which cannot be transcoded: it runs only while it has listeners"
            ));
        }
        let falls_back = |fallback: &Fallback| matches!(fallback, Fallback::Mount(other) if other == name);
        if source_mount.fallback.iter().any(falls_back) {
            return Err(invalid!("{name} is a fallback of {source}, so it would transcode its own output"));
        }
        transcode = source_mount.transcode.clone();
    }
    Err(invalid!(
        "{name} would be transcoded through more than {CHAIN_MAX} other mounts; use the first mount of the chain as its source"
    ))
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Codec, TRANSCODER_PRIORITY, Transcoding};

    use super::*;
    use crate::example::{Example, name};

    fn transcoded_from(source: &str, codec: Codec) -> Transcode {
        Transcode::new(name(source), codec)
    }

    /// Three nodes with liquidsoap, `/live` on air, and two mounts that are transcoded from it.
    fn example() -> Example {
        let mut it = Example::nodes(3);
        it.on_air("/live", 1, 7, 10, &[1]);
        for path in ["/a", "/b"] {
            it.mount(path).transcode = Some(transcoded_from("/live", Codec::Mp3));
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
        let claim_delay =
            |me| Some(claim_delay(&ClusterView { me, ..it.view() }, &vacancy)?.as_millis().try_into().unwrap());
        (1..=3).map(claim_delay).collect()
    }

    #[test]
    fn node_with_ffmpeg_stands_in_for_those_with_liquidsoap() {
        let mut it = example();
        it.load(1).transcoder.uses_ffmpeg = true;
        it.load(2).transcoder.uses_ffmpeg = true;
        it.load(2).transcoder.idle_percent = 50;
        it.load(3).transcoder.idle_percent = 10;
        assert_eq!(waits(&it, 0), [Some(300), Some(600), Some(0)]);
    }

    #[test]
    fn unleased_mounts_of_one_source_form_one_job() {
        let mut it = example();
        it.mount("/silent");
        it.mount("/c").transcode = Some(transcoded_from("/silent", Codec::Mp3));
        let found = vacant(&it, 9);
        assert_eq!(found.len(), 1, "/silent has no source");
        let claim = it.view.catalog.origins.remove(&name("/live")).unwrap();
        assert_eq!(vacant(&it, 9).len(), 1, "/live was on air a moment ago");
        it.view.catalog.origins.insert(name("/live"), claim);
        assert_eq!((found[0].job.source.as_str(), found[0].expected.len()), ("/live", 2));
        it.view.catalog.transcoders.insert(name("/a"), Transcoding { node: 2, revision: 50 });
        let left = |gone| vacant(&it, gone).remove(0).expected;
        assert_eq!(left(9), [(name("/b"), 0)].into());
        assert_eq!(left(2), [(name("/a"), 50), (name("/b"), 0)].into(), "the lease holder is dead");
    }

    #[test]
    fn isolated_mount_gets_a_job_of_its_own() {
        let mut it = example();
        it.mount("/c").transcode = Some(transcoded_from("/live", Codec::Mp3));
        let found = vacancies(&it.view, |_, _| true, |mount| *mount == name("/b"));
        let jobs: Vec<Vec<_>> = found.iter().map(|it| it.job.outputs.keys().map(MountName::as_str).collect()).collect();
        assert_eq!(jobs, [vec!["/a", "/c"], vec!["/b"]]);
    }

    #[test]
    fn capable_nodes_take_turns_and_the_idlest_goes_first() {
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
        it.report(1).age_ms = 60_000;
        assert_eq!(waits(&it, 9), [None, Some(0), None]);
    }

    #[test]
    fn node_with_the_same_source_goes_first_and_batches_new_mounts() {
        let mut it = example();
        it.view.catalog.transcoders.insert(name("/a"), Transcoding { node: 2, revision: 50 });
        let found = waits(&it, 9);
        assert_eq!(found[1], Some(1_500));
        assert!(found[0].min(found[2]) >= Some(4_500), "{found:?}");
        // The mounts of a dead node are taken over without delay.
        it.view.catalog.transcoders.insert(name("/b"), Transcoding { node: 3, revision: 60 });
        it.report(3).age_ms = 60_000;
        assert_eq!(waits(&it, 3)[1..], [Some(0), None]);
        // A node also takes back its own mounts without delay after a restart.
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
        assert!(!over(&it, &of_transcoder, &transcoder(3)), "node 3 has no lease");
        it.view.catalog.transcoders.insert(name("/a"), Transcoding { node: 3, revision: 50 });
        assert!(over(&it, &of_transcoder, &transcoder(3)));
        assert!(!over(&it, &of_transcoder, &transcoder(1)) && !over(&it, &claim, &transcoder(3)));
    }

    /// Regression test: a restarted node took the mounts of all other nodes, because it had not received their reports
    /// yet.
    #[test]
    fn node_without_reports_is_queried_before_it_counts_as_dead() {
        let answered = HolderResponse::Responded { has_source: false, source_idle_ms: 0, epoch: 0, priority: None };
        let no_response = |asked_ms| HolderResponse::NoResponse { waited_ms: asked_ms };
        for (age, answer, gone) in [
            (None, answered, false),
            (Some(60_000), answered, false),
            (Some(100), HolderResponse::Exited, true),
            (None, no_response(500), false),
            (None, no_response(1_000), true),
            (Some(2_000), no_response(1_000), false),
            (Some(3_000), no_response(1_700), true),
        ] {
            assert_eq!(is_gone(age, answer, false), gone, "{age:?} {answer:?}");
        }
        let is_gone_without_audio = |answer| is_gone(Some(1_500), answer, true);
        assert_eq!([answered, no_response(100), no_response(300)].map(is_gone_without_audio), [false, false, true]);
    }

    #[test]
    fn transcoding_cycles_are_rejected() {
        let mut it = example();
        let check = |it: &Example, path: &str, source: &str| {
            let mount = Mount { transcode: Some(transcoded_from(source, Codec::Mp3)), ..Mount::default() };
            check(&it.view.catalog, &name(path), &mount)
        };
        assert_eq!((check(&it, "/new", "/live"), check(&it, "/new", "/a")), (Ok(()), Ok(())));
        assert!(check(&it, "/live", "/a").unwrap_err().to_string().contains("from itself"));
        assert!(check(&it, "/new", "/gone").unwrap_err().to_string().contains("create it first"));
        (0..10).for_each(|n| {
            it.mount(&format!("/m{n}")).transcode = Some(transcoded_from(&format!("/m{}", n + 1), Codec::Mp3))
        });
        assert!(check(&it, "/new", "/m0").is_err());
    }
}
