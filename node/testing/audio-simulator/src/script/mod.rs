//! A script describes a programmed mount: its tracks, its playlists, what happens to it, and what must be on air. This
//! module does no IO.
//!
//! Times are seconds since 01:52 on Sunday, 28 March 2027, in Berlin. Each track is a tone of its own.

mod as_run;
mod audio;
mod logs;
pub(crate) mod show_file;
pub(crate) mod week;

use std::ops::Range;

pub(crate) use self::{as_run::Reports, audio::Heard, logs::Logs};
pub use crate::{station::feed_server::SHOW_FILE_URL, week::RADIO};

/// Something that starts on the second does so within this time, and a log has the time at which a track was heard.
const TOLERANCE_MS: u64 = 1_000;

/// A difference from the script, with its time in ms.
type Difference = (u64, String);

/// An audio file.
#[derive(Debug, PartialEq, Eq)]
pub struct Track {
    /// Its path in the library. A song's name is `ARTIST - TITLE.wav`, and an insert's is `TITLE.wav`.
    pub path: &'static str,
    /// A multiple of 100 from 300 to 3,000.
    pub tone_hz: u32,
    /// Its length.
    pub seconds: u32,
    /// The playlist that has it, or an empty name.
    pub playlist: &'static str,
}

impl Track {
    /// Takes the fields in their order.
    #[must_use]
    pub const fn new(path: &'static str, tone_hz: u32, seconds: u32, playlist: &'static str) -> Self {
        Self { path, tone_hz, seconds, playlist }
    }

    pub(crate) fn title(&self) -> &'static str {
        let name = self.path.rsplit_once('/').map_or(self.path, |(_, name)| name).trim_end_matches(".wav");
        name.split_once(" - ").map_or(name, |(_, title)| title)
    }

    fn is_song(&self) -> bool {
        self.path.contains(" - ")
    }

    fn length_ms(&self) -> u64 {
        u64::from(self.seconds) * 1_000
    }
}

/// Something that the simulation does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// Connects a listener to this mount. [`RADIO`] gets one on each node that has none.
    Listen(&'static str),
    /// Disconnects the mount's listeners.
    StopListening(&'static str),
    /// The status must mention this text.
    Status(&'static str),
    /// Runs `radioctl` with these arguments.
    Command(&'static [&'static str]),
    /// Fetches the day's preview. Listeners must hear exactly that.
    Preview,
    /// A listener searches for this song, and requests it.
    Request(&'static Track),
    /// The news feed gets this episode.
    Publish(&'static Track),
    /// [`SHOW_FILE_URL`] gets a finished file. Listeners must hear all of it, once.
    ServeShowFile {
        /// The second at which its show starts.
        start_s: u64,
        /// Its length.
        seconds: u64,
    },
    /// The news feed responds with status 503 from now on.
    BreakFeed,
    /// Cuts the power of the node that plays [`RADIO`].
    CutPowerOfPlayingNode,
    /// Kills all nodes but the first.
    LoseMajority,
    /// Starts every node that is not running.
    StartDeadNodes,
    /// Whether the source with this letter sends silence from now on.
    Mute(char, bool),
    /// The source with this letter sends titles.
    SendTitles(char),
    /// The script expects nothing of the programme. The reports must agree with whatever the listeners have received.
    CompareOnlyReports,
}

/// When an ordered track starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// On the second. A song fades out for it.
    OnTime,
    /// After a song's end, within this many seconds.
    Within(u64),
    /// When the source ends at this second.
    AfterSource(u64),
    /// Not at all, because the track is stale. An alert must come before its time.
    Stale,
}

/// The second for which a track is ordered, the track, and when it starts. Such a track may play at no other time.
pub type Order = (u64, &'static Track, Start);

/// An insert that follows some songs: a jingle, or the step of a clock.
#[derive(Debug)]
pub struct Cycle {
    /// The insert's playlist.
    pub insert: &'static str,
    /// The playlist of each song between two of its airings. `None` stands for any song.
    pub songs: &'static [Option<&'static str>],
}

/// An encoder that sends to [`RADIO`].
#[derive(Debug)]
pub struct Live {
    /// Marks its frames. A DJ's name is `dj-` and this letter in lower case.
    pub letter: char,
    /// Whether it logs in as a DJ.
    pub is_dj: bool,
    /// The node to which it connects.
    pub node: u8,
    /// The seconds in which it is connected.
    pub connected_s: Range<u64>,
    /// The seconds in which listeners must hear it. They may hear it at no other time.
    pub on_air_s: Vec<(u64, u64)>,
}

/// The programme of [`RADIO`].
#[derive(Debug)]
pub struct Script {
    /// All tracks. Those that the feed does not publish are uploaded.
    pub tracks: &'static [Track],
    /// The arguments of `radioctl playlist create` for each playlist.
    pub playlists: &'static [&'static [&'static str]],
    /// The encoders and DJs.
    pub sources: Vec<Live>,
    /// The events, in the order of their seconds.
    pub events: Vec<(u64, Event)>,
    /// The timed inserts, pins and requests.
    pub orders: Vec<Order>,
    /// The playlists whose songs may start from each second on.
    pub music: &'static [(u64, &'static [&'static str])],
    /// The starts and ends of shows. A song fades out for them.
    pub show_changes_s: &'static [u64],
    /// The inserts that follow some songs.
    pub cycles: &'static [Cycle],
}

impl Script {
    pub(crate) fn uploads(&self) -> impl Iterator<Item = &'static Track> {
        let is_published = |track: &'static Track| self.events.iter().any(|(_, event)| *event == Event::Publish(track));
        self.tracks.iter().filter(move |track| !is_published(track))
    }

    /// The time in which a show's file must be on air, in ms.
    pub(crate) fn show_file(&self) -> Option<Range<u64>> {
        self.events.iter().find_map(|(_, event)| match event {
            Event::ServeShowFile { start_s, seconds } => Some(start_s * 1_000..(start_s + seconds) * 1_000),
            _ => None,
        })
    }

    fn is_ordered(&self, track: &Track) -> bool {
        self.orders.iter().any(|(_, ordered, _)| *ordered == track)
    }

    /// Whether a song must make way at about this time.
    fn has_fade_at(&self, at_ms: u64) -> bool {
        let on_time = self.orders.iter().filter(|(.., start)| *start == Start::OnTime).map(|(second, ..)| second);
        on_time.chain(self.show_changes_s).any(|second| at_ms.abs_diff(second * 1_000) <= TOLERANCE_MS)
    }
}
