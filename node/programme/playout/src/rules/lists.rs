//! The playlists of a mount at each time: which are due, which tracks they have, and when inserts are ordered.

use std::{
    cell::{OnceCell, RefCell},
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    rc::Rc,
    sync::Arc,
};

use autoradio_machine::{
    Mount, MountName,
    library::{InsertRule, Library, ListenerRequest, Members, NamedPlaylist, Playlist, PlaylistName, Track, TrackId},
};
use autoradio_text::duration::DAY_MS;
use autoradio_timetable::{airings, day_ms, due_periods, local_time};
use jiff::tz::TimeZone;

use super::{
    Agenda, Inputs,
    repeats::memory_ms,
    shuffle::{Shuffle, length_ms},
};

/// A fetched track is expected to be renewed before any later time, unless it is stale already. Every entry is planned
/// again within this time before it plays.
const RENEWAL_MS: u64 = 15 * 60_000;

/// A track of this length is a recorded programme, unless it has an ISRC.
const PROGRAMME_MIN_MS: u64 = 10 * 60_000;

/// The time by which a plan of `now_ms` judges whether a track is stale at `time_ms`.
pub(super) fn staleness_ms(now_ms: u64, time_ms: u64) -> u64 {
    if time_ms <= now_ms + RENEWAL_MS { time_ms } else { now_ms }
}

/// Whether a playlist may play for lack of anything else. Jingles are better than silence, but spots would loop.
pub(crate) fn can_fill(playlist: &Playlist) -> bool {
    match playlist.insert {
        None => true,
        Some(InsertRule::EverySongs(_) | InsertRule::AtMinute(_)) => {
            !playlist.has_times() && !playlist.on_time && playlist.clock.is_empty()
        }
        Some(_) => false,
    }
}

fn own_playlists<'a>(library: &'a Library, name: &MountName, mount: &'a Mount) -> impl Iterator<Item = Share<'a>> {
    mount.playlist.iter().filter_map(move |it| {
        Some(Share { list: (&it.name, library.playlist_for(&it.name, name)?), weight: it.weight })
    })
}

/// The playlists of a mount and of its coming shows, and their steps.
pub(super) fn used_playlists<'a>(
    library: &'a Library,
    name: &MountName,
    mount: &'a Mount,
    agenda: &'a Agenda,
) -> BTreeMap<&'a PlaylistName, &'a Playlist> {
    let of_shows: BTreeSet<_> = agenda.parts.iter().filter_map(|part| part.playlist.as_ref()).collect();
    let of_shows = of_shows.into_iter().filter_map(|list| Some((list, library.playlist_for(list, name)?)));
    let listed = own_playlists(library, name, mount).map(|share| share.list).chain(of_shows);
    listed.flat_map(|list| library.with_steps(list)).flat_map(|step| library.with_steps(step)).collect()
}

/// Whether the mount's first song can depend on the time at which it starts.
pub(crate) fn depends_on_time(library: &Library, name: &MountName, mount: &Mount) -> bool {
    let mut used = own_playlists(library, name, mount).flat_map(|share| library.with_steps(share.list));
    used.any(|(_, it)| it.has_times() || it.restart || it.selection.depends_on_time()) || !library.downloads.is_empty()
}

/// Playout that returns at `now_ms` is prepared for what is ordered for a second within these times. A source that ends on
/// the hour is usually a little late. If it is early, a song could not make way in time: both the plan for the return
/// and the first plan on air take a few seconds to encode and to reach the playing node.
pub(super) fn times_on_return(now_ms: u64) -> Range<u64> {
    now_ms.saturating_sub(60_000)..now_ms + 15_000
}

/// The inserts' and pins' times within [`times_on_return`].
pub(crate) fn due_on_return(
    library: &Library,
    name: &MountName,
    mount: &Mount,
    zone: &TimeZone,
    now_ms: u64,
) -> Vec<u64> {
    let during = times_on_return(now_ms);
    let on_time = own_playlists(library, name, mount).map(|share| share.list.1).filter(|playlist| playlist.on_time);
    let pins = library.queues.get(name).into_iter().flat_map(|edits| &edits.pins).map(|pin| pin.time_ms);
    on_time.flat_map(|insert| airings(insert, zone, &during)).chain(pins.filter(|ms| during.contains(ms))).collect()
}

