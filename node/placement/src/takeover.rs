//! Whether a new source may take a mount that another claim holds.

use std::time::Duration;

use autoradio_machine::{
    Claim, FALLBACK_PRIORITY, MountName, NodeId, Origin, RELAY_PRIORITY, Revision, TRANSCODER_PRIORITY,
};

use crate::{ClusterView, fallback::is_heard, fitness::is_alive, link};

/// A holder that says nothing for so long is overtaken: a hiccup of a machine must not cost a living source its mount.
pub const HOLDER_SILENT_MS: u64 = 3_000;
/// One that was not heard for [`HOLDER_SILENT_MS`] before it was asked is given so long: it may be the asking node that slept.
pub const ASKED_MIN_MS: u64 = 1_000;
/// A source that sent nothing for so long has stalled: encoders send several times a second.
pub const SOURCE_STALLED_MS: u64 = 3_000;
/// The same when listeners' buffers are running out.
pub const URGENT_IDLE_MS: u64 = 1_000;
/// How long a holder is asked then: one request and its timeout.
const URGENT_ASK_MS: u64 = 450;
/// Lossless silence takes no room, and fills an Ogg page in 27 s.
const LOSSLESS_STALLED_MS: u64 = 30_000;

/// Its value is the name of the node whose turn it is to restart.
pub const RESTART_KEY: &[u8] = b"autoradio/jobs/restart";

/// Whether a claim stands against a newcomer of no higher priority while its node restarts: an encoder is carried over to the next
/// process. Who may be that encoder, and a fallback, do not wait for a process that may never come.
#[must_use]
pub fn outlives_restart(holder: &Origin, newcomer: &Origin) -> bool {
    let is_encoder = ![FALLBACK_PRIORITY, RELAY_PRIORITY, TRANSCODER_PRIORITY].contains(&holder.priority);
    is_encoder && !newcomer.is_fallback() && !may_be_back(holder, newcomer)
}

/// What the holder said when it was asked about the mount.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HolderAnswer {
    /// It answered. For a claim of this node itself: what this node knows.
    Answered {
        /// Whether a source is connected there. A holder says so from the moment it proposes the claim.
        has_source: bool,
        /// How long ago the source last sent something, in milliseconds.
        source_idle_ms: u64,
        /// The epoch it holds.
        epoch: u64,
    },
    /// It did not answer in time, or could not be reached.
    NoAnswer {
        /// For how long it has been asked, in milliseconds.
        asked_ms: u64,
    },
    /// Its machine says that nobody listens there any more: the node has ended.
    Ended,
}

impl HolderAnswer {
    /// The same without the time that the network may take for a request, to be compared with the limits of a LAN.
    #[must_use]
    pub fn net_of(self, round_trip: Duration) -> Self {
        let Self::NoAnswer { asked_ms } = self else { return self };
        Self::NoAnswer { asked_ms: asked_ms.saturating_sub(link::timeout_ms(0, round_trip, link::REQUEST_ROUND_TRIPS)) }
    }
}

/// Whether a newcomer may be the source that holds the mount, back after its line broke: its own dead connection is in its way
/// then, which nobody has said goodbye on. Encoders take "in use" as final, so that it waits for what comes of that.
#[must_use]
pub fn may_be_back(holder: &Origin, newcomer: &Origin) -> bool {
    (&holder.dj, &holder.source, &holder.user_agent) == (&newcomer.dj, &newcomer.source, &newcomer.user_agent)
}

/// Whether a newcomer surely is the source that holds the mount: both number their frames, under one name.
#[must_use]
pub fn is_same_sender(holder: &Origin, newcomer: &Origin) -> bool {
    holder.dj == newcomer.dj && holder.sender.zip(newcomer.sender).is_some_and(|(one, other)| one.id == other.id)
}

/// Whether it is that, by a later connection: it has left the other, and nobody needs to be asked.
#[must_use]
pub fn has_moved(holder: &Origin, newcomer: &Origin) -> bool {
    is_same_sender(holder, newcomer) && holder.sender.map(|it| it.turn) < newcomer.sender.map(|it| it.turn)
}

