//! Decides when this node stops copying video from one peer, so that its audio can catch up.
//!
//! Video has its own connections, but TCP shares a full link equally between connections. That is too little for a
//! connection with many audio mounts.

use std::collections::BTreeMap;

use autoradio_machine::NodeId;
use autoradio_placement::deadline::{REVIEW_INTERVAL, millis};

/// Video pauses when audio lags this much and the lag is growing. Players have buffered about five times as much.
const LAG_MS_MAX: u32 = 1_000;
/// The lower limit that applies while video lags by [`LAG_MS_MAX`], which shows that the link is full.
const FULL_LINK_LAG_MS_MAX: u32 = 400;
/// Below this lag, a copy has caught up.
const CAUGHT_UP_MS: u32 = 250;
/// The first and the longest pause. Viewers' buffers outlast the first one. Each further pause is twice as long,
/// until video has run for as long as the longest pause.
const PAUSE_MS: (u64, u64) = (3_500, 56_000);
/// If the audio's lag has not fallen for this long during a pause, video is not the cause.
const TRIAL_MS: u64 = 7_500;

/// The replication lag of one mount.
#[derive(Clone, Copy, Debug)]
pub(super) struct CopyLag {
    pub(super) upstream: Option<NodeId>,
    pub(super) is_video: bool,
    /// `None` between two subscriptions.
    pub(super) lag_ms: Option<u32>,
    /// Whether frames still arrive. It is checked only for a copy that lags.
    pub(super) is_arriving: bool,
}

/// The largest replication lags among this node's mounts.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lags {
    /// Of the audio from the peer that sends the video.
    audio_ms: u32,
    /// Of the audio from any peer. It counts only if the video lags too, which shows that this node's own link is full.
    any_audio_ms: u32,
    /// `None` between two subscriptions.
    video_ms: Option<u32>,
    /// Whether all lagging audio has stopped arriving. That shows an outage, because a full link still carries some.
    is_audio_stalled: bool,
}

impl Lags {
    /// The lags that concern each peer from which this node copies video.
    pub(super) fn by_video_upstream(copies: &[CopyLag]) -> BTreeMap<NodeId, Self> {
        let late_audio = || copies.iter().filter(|copy| !copy.is_video && copy.lag_ms > Some(0));
        let any_audio_ms = late_audio().filter_map(|copy| copy.lag_ms).max().unwrap_or(0);
        let is_audio_stalled = any_audio_ms > 0 && !late_audio().any(|copy| copy.is_arriving);
        let peers = copies.iter().filter(|copy| copy.is_video).filter_map(|copy| copy.upstream);
        let mut lags: BTreeMap<_, _> =
            peers.map(|peer| (peer, Self { any_audio_ms, is_audio_stalled, ..Self::default() })).collect();
        for copy in copies {
            let of_peer = copy.upstream.and_then(|peer| lags.get_mut(&peer));
            let Some((lags, lag_ms)) = of_peer.zip(copy.lag_ms) else { continue };
            let worst_ms = if copy.is_video { lags.video_ms.get_or_insert(0) } else { &mut lags.audio_ms };
            *worst_ms = lag_ms.max(*worst_ms);
        }
        lags
    }
}

/// Whether video is paused, and for how long.
#[derive(Debug, Default)]
pub(super) struct VideoPause {
    state: State,
    peak: Lags,
    next_review_ms: Option<u64>,
    /// The audio's lag at the last review. `None` at first and after a suspension, when a backlog would look like growth.
    lag_ms: Option<u32>,
    pause_ms: u64,
    resumed_ms: u64,
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    #[default]
    Running,
    Paused {
        until_ms: u64,
        /// When the pause began, or the audio's lag fell to `least_ms`.
        helped_ms: u64,
        least_ms: u32,
    },
    /// The last pause did not help. Video runs, and does not pause again before the audio has caught up.
    NotTheCause,
}

impl VideoPause {
    pub(super) fn is_paused(&self) -> bool {
        matches!(self.state, State::Paused { .. })
    }