/// One of a mount's playlists.
#[derive(Clone, Copy)]
pub(super) struct Share<'a> {
    pub list: NamedPlaylist<'a>,
    pub weight: u32,
}

/// The tracks of a playlist that can play.
pub(super) struct List<'a> {
    pub playlist: &'a Playlist,
    pub members: Vec<(TrackId, &'a Track)>,
    library: &'a Library,
    shuffle: OnceCell<Arc<Shuffle>>,
    is_programme: OnceCell<bool>,
    /// Whether it lacks a track because that is stale.
    pub has_stale: bool,
    /// The times at which the same tracks are selected, and those at which the same ones are stale.
    same_ages: Range<u64>,
    same_stale: Range<u64>,
}

impl List<'_> {
    pub(super) fn shuffle(&self) -> &Shuffle {
        self.shuffle.get_or_init(|| Shuffle::shared(self.library, self.playlist.seed, &self.members))
    }

    /// Whether most of its time is that of recorded programmes or fetched files, and not that of songs.
    pub(super) fn is_programme(&self) -> bool {
        *self.is_programme.get_or_init(|| {
            let (mut programmes_ms, mut songs_ms) = (0, 0);
            for (_, track) in &self.members {
                let is_long = length_ms(track) >= PROGRAMME_MIN_MS;
                match track.tags.isrc.is_empty() && (is_long || track.expires_ms.is_some()) {
                    true => programmes_ms += length_ms(track),
                    false => songs_ms += length_ms(track),
                }
            }
            !self.playlist.is_insert() && programmes_ms > songs_ms
        })
    }
}

/// How far the playlists' times are ignored, because the mount would otherwise have no song.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Leniency {
    None,
    /// A slot on the same day is enough.
    Hours,
    Slots,
    SlotsAndDates,
}

impl Leniency {
    const ALL: [Self; 4] = [Self::None, Self::Hours, Self::Slots, Self::SlotsAndDates];
}

/// The playlists that supply the songs at some time.
pub(super) struct Music<'a> {
    pub shares: Vec<Share<'a>>,
    pub leniency: Leniency,
}

/// All playlists that a mount or its shows use. Their tracks are searched only when they are needed.
pub(super) struct Lists<'a> {
    inputs: &'a Inputs<'a>,
    now_ms: u64,
    pub members: Members<'a>,
    pub own: Vec<Share<'a>>,
    /// The mount's and the shows' playlists, and their steps.
    pub used: BTreeMap<&'a PlaylistName, &'a Playlist>,
    /// How long the repeat rules of any of them need to remember a play.
    pub memory_ms: u32,
    periods: BTreeMap<&'a PlaylistName, Vec<Range<u64>>>,
    /// The mount's timed inserts, with the times for which they are ordered.
    pub airings: Vec<(NamedPlaylist<'a>, Vec<u64>)>,
    tracks: RefCell<BTreeMap<&'a PlaylistName, Rc<List<'a>>>>,
}

impl<'a> Lists<'a> {
    /// The times are known only within `during`.
    pub(super) fn new(inputs: &'a Inputs<'a>, now_ms: u64, during: &Range<u64>) -> Self {
        let Inputs { library, name, mount, agenda, zone, .. } = *inputs;
        let own: Vec<_> = own_playlists(library, name, mount).collect();
        let used = used_playlists(library, name, mount, agenda);
        let requestable = library.request_playlists(name, mount);
        let for_requests = requestable.iter().map(|(_, playlist)| memory_ms(playlist, true));
        let memory_ms = used.values().map(|it| memory_ms(it, it.shuffle)).chain(for_requests).max().unwrap_or(0);
        let with_periods = used.iter().filter(|(_, playlist)| playlist.has_times() || playlist.restart);
        let periods = with_periods.map(|(name, playlist)| (*name, due_periods(playlist, zone, during))).collect();
        let timed = own.iter().filter(|share| share.list.1.insert.as_ref().is_some_and(InsertRule::is_timed));
        let airings = timed.map(|share| (share.list, airings(share.list.1, zone, during))).collect();
        let members = Members::new(library, Some(name), now_ms);
        let lists =
            Self { inputs, now_ms, members, own, used, memory_ms, periods, airings, tracks: RefCell::default() };
        let mut of_songs = lists.own.iter().filter(|share| !share.list.1.is_insert()).peekable();
        if of_songs.peek().is_none() || of_songs.any(|it| lists.has_songs(it.list, now_ms, Leniency::SlotsAndDates)) {
            return lists;
        }
        // Inserts that the mount does not even play must not take all of its music.
        let members = Members::among(library, lists.used.iter().map(|(name, playlist)| (*name, *playlist)), now_ms);
        Self { members, tracks: RefCell::default(), ..lists }
    }

