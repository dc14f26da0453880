//! Builds the playlists with which listeners go back in time (`--rewind`), and limits each client's share of the work.

use std::{collections::BTreeMap, net::IpAddr};

use autoradio_media::{
    FLICKS_PER_S,
    hls::{SEGMENT_S, SegmentLength, playlist::Entry},
};
use autoradio_runtime::connection_limits::NetworkPrefix;

const FLICKS_PER_MS: u64 = FLICKS_PER_S / 1_000;
const SEGMENT_MS: u64 = SEGMENT_S * 1_000;
/// A segment leaves the playlist this long before it expires, so that a player at the very start can still fetch it.
const EXPIRY_MARGIN_MS: u64 = 2 * SEGMENT_MS;
/// The maximum number of entries in a playlist. A day has 43,200 short segments, and more only if formats change.
const ENTRIES_MAX: usize = 50_000;
/// The number of entries in a delayed playlist, as in the live playlist.
const DELAYED_ENTRIES: usize = 6;
/// Players start this many segments before the end of a playlist.
const START_FROM_END: usize = 3;
/// A delayed playlist may start this long before the recording. The oldest segment within the rewind time can be one
/// segment late, and a player's buffer covers another.
const LATE_START_MS_MAX: u64 = 2 * SEGMENT_MS;
/// Every tenth entry has a date, which halves the size of the playlist.
const DATED_EVERY: u64 = 10;
/// An entry also has a date if it starts this much earlier or later than the entry before it ends.
const DATE_JUMP_MS_MIN: u64 = 100;

/// The recorded segments of a mount that listeners may fetch, with consecutive numbers. Missing segments are gaps.
#[derive(Debug, Default)]
pub struct Timeline {
    /// Each entry with its start as Unix time.
    entries: Vec<(u64, Entry)>,
}

impl Timeline {
    /// Builds the timeline from recorded segments and their start times. Numbers must increase.
    #[must_use]
    pub fn new(recorded: impl IntoIterator<Item = (u64, Entry)>) -> Self {
        // Walk backwards, so that the newest entries are kept when the limit is reached.
        let mut recorded: Vec<_> = recorded.into_iter().collect();
        let mut entries: Vec<(u64, Entry)> = recorded.pop().into_iter().collect();
        while let Some(((start_ms, entry), &(next_ms, next))) = recorded.pop().zip(entries.last()) {
            let Some(step) = next.number.checked_sub(entry.number).filter(|step| *step > 0) else { break };
            if step > (ENTRIES_MAX - entries.len()) as u64 {
                break;
            }
            // Video segment numbers can lag behind the clock, and catch up after a pause. The gaps then share the pause.
            let pause_ms = next_ms.saturating_sub(start_ms + entry.duration_flicks / FLICKS_PER_MS);
            let usual_ms = entry.length.seconds() * 1_000;
            let gap_ms = if entry.is_video { (pause_ms / (step - 1).max(1)).clamp(1, usual_ms) } else { usual_ms };
            let gap = |n: u64| {
                let (number, duration_flicks) = (entry.number + n, gap_ms * FLICKS_PER_MS);
                let gap = Entry { number, duration_flicks, wall_clock_ms: None, checksum: None, ..entry };
                (start_ms + next_ms.saturating_sub(start_ms) * n / step, gap)
            };
            entries.extend((1..step).rev().map(gap).chain([(start_ms, entry)]));
        }
        entries.reverse();
        Self { entries }
    }

    /// The newest segment that `is_wanted` accepts, unless it started before `oldest_ms`.
    #[must_use]
    pub fn find(&self, oldest_ms: u64, is_wanted: impl Fn(&Entry) -> bool) -> Option<Entry> {
        let public = self.entries.iter().filter(|(start_ms, entry)| *start_ms >= oldest_ms && entry.checksum.is_some());
        public.map(|(_, entry)| *entry).rfind(is_wanted)
    }

    /// The entries of the playlist that reaches from `oldest_ms` to the present.
    #[must_use]
    pub fn whole(&self, oldest_ms: u64) -> Vec<Entry> {
        let listed = self.since(oldest_ms);
        let first = listed.iter().position(|(_, entry)| entry.checksum.is_some()).unwrap_or(listed.len());
        // With a short target duration, players would reload this large playlist three times as often.
        as_playlist(&listed[first..]).into_iter().map(|it| Entry { length: SegmentLength::Standard, ..it }).collect()
    }

    /// The entries of a short playlist in which a player starts at about `start_ms`.
    #[must_use]
    pub fn delayed(&self, oldest_ms: u64, start_ms: u64) -> Vec<Entry> {
        let listed = self.since(oldest_ms);
        let segment_ms = listed.last().map_or(SEGMENT_MS, |(_, entry)| entry.length.seconds() * 1_000);
        // Keep enough distance from the expiring segments for a full playlist.
        let last_ms = (start_ms + (START_FROM_END as u64 - 1) * segment_ms)
            .max(oldest_ms + EXPIRY_MARGIN_MS + DELAYED_ENTRIES as u64 * segment_ms);
        let end = listed.iter().position(|(at_ms, _)| *at_ms > last_ms).unwrap_or(listed.len());
        let end = end.max(START_FROM_END).min(listed.len());
        as_playlist(&listed[end.saturating_sub(DELAYED_ENTRIES)..end])
    }

