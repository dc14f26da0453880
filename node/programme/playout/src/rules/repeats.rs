//! The rules against repeating a track, an artist or an album, and the order in which they are relaxed.

use std::ops::Range;

use autoradio_machine::library::{Playlist, PlaylistName, Track, TrackId};
use serde::{Deserialize, Serialize};

use super::shuffle::{Names, Shuffle, length_ms};

/// The period of the "sound recording performance complement" (17 U.S.C. § 114(j)(13)).
const US_PERIOD_MS: u32 = 3 * 3_600_000;
/// The most tracks in that period, and the most in a row.
const US_ARTIST_MAX: (usize, usize) = (4, 3);
const US_ALBUM_MAX: (usize, usize) = (3, 2);
/// The steps in which the rules are relaxed. Each has a divisor for the distance between plays of a track, and one for
/// the fair distance between songs of an artist or an album, which `None` gives up. Rules that are relaxed together
/// leave no artist for the end of a pass.
const STEPS: [(usize, Option<usize>); 8] = [
    (1, Some(1)),
    (1, Some(2)),
    (2, Some(2)),
    (2, Some(usize::MAX)),
    (4, Some(usize::MAX)),
    (4, None),
    (16, None),
    (usize::MAX, None),
];

/// A rule of a playlist.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Rule {
    Track,
    Artist,
    Album,
    UsLimits,
}

impl Rule {
    /// Reports that an entry does not keep the rule. `playlist` is `None` for a request.
    pub(crate) fn warning(self, playlist: Option<&PlaylistName>) -> String {
        let Some(name) = playlist else {
            return "a track that was added to the queue exceeds the US limits for its artist or album".into();
        };
        let (what, more) = match self {
            Self::Track => ("a track", "tracks"),
            Self::Artist => ("an artist", "artists"),
            Self::Album => ("an album", "albums"),
            Self::UsLimits => {
                return format!(
                    "the playlist {name} exceeds the US limits; shuffle it, and add more artists and albums"
                );
            }
        };
        format!("the playlist {name} repeats {what} sooner than it should; add more {more}, or shorten that time")
    }
}

/// How long the rules of a playlist need to remember a play. Its times apply only to shuffling and to requests.
pub(super) fn memory_ms(playlist: &Playlist, has_times: bool) -> u32 {
    let longest_ms = playlist.repeat_track_ms.max(playlist.repeat_artist_ms).max(playlist.repeat_album_ms);
    (if has_times { longest_ms } else { 0 }).max(if playlist.us_limits { US_PERIOD_MS } else { 0 })
}

/// Whether a request for `track` would exceed the US limits. `others` are the recent and the waiting tracks, each with the
/// time since it began.
#[must_use]
pub fn exceeds_us_limits<'a>(track: &Track, others: impl Iterator<Item = (&'a Track, u64)>) -> bool {
    let own = Names::of(track);
    let recent: Vec<_> = others.filter(|(_, age_ms)| *age_ms < US_PERIOD_MS.into()).map(|it| Names::of(it.0)).collect();
    let count = |matches: &dyn Fn(&&Names) -> bool| recent.iter().filter(matches).count();
    own.artists.iter().any(|artist| count(&|it| it.artists.contains(artist)) >= US_ARTIST_MAX.0)
        || (own.album.is_some() && count(&|it| it.album == own.album) >= US_ALBUM_MAX.0)
}

/// The last play of a track.
pub(super) struct Play {
    pub id: TrackId,
    pub names: Names,
    /// The time since it began.
    pub age_ms: u64,
}

/// Numbers of plays, for a track, an artist and an album.
type Distances = [usize; 3];

/// Applies a playlist's rules to the earlier plays, which are ordered from the newest.
pub(super) struct Rules<'a> {
    pub playlist: &'a Playlist,
    pub plays: &'a [Play],
}