/// What becomes of a sender that holds the mount by another connection. One that it gave up may be carried out late, and must not
/// take the mount from its next.
#[must_use]
pub fn by_turn(present: &Claim, newcomer: &Origin) -> Option<Decision> {
    if has_moved(newcomer, &present.origin) {
        return Some(Decision::Busy);
    }
    let expected_mod_revision = Revision::try_from(present.epoch).ok()?;
    let why = || "its sender goes on here".to_owned();
    has_moved(&present.origin, newcomer).then(|| Decision::TakeOver { expected_mod_revision, why: why() })
}

/// How long a source of this codec has to send nothing before a newcomer gets its mount, in milliseconds.
#[must_use]
pub fn stalled_ms(codec: &str, may_be_back: bool) -> u64 {
    if codec.contains("flac") && !may_be_back { LOSSLESS_STALLED_MS } else { SOURCE_STALLED_MS }
}

/// For how long a node has to leave questions without an answer until it is taken for dead, by how long ago its last report came
/// (`None`: never).
pub(crate) fn patience_ms(heard_age_ms: Option<u64>) -> u64 {
    if heard_age_ms.is_none_or(|age| age >= HOLDER_SILENT_MS) { ASKED_MIN_MS } else { HOLDER_SILENT_MS }
}

/// Whether the source that holds the mount sent nothing since a newcomer came, so many milliseconds ago.
#[must_use]
pub fn is_mute(answer: HolderAnswer, came_ms: u64) -> bool {
    matches!(answer, HolderAnswer::Answered { has_source: true, source_idle_ms, .. } if source_idle_ms >= came_ms)
}

/// Whether a newcomer of a higher priority takes the mount over from who holds it.
#[must_use]
pub fn by_priority(present: &Claim, newcomer: &Origin) -> Option<Decision> {
    let expected_mod_revision = Revision::try_from(present.epoch).ok()?;
    let why = || match present.origin.is_fallback() || present.origin.is_relay() {
        true => "a source has come".to_owned(),
        false => format!("a source of priority {} gives way to one of {}", present.origin.priority, newcomer.priority),
    };
    (newcomer.priority > present.origin.priority).then(|| Decision::TakeOver { expected_mod_revision, why: why() })
}

/// Whether only the link to a claim's holder is broken: it has been unreachable for longer than reports lag, and other nodes still
/// receive its frames.
#[must_use]
pub fn is_only_link_broken(view: &ClusterView, mount: &MountName, claim: &Claim) -> bool {
    let is_long_gone =
        view.loads.get(&claim.origin.node).is_none_or(|heard| !heard.is_within(2 * HOLDER_SILENT_MS, view.me));
    is_long_gone && is_heard(view, mount, claim.epoch)
}

/// Whether a source that gave way to another may have the mount back.
#[must_use]
pub fn may_return(view: &ClusterView, mount: &MountName, claim: Option<&Claim>, source: &Origin) -> bool {
    claim.is_none_or(|claim| {
        let present = &claim.origin;
        // Who asked for the place did not take it: the claim is still this source's own.
        let is_own = (present.node, &present.source, &present.dj) == (source.node, &source.source, &source.dj);
        present.priority < source.priority
            || is_own
            || !(is_alive(view, present.node) || is_heard(view, mount, claim.epoch))
    })
}

/// What to do with the new source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Nobody holds the mount: claim it where there is no key.
    Free,
    /// Claim it over the old claim, if that is still at this revision.
    TakeOver {
        /// The mod revision that the claim's key must have.
        expected_mod_revision: Revision,
        /// Why, for the log.
        why: String,
    },
    /// A source is sending: 403.
    Busy,
    /// The holder is to be asked again: it may only be slow.
    AskAgain,
}

/// Decides. A relay's node is left alone while it lives: it sees to another connection itself. One that says nothing is given less
/// time than an encoder's, since whoever takes its place goes on where it ended. `heard_age_ms` is how long ago the holder's last
/// report came; `None`: never.
#[must_use]
pub fn decide(claim: Option<&Claim>, me: NodeId, heard_age_ms: Option<u64>, answer: HolderAnswer) -> Decision {
    let Some(claim) = claim else { return Decision::Free };
    // An epoch beyond what etcd's revisions can be cannot be compared with: leave such a claim alone.
    let Ok(expected_mod_revision) = Revision::try_from(claim.epoch) else { return Decision::Busy };
    let holder = if claim.origin.node == me { "this node".to_owned() } else { format!("node {:x}", claim.origin.node) };
    let why = match answer {
        HolderAnswer::Answered { .. } if claim.origin.is_relay() && claim.origin.node != me => return Decision::Busy,
        HolderAnswer::Answered { has_source: true, source_idle_ms, epoch } => {
            if source_idle_ms < SOURCE_STALLED_MS {
                return Decision::Busy;
            }
            format!("the source at {holder} (epoch {epoch}) sent nothing for {source_idle_ms} ms")
        }
        HolderAnswer::Answered { has_source: false, .. } => format!("{holder} has no source any more"),
        HolderAnswer::Ended => format!("{holder} has ended"),
        HolderAnswer::NoAnswer { asked_ms } => {
            if asked_ms < if claim.origin.is_relay() { ASKED_MIN_MS } else { patience_ms(heard_age_ms) } {
                return Decision::AskAgain;
            }
            format!("{holder} did not answer for {asked_ms} ms")
        }
    };
    Decision::TakeOver { expected_mod_revision, why }
}