    /// If the recording starts after `start_ms`, returns its start. A [delayed](Self::delayed) playlist would stand
    /// still until `start_ms` has caught up.
    #[must_use]
    pub fn later_start_ms(&self, start_ms: u64) -> Option<u64> {
        self.entries.first().map(|(first_ms, _)| *first_ms).filter(|first_ms| *first_ms > start_ms + LATE_START_MS_MAX)
    }

    /// Whether the recording lacks this segment, although it has earlier and later ones.
    #[must_use]
    pub fn is_gap(&self, number: u64) -> bool {
        let at = self.entries.binary_search_by_key(&number, |(_, entry)| entry.number);
        at.is_ok_and(|at| self.entries[at].1.checksum.is_none())
    }

    fn since(&self, oldest_ms: u64) -> &[(u64, Entry)] {
        let expiring = self.entries.iter().rposition(|(start_ms, _)| *start_ms < oldest_ms + EXPIRY_MARGIN_MS);
        &self.entries[expiring.map_or(0, |last| last + 1)..]
    }
}

/// Makes consecutive entries valid as one playlist, and drops the dates that a player can compute.
fn as_playlist(entries: &[(u64, Entry)]) -> Vec<Entry> {
    // No tag ends the effect of `EXT-X-MAP`, so packed audio cannot follow MP4.
    let last_mp4 = entries.windows(2).rposition(|two| two[0].1.init.is_some() && two[1].1.init.is_none());
    let entries = &entries[last_mp4.map_or(0, |last| last + 1)..];
    let mut playlist: Vec<Entry> = entries.first().map(|(_, entry)| *entry).into_iter().collect();
    let mut discontinuity = playlist.first().map_or(0, |first| first.discontinuity);
    for (&(before_ms, before), &(start_ms, entry)) in entries.iter().zip(entries.iter().skip(1)) {
        // The recorded discontinuity numbers start again after a mount was off air, so count the changes instead.
        let decoder = |it: Entry| (it.discontinuity, it.codec, it.init);
        let is_discontinuous = decoder(before) != decoder(entry);
        discontinuity += u64::from(is_discontinuous);
        let end_ms = before_ms + before.duration_flicks / FLICKS_PER_MS;
        let is_dated = is_discontinuous
            || before.checksum.is_none()
            || entry.number.is_multiple_of(DATED_EVERY)
            || start_ms.abs_diff(end_ms) >= DATE_JUMP_MS_MIN;
        playlist.push(Entry { discontinuity, wall_clock_ms: entry.wall_clock_ms.filter(|_| is_dated), ..entry });
    }
    playlist
}

/// The time in which a client earns one unit of work: a segment read, or 100 kB of playlist.
const UNIT_MS: u64 = 50;
/// The units that a client may use at once. After a seek, a player may fill a buffer of ten minutes.
const BURST_UNITS: u64 = 200;
/// The maximum number of client addresses that have a budget.
const CLIENTS_MAX: usize = 100_000;

/// A token bucket for each client address. An IPv6 /64 counts as one address.
#[derive(Debug, Default)]
pub struct Budgets {
    /// When each bucket will be full again.
    full_at_ms: BTreeMap<NetworkPrefix, u64>,
}

impl Budgets {
    /// Takes `units` from a client's budget. Returns false if the budget is used up.
    pub fn spend(&mut self, client: IpAddr, units: u64, now_ms: u64) -> bool {
        let network = NetworkPrefix::home(client);
        let known_ms = self.full_at_ms.get(&network).copied();
        let full_at_ms = known_ms.unwrap_or(0).max(now_ms) + units * UNIT_MS;
        let has_room = known_ms.is_some() || self.full_at_ms.len() < CLIENTS_MAX;
        let is_allowed = has_room && full_at_ms <= now_ms + BURST_UNITS * UNIT_MS;
        if is_allowed {
            self.full_at_ms.insert(network, full_at_ms);
        }
        is_allowed
    }

    /// Forgets the clients whose budget is full.
    pub fn sweep(&mut self, now_ms: u64) {
        self.full_at_ms.retain(|_, full_at_ms| *full_at_ms > now_ms);
    }
}

#[cfg(test)]
mod tests {
    use autoradio_media::{AudioCodec, hls::playlist::render};

    use super::*;

    /// An AAC segment that starts at six times its number, in seconds.
    fn recorded(number: u64) -> (u64, Entry) {
        let entry = Entry {
            number,
            discontinuity: 4,
            duration_flicks: SEGMENT_S * FLICKS_PER_S,
            wall_clock_ms: Some(number * SEGMENT_MS),
            codec: AudioCodec::Aac,
            checksum: Some(7),
            init: None,
            is_video: false,
            length: SegmentLength::Standard,
        };
        (number * SEGMENT_MS, entry)
    }