impl Rules<'_> {
    /// Returns the index of the first candidate that keeps the rules, after relaxing them as little as possible.
    /// The playlist supplies one in `stretch` of the mount's songs. A length within `awkward_ms` is the second choice.
    pub(super) fn choose(
        &self,
        candidates: &[(TrackId, &Track)],
        shuffle: &Shuffle,
        stretch: usize,
        awkward_ms: &Range<u64>,
    ) -> usize {
        let names: Vec<_> = candidates.iter().map(|(_, track)| Names::of(track)).collect();
        let mut allowed: Vec<_> = (0..names.len()).filter(|at| !self.exceeds_us_limits(&names[*at])).collect();
        if allowed.is_empty() {
            allowed.extend(0..names.len());
        }
        let (wanted, mut judged) = (self.wanted(), Vec::new());
        for at in allowed {
            let (mut strict, mut fair) = (wanted, wanted);
            for (rule, names) in [(1, &names[at].artists[..]), (2, names[at].album.as_slice())] {
                let (all, own) = shuffle.share(names);
                // Two thirds of the even distance leave room to catch up.
                fair[rule] = wanted[rule].min((2 * (all * stretch / own).saturating_sub(1)).div_ceil(3));
                // If the other songs cannot fill the time before a track repeats, waiting would only pile these up.
                let others_ms = shuffle.length_ms / all as u64 * (all.saturating_sub(own) * stretch) as u64;
                if others_ms < u64::from(self.playlist.repeat_track_ms) {
                    strict[rule] = fair[rule];
                }
            }
            let found = self.distances(candidates[at].0, &names[at]);
            let keeps = |least: Distances| found.iter().zip(least).all(|(found, least)| *found >= least);
            let relaxed = STEPS.iter().map(|(for_track, for_names)| {
                let [artist, album] = [fair[1], fair[2]].map(|fair| for_names.map_or(0, |it| fair.div_ceil(it)));
                [(wanted[0] / for_track).max(wanted[0].min(1)), artist, album]
            });
            match std::iter::once(strict).chain(relaxed).position(keeps) {
                Some(0) if !awkward_ms.contains(&length_ms(candidates[at].1)) => return at,
                step => judged.push((step.unwrap_or(usize::MAX), at)),
            }
        }
        judged.into_iter().min().map_or(0, |(_, at)| at)
    }

    /// The rules that playing a track now would not keep. The times apply only to a track that shuffling has chosen.
    pub(super) fn broken_by(&self, id: TrackId, track: &Track, is_shuffled: bool) -> Vec<Rule> {
        let names = Names::of(track);
        let distances = self.distances(id, &names).into_iter().zip(self.wanted());
        let times = [Rule::Track, Rule::Artist, Rule::Album].into_iter().zip(distances);
        let broken = times.filter(|(_, (found, wanted))| is_shuffled && found < wanted).map(|(rule, _)| rule);
        broken.chain(self.exceeds_us_limits(&names).then_some(Rule::UsLimits)).collect()
    }

    fn within(&self, time_ms: u32) -> &[Play] {
        &self.plays[..self.plays.partition_point(|play| play.age_ms < u64::from(time_ms))]
    }

    fn wanted(&self) -> Distances {
        let Playlist { repeat_track_ms, repeat_artist_ms, repeat_album_ms, .. } = *self.playlist;
        [repeat_track_ms, repeat_artist_ms, repeat_album_ms].map(|time_ms| self.within(time_ms).len())
    }

    /// The plays since the track, one of its artists, and its album last played.
    fn distances(&self, id: TrackId, names: &Names) -> Distances {
        let since = |matches: &dyn Fn(&Play) -> bool| self.plays.iter().position(matches).unwrap_or(usize::MAX);
        [
            since(&|play| play.id == id),
            since(&|play| play.names.artists.iter().any(|artist| names.artists.contains(artist))),
            since(&|play| names.album.is_some() && play.names.album == names.album),
        ]
    }

    fn exceeds_us_limits(&self, names: &Names) -> bool {
        let plays = self.within(US_PERIOD_MS);
        let is_full = |(total_max, row_max): (usize, usize), matches: &dyn Fn(&&Play) -> bool| {
            plays.iter().filter(matches).count() >= total_max || plays.iter().take_while(matches).count() >= row_max
        };
        self.playlist.us_limits
            && (names.artists.iter().any(|it| is_full(US_ARTIST_MAX, &|play| play.names.artists.contains(it)))
                || (names.album.is_some() && is_full(US_ALBUM_MAX, &|play| play.names.album == names.album)))
    }
}