    /// Takes the current lags. Call it several times a second. Lag is exact only when a load report has just arrived, so
    /// each decision uses the largest lag in the interval of the reports.
    pub(super) fn record(&mut self, now_ms: u64, lags: Lags) {
        let audio_ms =
            if self.is_paused() || lags.video_ms >= Some(LAG_MS_MAX) { lags.any_audio_ms } else { lags.audio_ms };
        self.peak.audio_ms = self.peak.audio_ms.max(audio_ms);
        // Video that has caught up had enough bandwidth, so its earlier lag does not show a full link.
        if let Some(lag_ms) = lags.video_ms {
            self.peak.video_ms = self.peak.video_ms.max(lags.video_ms).filter(|_| lag_ms >= CAUGHT_UP_MS);
        }
        // Audio that has made up this much within one interval was stalled. On a full link, it is slower than real time.
        let has_recovered = lags.any_audio_ms == 0 && self.peak.audio_ms >= LAG_MS_MAX;
        self.peak.is_audio_stalled |= lags.is_audio_stalled || has_recovered;
        let Some(overdue_ms) = now_ms.checked_sub(self.next_review_ms.unwrap_or(now_ms)) else { return };
        self.next_review_ms = Some(now_ms + millis(REVIEW_INTERVAL));
        if overdue_ms > millis(REVIEW_INTERVAL) {
            self.lag_ms = None;
        } else {
            self.review(now_ms);
        }
    }