    fn numbers(entries: &[Entry]) -> Vec<u64> {
        entries.iter().map(|entry| entry.number).collect()
    }

    #[test]
    fn missing_segments_are_gaps_and_a_restart_is_a_discontinuity() {
        let restarted = |(start_ms, entry)| (start_ms, Entry { discontinuity: 0, ..entry });
        let timeline = Timeline::new([recorded(3), recorded(4), restarted(recorded(6))]);
        insta::assert_snapshot!(render(".", &timeline.whole(0)), @r"
        #EXTM3U
        #EXT-X-VERSION:3
        #EXT-X-TARGETDURATION:6
        #EXT-X-MEDIA-SEQUENCE:3
        #EXT-X-DISCONTINUITY-SEQUENCE:4
        #EXT-X-PROGRAM-DATE-TIME:1970-01-01T00:00:18.000Z
        #EXTINF:6.000000,
        ./3.aac?v=7
        #EXTINF:6.000000,
        ./4.aac?v=7
        #EXT-X-GAP
        #EXTINF:6.000000,
        ./5.aac
        #EXT-X-DISCONTINUITY
        #EXT-X-PROGRAM-DATE-TIME:1970-01-01T00:00:36.000Z
        #EXTINF:6.000000,
        ./6.aac?v=7
        ");
        assert_eq!(timeline.find(0, |entry| entry.number == 5), None);
        assert_eq!([2, 4, 5, 7].map(|number| timeline.is_gap(number)), [false, false, true, false]);
    }

    #[test]
    fn short_segments_have_short_gaps_and_only_the_delayed_playlist_reloads_faster() {
        let length = SegmentLength::Short;
        let short = |number| (number * 2_000, Entry { length, duration_flicks: length.flicks(), ..recorded(number).1 });
        let timeline = Timeline::new((10..100).filter(|number| *number != 50).map(short));
        assert!(timeline.whole(0).iter().all(|entry| entry.duration_flicks == length.flicks()));
        assert!(render(".", &timeline.whole(0)).contains("TARGETDURATION:6\n"));
        assert!(render(".", &timeline.delayed(0, 140_000)).contains("TARGETDURATION:2\n"));
        assert_eq!(numbers(&timeline.delayed(0, 140_000)), Vec::from_iter(67..73));
    }

    #[test]
    fn gaps_in_video_last_as_long_as_the_pause() {
        let video = |number, start_ms| (start_ms, Entry { is_video: true, ..recorded(number).1 });
        let entries = Timeline::new([video(3, 60_000), video(104, 76_000)]).whole(0);
        assert_eq!(entries.iter().map(|entry| entry.duration_flicks).sum::<u64>(), 22 * FLICKS_PER_S);
    }

    #[test]
    fn delay_longer_than_the_recording_is_detected() {
        let timeline = Timeline::new((50..100).map(recorded));
        let later_start_ms = [10, 49, 70].map(|number| timeline.later_start_ms(number * SEGMENT_MS));
        assert_eq!(later_start_ms, [Some(50 * SEGMENT_MS), None, None]);
        assert_eq!(numbers(&timeline.delayed(0, 50 * SEGMENT_MS)), [50, 51, 52]);
    }

    #[test]
    fn nothing_older_than_the_rewind_time_is_listed_or_found() {
        let (timeline, oldest_ms) = (Timeline::new((0..100).map(recorded)), 50 * SEGMENT_MS);
        assert_eq!(numbers(&timeline.whole(oldest_ms)), Vec::from_iter(52..100));
        assert_eq!([49, 50].map(|n| timeline.find(oldest_ms, |it| it.number == n).is_some()), [false, true]);
        assert_eq!(numbers(&timeline.delayed(oldest_ms, 0)), Vec::from_iter(53..59));
        assert_eq!(numbers(&timeline.delayed(oldest_ms, 70 * SEGMENT_MS)), Vec::from_iter(67..73));
        assert!(timeline.delayed(200 * SEGMENT_MS, 0).is_empty());
    }

    #[test]
    fn playlist_starts_after_a_huge_gap_and_after_mp4() {
        assert_eq!(numbers(&Timeline::new([3, 90_000, 90_001].map(recorded)).whole(0)), [90_000, 90_001]);
        let (start_ms, entry) = recorded(3);
        let opus = (start_ms, Entry { codec: AudioCodec::Opus, init: Some(1), ..entry });
        assert_eq!(numbers(&Timeline::new([opus, recorded(4)]).whole(0)), [4]);
    }

    #[test]
    fn budget_allows_a_burst_and_then_a_steady_rate_per_address() {
        let (mut budgets, [one, other]) = (Budgets::default(), [[192, 0, 2, 1], [192, 0, 2, 2]].map(IpAddr::from));
        let mut allowed = |client, now_ms| (0..1_000).filter(|_| budgets.spend(client, 1, now_ms)).count();
        assert_eq!([allowed(one, 0), allowed(one, 1_000), allowed(other, 1_000)], [200, 20, 200]);
        budgets.sweep(11_000);
        assert!(budgets.full_at_ms.is_empty());
    }
}