/// The takeover by a fallback or a waiting source when listeners' buffers are running out. It waits less than [`decide`]: a holder
/// that was only slow keeps its connection, and returns by its priority.
#[must_use]
pub fn by_urgency(present: &Claim, newcomer: &Origin, answer: HolderAnswer) -> Option<Decision> {
    let why = match answer {
        HolderAnswer::NoAnswer { asked_ms } if asked_ms >= URGENT_ASK_MS => {
            format!("its node did not answer for {asked_ms} ms")
        }
        // The holder's own node starts the fallback for a stalled source.
        HolderAnswer::Answered { has_source: true, source_idle_ms, .. }
            if source_idle_ms >= URGENT_IDLE_MS && !newcomer.is_fallback() =>
        {
            format!("its source sent nothing for {source_idle_ms} ms")
        }
        _ => return None,
    };
    Some(Decision::TakeOver { expected_mod_revision: Revision::try_from(present.epoch).ok()?, why })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::{Example, name};

    /// A DJ whose line broke for a second was locked out by his own dead connection.
    /// A standby encoder that tried again and again got the mount of a dj whose node was upgraded.
    #[test]
    fn only_an_encoders_claim_outlives_a_restart_and_only_against_others() {
        let of = |source: &str, priority| Origin {
            source: source.into(),
            user_agent: "butt".into(),
            priority,
            ..Origin::default()
        };
        let newcomers = [of("b", 0), of("a", 0), of("b", FALLBACK_PRIORITY)];
        assert_eq!(newcomers.map(|newcomer| outlives_restart(&of("a", 0), &newcomer)), [true, false, false]);
        assert!(!outlives_restart(&of("a", RELAY_PRIORITY), &of("b", RELAY_PRIORITY)));
    }

    #[test]
    fn who_is_back_waits_for_his_own_dead_connection() {
        let origin = |source: &str, user_agent: &str| Origin {
            node: 2,
            content_type: "audio/mpeg".into(),
            source: source.into(),
            user_agent: user_agent.into(),
            ice: [].into(),
            ..Origin::default()
        };
        let holder = origin("192.0.2.7", "butt 1.47");
        assert!(may_be_back(&holder, &holder));
        assert!(!may_be_back(&holder, &origin("192.0.2.8", "butt 1.47")));
        assert!(!may_be_back(&holder, &origin("192.0.2.7", "Mixxx")));
        assert!(may_be_back(&origin("192.0.2.7", ""), &origin("192.0.2.7", "")));
        assert!(!may_be_back(&holder, &Origin { dj: "anna".into(), ..holder.clone() }));
        let answered = |source_idle_ms| HolderAnswer::Answered { has_source: true, source_idle_ms, epoch: 17 };
        assert!(is_mute(answered(900), 0) && is_mute(answered(1_400), 500));
        assert!(!is_mute(answered(20), 100), "it lives, and is another");
        assert!(!is_mute(HolderAnswer::Ended, 0));
    }

    #[test]
    fn a_relay_is_taken_over_when_its_node_is_dead_and_at_once() {
        let mut it = Example::nodes(3);
        it.on_air("/a", 2, 17, 5, &[2]);
        let claim = it.view.catalog.origins[&name("/a")].clone();
        let origin = Origin { priority: RELAY_PRIORITY, ..Origin::clone(&claim.origin) };
        let claim = Claim { origin: origin.into(), ..claim };
        let decide = |me, answer| decide(Some(&claim), me, Some(100), answer);
        let answered = |has_source| HolderAnswer::Answered { has_source, source_idle_ms: 9_000, epoch: 17 };
        assert_eq!((decide(1, answered(true)), decide(1, answered(false))), (Decision::Busy, Decision::Busy));
        assert_eq!(decide(1, HolderAnswer::NoAnswer { asked_ms: 500 }), Decision::AskAgain);
        for (me, answer) in
            [(1, HolderAnswer::NoAnswer { asked_ms: 1_000 }), (1, HolderAnswer::Ended), (2, answered(false))]
        {
            assert!(matches!(decide(me, answer), Decision::TakeOver { .. }), "{answer:?}");
        }
        assert!(
            by_priority(&claim, &Origin { priority: -100, ..Origin::default() }).is_some(),
            "every encoder is heard first"
        );
    }

    #[test]
    fn table() {
        let mut it = Example::nodes(3);
        it.on_air("/a", 2, 17, 5, &[2]);
        let claim = it.view.catalog.origins[&name("/a")].clone();
        let answered = |has_source, source_idle_ms| HolderAnswer::Answered { has_source, source_idle_ms, epoch: 17 };
        let silent = |asked_ms| HolderAnswer::NoAnswer { asked_ms };
        let (busy, again, over) = ("busy", "again", "over");
        for (age, answer, wanted) in [
            (Some(100), answered(true, 0), busy),
            (Some(100), answered(true, 2_999), busy),
            (Some(100), answered(true, 3_000), over),
            (Some(100), answered(false, 0), over),
            (Some(9_000), answered(true, 0), busy),
            (Some(100), HolderAnswer::Ended, over),
            // Half a second's hiccup cost a living source its mount.
            (Some(100), silent(500), again),
            (Some(100), silent(2_999), again),
            (Some(100), silent(3_000), over),
            // The one that asks has just woken, or started.
            (Some(9_000), silent(500), again),
            (None, silent(500), again),
            (Some(9_000), silent(1_000), over),
            (None, silent(1_000), over),
        ] {
            let found = match decide(Some(&claim), 1, age, answer) {
                Decision::Busy => busy,
                Decision::AskAgain => again,
                Decision::TakeOver { expected_mod_revision, why } => {
                    assert_eq!(expected_mod_revision, 17);
                    assert!(why.contains("node 2"), "{why}");
                    over
                }
                Decision::Free => panic!("{age:?} {answer:?}"),
            };
            assert_eq!(found, wanted, "{age:?} {answer:?}");
        }
        assert_eq!(decide(None, 1, None, HolderAnswer::Ended), Decision::Free);
        let endless = Claim { epoch: u64::MAX, ..claim };
        assert_eq!(decide(Some(&endless), 1, None, HolderAnswer::Ended), Decision::Busy);
    }

    #[test]
    fn urgent_takeover_needs_an_unreachable_node_or_an_idle_source() {
        let (present, waiting) = (Claim { epoch: 7, origin: Origin::default().into() }, Origin::default());
        let fallback = Origin { priority: FALLBACK_PRIORITY, ..Origin::default() };
        let idle = |source_idle_ms| HolderAnswer::Answered { has_source: true, source_idle_ms, epoch: 7 };
        let answers =
            [idle(50), idle(1_000), HolderAnswer::NoAnswer { asked_ms: 20 }, HolderAnswer::NoAnswer { asked_ms: 500 }];
        let takes_over = |newcomer| answers.map(|answer| by_urgency(&present, newcomer, answer).is_some());
        assert_eq!(takes_over(&waiting), [false, true, false, true]);
        assert_eq!(takes_over(&fallback), [false, false, false, true]);
    }

    #[test]
    fn a_senders_latest_connection_has_the_mount_at_once() {
        let of = |id, turn| Origin { sender: Some(autoradio_machine::SenderTurn { id, turn }), ..Origin::default() };
        let present = Claim { epoch: 7, origin: of(1, 5).into() };
        assert!(matches!(by_turn(&present, &of(1, 6)), Some(Decision::TakeOver { expected_mod_revision: 7, .. })));
        assert_eq!(by_turn(&present, &of(1, 4)), Some(Decision::Busy));
        for other in [of(1, 5), of(2, 6), Origin { dj: "anna".into(), ..of(1, 6) }, Origin::default()] {
            assert_eq!(by_turn(&present, &other), None, "{other:?}");
        }
    }
}