    fn review(&mut self, now_ms: u64) {
        let Lags { audio_ms: lag_ms, video_ms, is_audio_stalled, .. } = std::mem::take(&mut self.peak);
        let (before_ms, has_caught_up) = (self.lag_ms.replace(lag_ms).unwrap_or(lag_ms), lag_ms < CAUGHT_UP_MS);
        if self.is_paused() {
            self.resumed_ms = now_ms;
        }
        // A single sample may be a retransmission or a new copy. Soon after a pause, it is most likely the video again.
        let is_relapse = self.pause_ms > 0 && now_ms < self.resumed_ms + PAUSE_MS.1;
        let is_late = match video_ms {
            Some(LAG_MS_MAX..) => lag_ms >= FULL_LINK_LAG_MS_MAX,
            _ => lag_ms >= LAG_MS_MAX && (is_relapse || before_ms >= CAUGHT_UP_MS),
        };
        // On a full link, the lag grows more slowly than time passes. A jump is the backlog of an outage.
        let is_growing = !is_audio_stalled && (1..=LAG_MS_MAX).contains(&lag_ms.saturating_sub(before_ms));
        self.state = match self.state {
            State::Running if is_late && is_growing => {
                self.pause_ms = if is_relapse { (self.pause_ms * 2).min(PAUSE_MS.1) } else { PAUSE_MS.0 };
                State::Paused { until_ms: now_ms + self.pause_ms, helped_ms: now_ms, least_ms: lag_ms }
            }
            State::Paused { until_ms, .. } if has_caught_up && now_ms >= until_ms => State::Running,
            State::Paused { until_ms, least_ms, .. } if has_caught_up || lag_ms < least_ms => {
                State::Paused { until_ms, helped_ms: now_ms, least_ms: lag_ms }
            }
            State::Paused { helped_ms, .. } if now_ms >= helped_ms + TRIAL_MS => State::NotTheCause,
            State::NotTheCause if has_caught_up => State::Running,
            unchanged => unchanged,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lags(audio_ms: u32, video_ms: u32) -> Lags {
        Lags { audio_ms, any_audio_ms: audio_ms, video_ms: Some(video_ms), is_audio_stalled: false }
    }

    #[test]
    fn late_audio_from_another_peer_pauses_only_video_that_lags_too() {
        let is_paused = |video_ms| {
            let mut pause = VideoPause::default();
            (0..4)
                .for_each(|step| pause.record(step * 1_000, Lags { audio_ms: 0, ..lags(step as u32 * 500, video_ms) }));
            pause.is_paused()
        };
        assert_eq!([0, 1_000].map(is_paused), [false, true]);
    }

    #[test]
    fn backlog_of_an_outage_causes_no_pause() {
        let mut pause = VideoPause::default();
        (0..).zip([0, 12_000, 0]).for_each(|(step, lag_ms)| pause.record(step * 1_000, lags(lag_ms, lag_ms)));
        assert!(!pause.is_paused());
    }

    #[test]
    fn rest_of_a_backlog_causes_no_pause_at_a_new_upstream() {
        let mut pause = VideoPause::default();
        pause.record(0, lags(800, 5_000));
        assert!(!pause.is_paused());
    }

    #[test]
    fn growing_lag_causes_no_pause_if_the_audio_catches_up_before_the_review() {
        let is_paused = |last_ms| {
            let mut pause = VideoPause::default();
            for (now_ms, lag_ms) in [(0, 700), (100, 1_600), (1_000, last_ms)] {
                pause.record(now_ms, lags(lag_ms, 0));
            }
            pause.is_paused()
        };
        assert_eq!([0, 900].map(is_paused), [false, true]);
    }

    #[test]
    fn audio_that_has_stopped_arriving_causes_no_pause() {
        let mut pause = VideoPause::default();
        for (now_ms, lag_ms) in [(0, 4_000), (900, 5_000)] {
            pause.record(now_ms, Lags { is_audio_stalled: true, ..lags(lag_ms, lag_ms) });
        }
        pause.record(1_000, Lags::default());
        assert!(!pause.is_paused());
    }

    /// One character per review: `P` while video is paused.
    fn pauses(lags_ms: &[u32]) -> String {
        let mut pause = VideoPause::default();
        let review = |(index, lag_ms): (u64, &u32)| {
            pause.record(index * 2_000, lags(*lag_ms, 0));
            if pause.is_paused() { 'P' } else { '-' }
        };
        (0..).zip(lags_ms).map(review).collect()
    }

    #[test]
    fn video_that_lags_itself_pauses_sooner_but_only_if_audio_suffers() {
        let mut pause = VideoPause::default();
        pause.record(0, lags(100, 9_000));
        pause.record(500, lags(400, 9_000));
        assert!(!pause.is_paused());
        pause.record(1_000, Lags::default());
        assert!(pause.is_paused());
    }

    #[test]
    fn video_that_has_caught_up_does_not_lower_the_limit() {
        let mut pause = VideoPause::default();
        for (now_ms, audio_ms, video_ms) in [(0, 350, 3_500), (100, 450, 3_500), (200, 550, 40), (1_000, 250, 40)] {
            pause.record(now_ms, lags(audio_ms, video_ms));
        }
        assert!(!pause.is_paused());
    }

    #[test]
    fn brief_stall_or_shrinking_backlog_causes_no_pause() {
        assert_eq!(pauses(&[0, 1_500, 0, 9_000, 5_000, 2_000, 0]), "-------");
    }

    #[test]
    fn video_waits_until_audio_has_caught_up_and_longer_after_a_relapse() {
        assert_eq!(pauses(&[500, 1_200, 900, 600, 300, 0, 1_000, 0, 0, 0, 0]), "-PPPP-PPPP-");
    }

    #[test]
    fn video_resumes_if_the_pause_does_not_help() {
        assert_eq!(pauses(&[500, 1_000, 1_500, 2_000, 2_500, 3_000, 3_500, 4_000, 0, 1_000]), "-PPPP----P");
    }

    #[test]
    fn audio_has_stalled_only_if_no_lagging_copy_arrives() {
        let copy = |peer, is_video, lag_ms, is_arriving| CopyLag {
            upstream: Some(peer),
            is_video,
            lag_ms: Some(lag_ms),
            is_arriving,
        };
        let beside = |other| {
            let lags = Lags::by_video_upstream(&[copy(1, true, 300, true), copy(1, false, 500, false), other]);
            assert_eq!((lags.len(), lags[&1].video_ms, lags[&1].audio_ms), (1, Some(300), 500));
            (lags[&1].any_audio_ms, lags[&1].is_audio_stalled)
        };
        assert_eq!(beside(copy(2, false, 0, true)), (500, true));
        assert_eq!(beside(copy(2, false, 900, false)), (900, true));
        assert_eq!(beside(copy(2, false, 900, true)), (900, false));
    }

    #[test]
    fn backlog_after_a_suspension_causes_no_pause() {
        let mut pause = VideoPause::default();
        for (now_ms, lag_ms) in [(0, 0), (18_000, 15_000), (18_200, 16_000), (19_000, 0), (20_000, 0)] {
            pause.record(now_ms, lags(lag_ms, lag_ms));
        }
        assert!(!pause.is_paused());
    }
}
