//! Checks what each side of a network partition plays (invariant 5), and what audio the listeners receive (invariant
//! 13).

use super::{
    BURST, Check,
    encoder::{Encoder, Link},
    ledger::Audio,
    node::{Env, Node},
    origin::Programme,
    plan::{EncoderKind, Fault, Plan},
    player::Player,
};

/// The time that the cluster is given to recover after a fault begins or ends.
pub(super) const RECOVERY_MS: u64 = 8_000;
/// The time that a newly connected source is given to go on air or to become a waiting source.
const ADMITTED_MS: u64 = 5_000;
/// A node counts as having audio if it has received a frame within this time.
const FRESH_MS: u64 = 1_000;
/// The largest allowed difference between a player's buffered audio and the burst length.
const BUFFER_ERROR_MS: u64 = 1_500;
/// The longest source stall after which no frame may be missing. The value is below the stall limit, at which the
/// fallback starts. One reason is that a log that is slightly behind real time is never corrected. The other is that a
/// waiting source takes over before the stall limit.
const COVERED_STALL_MS: u64 = 2_200;
/// How long frames of the main source (the studio) may be skipped after a fallback or another source has replaced it.
/// The regulator may need two of its drift measurement windows to drop the studio's backlog.
const DROP_COVERED_MS: u64 = 25_000;
/// A player disconnects once its buffer has been empty for this long in total.
const RELEASE_MS: u64 = 1_000;

#[derive(Default)]
pub(super) struct Checker {
    players: Vec<Option<Player>>,
    /// When the last fault of any kind began or ended.
    changed_ms: u64,
    /// When the last node fault or network fault began or ended.
    cluster_changed_ms: u64,
    /// The time of the last fault, and whether it affected the cluster rather than a source.
    last_fault: Option<(u64, bool)>,
    /// Until this time a player's buffer may run empty, because two faults have overlapped.
    overlap_until_ms: u64,
    /// From this time on, the node that the studio (the main source) is connected to must play every frame of the
    /// studio.
    studio_works_ms: u64,
    /// When the studio's last short stall ended. A short stall is one that the players' buffers can bridge.
    covered_stall_ms: Option<u64>,
    has_forked: bool,
    /// Whether the mount has a fallback, or a waiting source that no fault has touched.
    has_cover: bool,
    /// For each node without a majority: the store's revision when the node lost the majority.
    frozen: Vec<Option<i64>>,
}

impl Checker {
    pub(super) fn new(plan: &Plan) -> Self {
        let nodes = plan.ids.len();
        let has_cover = plan.has_fallback || plan.encoders.iter().any(|encoder| encoder.priority < 0);
        let (players, frozen) = ((0..nodes).map(|_| None).collect(), vec![None; nodes]);
        Self { players, frozen, has_cover, studio_works_ms: RECOVERY_MS, ..Self::default() }
    }

    pub(super) fn buffers_ms(&self) -> Vec<Option<u64>> {
        self.players.iter().map(|player| player.as_ref().map(|player| player.buffer_ms)).collect()
    }

    /// Records a fault before it takes effect.
    pub(super) fn record(&mut self, fault: &Fault, studio: &Encoder, env: &mut Env) {
        let (now, is_quiet) = (env.now, env.now >= self.changed_ms + RECOVERY_MS);
        let (end_ms, is_cluster) = match *fault {
            Fault::Stall { ms, .. } | Fault::Disconnect { ms, .. } => (now + ms, false),
            _ => (now, true),
        };
        if !matches!(fault, Fault::Heal | Fault::Boot(_)) {
            let before = self.last_fault.replace((end_ms, is_cluster));
            let follows_cluster_fault = !is_cluster && now < self.cluster_changed_ms + RECOVERY_MS;
            if follows_cluster_fault || (is_cluster && before.is_some_and(|(ms, _)| now < ms + RECOVERY_MS)) {
                self.overlap_until_ms = now + RECOVERY_MS;
            }
        }
        let has_rival = env.plan.encoders.iter().skip(1).any(|other| other.priority == studio.plan.priority);
        let affects_studio = match *fault {
            Fault::Stall { encoder: 0, ms }
                if ms <= COVERED_STALL_MS && is_quiet && studio.plan.kind != EncoderKind::Dropping =>
            {
                env.ledger.count("covered stalls");
                self.covered_stall_ms = Some(end_ms);
                false
            }
            Fault::Stall { encoder, .. } | Fault::Disconnect { encoder, .. } => encoder == 0 || has_rival,
            Fault::PowerOff(node) if studio.link.is_none_or(|link| link.node == node) => true,
            _ => {
                has_rival
                    || now < self.studio_works_ms
                    || self.covered_stall_ms.is_some_and(|end| now < end + RECOVERY_MS)
            }
        };
        if affects_studio {
            self.studio_works_ms = self.studio_works_ms.max(end_ms + RECOVERY_MS);
        }
        self.changed_ms = self.changed_ms.max(end_ms);
        if is_cluster {
            self.cluster_changed_ms = now;
        }
        self.has_cover &= env.plan.has_fallback
            || matches!(fault, Fault::Stall { encoder: 0, .. } | Fault::Disconnect { encoder: 0, .. });
        self.has_forked |= matches!(fault, Fault::Partition(_));
        if let Fault::PowerOff(node) = fault {
            self.players[*node] = None;
        }
    }