    pub(super) fn library(&self) -> &'a Library {
        self.inputs.library
    }

    pub(super) fn get(&self, name: &PlaylistName) -> Option<NamedPlaylist<'a>> {
        self.used.get_key_value(name).map(|(name, playlist)| (*name, *playlist))
    }

    /// A track that the mount can start at a time.
    pub(super) fn track(&self, id: TrackId, time_ms: u64) -> Option<&'a Track> {
        let track = self.inputs.library.track_for(id, Some(self.inputs.name))?;
        ((self.inputs.can_play)(id) && !track.is_stale(staleness_ms(self.now_ms, time_ms))).then_some(track)
    }

    pub(super) fn tracks(&self, (name, playlist): NamedPlaylist<'a>, time_ms: u64) -> Rc<List<'a>> {
        let stale_ms = staleness_ms(self.now_ms, time_ms);
        let known = self.tracks.borrow().get(name).cloned();
        if let Some(list) = known.filter(|it| it.same_ages.contains(&time_ms) && it.same_stale.contains(&stale_ms)) {
            return list;
        }
        let mut members = self.members.of(playlist, time_ms);
        let (past, future): (Vec<_>, Vec<_>) =
            members.iter().filter_map(|(_, track)| track.expires_ms).partition(|ms| *ms <= stale_ms);
        members.retain(|(id, track)| (self.inputs.can_play)(*id) && !track.is_stale(stale_ms));
        let list = Rc::new(List {
            playlist,
            members,
            library: self.inputs.library,
            shuffle: OnceCell::new(),
            is_programme: OnceCell::new(),
            has_stale: !past.is_empty(),
            same_ages: playlist.selection.unchanged_during(time_ms),
            same_stale: past.into_iter().max().unwrap_or(0)..future.into_iter().min().unwrap_or(u64::MAX),
        });
        self.tracks.borrow_mut().insert(name, list.clone());
        list
    }

    /// The playlist's slot or day, if it has times or restarts.
    pub(super) fn period(&self, name: &PlaylistName, time_ms: u64) -> Option<&Range<u64>> {
        self.periods.get(name)?.iter().rfind(|period| period.contains(&time_ms))
    }

    pub(super) fn is_due(&self, (name, playlist): NamedPlaylist<'_>, time_ms: u64) -> bool {
        !playlist.has_times() || self.period(name, time_ms).is_some()
    }

    /// A night belongs to the day on which it starts.
    fn is_due_that_day(&self, list: NamedPlaylist<'_>, time_ms: u64) -> bool {
        let day = day_ms(self.inputs.zone, local_time(self.inputs.zone, time_ms).date());
        let is_of_day =
            |it: &Range<u64>| day.contains(&it.start) || (it.end - it.start > DAY_MS && it.contains(&day.start));
        self.is_due(list, time_ms) || self.periods.get(list.0).is_some_and(|periods| periods.iter().any(is_of_day))
    }

    fn may_play(&self, list: NamedPlaylist<'_>, time_ms: u64, leniency: Leniency) -> bool {
        match leniency {
            Leniency::None => self.is_due(list, time_ms),
            Leniency::Hours => self.is_due_that_day(list, time_ms),
            Leniency::Slots => {
                let date = local_time(self.inputs.zone, time_ms).date();
                list.1.first_date.is_none_or(|first| first <= date) && list.1.last_date.is_none_or(|last| date <= last)
            }
            Leniency::SlotsAndDates => true,
        }
    }

    /// Whether a playlist that is no clock may play, and has a track.
    pub(super) fn is_ready(&self, list: NamedPlaylist<'a>, time_ms: u64, leniency: Leniency) -> bool {
        self.may_play(list, time_ms, leniency) && !self.tracks(list, time_ms).members.is_empty()
    }

    /// Whether a playlist has a track, or a clock has a song, whatever its own times are.
    fn has_songs(&self, list: NamedPlaylist<'a>, time_ms: u64, leniency: Leniency) -> bool {
        let mut steps = self.library().steps(list.1);
        self.is_ready(list, time_ms, Leniency::SlotsAndDates)
            || steps.any(|step| !step.1.is_insert() && self.is_ready(step, time_ms, leniency))
    }

    /// Whether an insert or a break has anything to play.
    pub(super) fn can_air(&self, insert: NamedPlaylist<'a>, time_ms: u64) -> bool {
        self.is_ready(insert, time_ms, Leniency::SlotsAndDates)
            || self.library().steps(insert.1).any(|step| self.is_ready(step, time_ms, Leniency::None))
    }

    fn due_music(&self, time_ms: u64, is_spent: &dyn Fn(NamedPlaylist<'a>) -> bool) -> Vec<NamedPlaylist<'a>> {
        let Inputs { library, name, mount, .. } = *self.inputs;
        let has_songs = |list| self.has_songs(list, time_ms, Leniency::None);
        library.due_music(name, mount, |list| self.is_due(list, time_ms) && !is_spent(list), has_songs)
    }

    /// The mount's music. It has no shares only if nothing can play.
    pub(super) fn music(&self, time_ms: u64) -> Music<'a> {
        self.music_without(time_ms, &|_| false)
    }

    /// Like [`Self::music`]. A programme that `is_spent`, or that is not due, plays only if the mount has no songs.
    pub(super) fn music_without(&self, time_ms: u64, is_spent: &dyn Fn(NamedPlaylist<'a>) -> bool) -> Music<'a> {
        let songs_first = Leniency::ALL[..3].iter().map(|leniency| (*leniency, true));
        for (leniency, avoids_programmes) in songs_first.chain(Leniency::ALL.map(|leniency| (leniency, false))) {
            let mut shares = self.own.clone();
            if leniency == Leniency::None {
                let due = self.due_music(time_ms, &|list| avoids_programmes && is_spent(list));
                shares.retain(|share| due.iter().any(|(name, _)| *name == share.list.0));
            } else {
                let is_avoided = |list| avoids_programmes && self.tracks(list, time_ms).is_programme();
                shares.retain(|Share { list, .. }| {
                    !list.1.is_insert() && self.may_play(*list, time_ms, leniency) && !is_avoided(*list)
                });
            }
            shares.retain(|share| self.has_songs(share.list, time_ms, leniency));
            if leniency == Leniency::Slots {
                // No playlist is for this day, so those stand in that are the least special.
                let most = shares.iter().map(|share| share.list.1.slots.len()).max();
                shares.retain(|share| share.list.1.slots.is_empty() || Some(share.list.1.slots.len()) == most);
            }
            if !shares.is_empty() {
                return Music { shares, leniency };
            }
        }
        let (mut shares, leniency) = (self.own.clone(), Leniency::SlotsAndDates);
        shares.retain(|Share { list, .. }| can_fill(list.1) && self.is_ready(*list, time_ms, leniency));
        Music { shares, leniency }
    }

    /// The music of a show. The show's times replace those of its playlist.
    pub(super) fn show_music(&self, name: &PlaylistName, time_ms: u64) -> Option<Music<'a>> {
        let list = self.inputs.library.playlist_for(name, self.inputs.name).and(self.get(name))?;
        let leniency = Leniency::ALL.into_iter().find(|leniency| self.has_songs(list, time_ms, *leniency))?;
        Some(Music { shares: vec![Share { list, weight: 1 }], leniency })
    }

    /// The playlists from which listeners may request at a time.
    fn requestable(&self, time_ms: u64) -> Vec<NamedPlaylist<'a>> {
        self.library().taking_requests(self.due_music(time_ms, &|_| false), |list| self.is_due(list, time_ms))
    }

    /// The playlist from which a request may play at a time. A request outlasts its daypart, but waits during an exclusive
    /// one that takes none.
    pub(super) fn granting(&self, request: &ListenerRequest, time_ms: u64) -> Option<NamedPlaylist<'a>> {
        let mut lists = self.requestable(time_ms);
        if !lists.is_empty() || !self.due_music(time_ms, &|_| false).iter().any(|(_, it)| it.exclusive) {
            lists.extend(self.requestable(request.time_ms));
        }
        lists.into_iter().find(|list| self.tracks(*list, time_ms).members.iter().any(|(id, _)| *id == request.track))
    }

    /// The playlist whose settings apply to a track that people have added: the first one that has songs.
    pub(super) fn default_playlist(&self) -> Option<&'a Playlist> {
        self.own.iter().map(|share| share.list.1).find(|playlist| !playlist.is_insert())
    }
}