    pub(super) fn tick(&mut self, nodes: &mut [Node], encoders: &[Encoder], env: &mut Env) {
        let is_quiet = env.now >= self.changed_ms + RECOVERY_MS;
        for node in nodes.iter_mut() {
            self.check_store(node, env);
            if env.net.is_up[node.index] {
                self.listen(node, &encoders[0], env);
            }
            node.output.clear();
        }
        if is_quiet && env.now.is_multiple_of(500) {
            for first in
                (0..nodes.len()).filter(|node| env.net.side_of(*node).next() == Some(*node)).collect::<Vec<_>>()
            {
                self.check_side(first, nodes, encoders, env);
            }
        }
    }

    fn check_store(&mut self, node: &Node, env: &mut Env) {
        let (index, revision) = (node.index, node.disk.stored.catalog.revision);
        if env.net.has_majority(index) {
            self.frozen[index] = None;
        } else if revision > *self.frozen[index].get_or_insert(env.store.committed.catalog.revision) {
            env.ledger.fail(Check::MinorityCommitsNothing, format_args!("node {index} reached revision {revision}"));
        }
    }

    fn listen(&mut self, node: &Node, studio: &Encoder, env: &mut Env) {
        let index = node.index;
        let Some(mut player) = self.players[index].take() else {
            self.players[index] = Player::join(node, env.now);
            return;
        };
        for audio in &node.output {
            self.check_sequence(index, &player, *audio, studio, env);
            player.last = Some(*audio);
            if !matches!(audio, Audio::Source { encoder: 0, .. }) {
                player.covered_ms = Some(env.now);
            }
        }
        if !player.tick(node.output.len()) && self.has_cover && env.now >= self.overlap_until_ms {
            env.ledger.fail(Check::NoDropout, format_args!("the player at node {index} ran dry"));
        }
        if player.dry_ms < RELEASE_MS {
            self.players[index] = Some(player);
        } else {
            env.ledger.note(
                if env.plan.has_fallback { "players lost despite a fallback" } else { "players lost" },
                format_args!("node {index}"),
            );
        }
    }

    fn check_sequence(&self, node: usize, player: &Player, audio: Audio, studio: &Encoder, env: &mut Env) {
        let Some(last @ Audio::Source { encoder: 0, number: previous }) = player.last else { return };
        let may_skip = player.covered_ms.is_some_and(|covered_ms| env.now < covered_ms + DROP_COVERED_MS);
        if matches!(audio, Audio::Source { encoder: 0, number } if number == previous + 1 || (may_skip && number > previous))
        {
            return;
        }
        let is_studio = matches!(audio, Audio::Source { encoder: 0, .. });
        let check = if env.now >= self.studio_works_ms && studio.link.is_some_and(|link| link.node == node) {
            match self.covered_stall_ms.is_some_and(|end| env.now < end + RECOVERY_MS) {
                true => Check::CoveredStallLosesNothing,
                false => Check::WorkingSourceIsHeard,
            }
        } else if is_studio
            && studio.plan.kind == EncoderKind::Sender
            && !self.has_forked
            && env.now >= self.overlap_until_ms
        {
            Check::SenderIsLossless
        } else {
            return;
        };
        env.ledger.fail(check, format_args!("node {node} played {audio:?} after {last:?}"));
    }

    /// Checks the side of a partition whose lowest-numbered node is `first`. Call this once the cluster has had time to
    /// recover.
    fn check_side(&self, first: usize, nodes: &[Node], encoders: &[Encoder], env: &mut Env) {
        let side: Vec<_> = env.net.side_of(first).map(|index| &nodes[index]).collect();
        let best_after = |connected_ms: u64| {
            let is_here = |link: Link| env.net.connects(first, link.node) && env.now >= link.since_ms + connected_ms;
            encoders.iter().filter(|it| it.link.is_some_and(is_here)).map(|it| it.plan.priority).max()
        };
        // Skip the check if a source of a higher priority has just connected, because that source may still be taking
        // over.
        let best = best_after(ADMITTED_MS);
        if (best.is_none() && !env.plan.has_fallback) || best_after(0) > best {
            return;
        }
        env.ledger.count(if env.net.has_majority(first) { "checks of a majority" } else { "checks of a minority" });
        let writers: Vec<_> = side.iter().filter_map(|node| node.writer.as_ref()).collect();
        let [writer] = writers[..] else {
            let count = writers.len();
            return env.ledger.fail(Check::SideHasAudio, format_args!("the side of node {first} has {count} origins"));
        };
        if best.is_some_and(|best| writer.programme == Programme::Fallback || writer.origin.priority < best) {
            env.ledger
                .fail(Check::BestProgramme, format_args!("the side of node {first} plays {}", writer.origin.source));
        }
        for node in side {
            let (index, epoch) = (node.index, writer.next.epoch);
            let has_audio = node.accepted.is_some_and(|(last, ms)| last.epoch == epoch && env.now < ms + FRESH_MS);
            if !has_audio || node.claim.as_ref().map(|claim| claim.epoch) != Some(epoch) {
                env.ledger.fail(Check::SideHasAudio, format_args!("node {index} does not follow epoch {epoch:x}"));
            }
            let Some(Player { buffer_ms, .. }) = self.players[index] else { continue };
            let burst_ms = BURST.as_millis() as u64;
            if buffer_ms > burst_ms + BUFFER_ERROR_MS || (self.has_cover && buffer_ms + BUFFER_ERROR_MS < burst_ms) {
                env.ledger.fail(Check::NoLastingDelay, format_args!("the player at node {index} has {buffer_ms} ms"));
            }
        }
    }
}
