//! A programmed week, compressed into ten minutes. At second 480, the clocks go forward from 02:00 to 03:00.

use super::{
    Cycle,
    Event::{self, *},
    Order, RADIO, Script,
    Start::{OnTime, Stale, Within},
    Track,
};
use crate::station::{feed_server::FEED_URL, webhook_receiver::WEBHOOK_URL};

const SPOT: Track = Track::new("spots/Cinema.wav", 2_000, 5, "spots");
const BAKERY: Track = Track::new("bakery/Bakery.wav", 2_100, 4, "bakery");
const GARAGE: Track = Track::new("garage/Garage.wav", 2_200, 5, "garage");
const BULLETIN: &str = "news/Bulletin.wav";
const FIRST_NEWS: Track = Track::new(BULLETIN, 2_300, 8, "news");
const SECOND_NEWS: Track = Track::new(BULLETIN, 2_400, 11, "news");
const PINNED: Track = Track::new("specials/Hanna - Birthday.wav", 2_500, 14, "");
/// The clock does not reach the last of the oldies, so only a request plays it.
const WISH: Track = Track::new("music/Dora - Wish.wav", 1_000, 16, "oldies");

const TRACKS: &[Track] = &[
    Track::new("music/Anna - Red.wav", 300, 19, "hits"),
    Track::new("music/Anna - Green.wav", 400, 23, "hits"),
    Track::new("music/Ben - Blue.wav", 500, 17, "hits"),
    Track::new("music/Carl - Apple.wav", 600, 21, "oldies"),
    Track::new("music/Carl - Cherry.wav", 700, 26, "oldies"),
    Track::new("music/Carl - Lemon.wav", 800, 22, "oldies"),
    Track::new("music/Carl - Plum.wav", 900, 18, "oldies"),
    Track::new("music/Carl - Quince.wav", 2_600, 20, "oldies"),
    WISH,
    Track::new("music/Eva - Dusk.wav", 1_100, 22, "evening"),
    Track::new("music/Eva - Sunset.wav", 1_200, 18, "evening"),
    Track::new("jazz/Fritz - Bebop.wav", 1_300, 27, "jazz"),
    Track::new("jazz/Fritz - Swing.wav", 1_400, 20, "jazz"),
    Track::new("night/Greta - Moon.wav", 1_500, 24, "night"),
    Track::new("night/Greta - Stars.wav", 1_600, 19, "night"),
    Track::new("skipped/Ivo - Never.wav", 1_700, 15, "skipped"),
    Track::new("ids/Station.wav", 1_800, 2, "ids"),
    Track::new("jingles/Jingle.wav", 1_900, 3, "jingles"),
    SPOT,
    BAKERY,
    GARAGE,
    FIRST_NEWS,
    SECOND_NEWS,
    PINNED,
];

const PLAYLISTS: &[&[&str]] = &[
    &["hits", "--artist=Anna", "--artist=Ben", "--shuffle", "--seed=7"],
    &["oldies", "--folder=music", "--artist=Carl", "--artist=Dora", "--requests"],
    &["ids", "--folder=ids", "--insert-in-clocks"],
    &["hour", "--clock=ids,hits,oldies,hits"],
    &["evening", "--folder=music", "--artist=Eva", "--slot=Sun 01:55-01:57", "--exclusive"],
    &["skipped", "--folder=skipped", "--slot=Sun 02:15-02:45", "--exclusive"],
    &["night", "--folder=night", "--slot=Sun 03:00-05:00", "--exclusive"],
    &["jazz", "--folder=jazz"],
    &["jingles", "--folder=jingles", "--jingle-every=3"],
    &["spots", "--folder=spots", "--insert-at-times=01:54:30,01:57:30,01:58:20,02:30,03:01:30", "--on-time"],
    &["bakery", "--folder=bakery", "--insert-in-clocks"],
    &["garage", "--folder=garage", "--insert-in-clocks"],
    &["break", "--clock=bakery,garage", "--insert-every=4m", "--slot=Sun 01:55-03:02"],
];

/// A break waits for a song, and its second spot also for the first.
const BREAK_WAIT_S: u64 = 32;
/// A request waits for the audio that is fixed, for a song, and for a break.
const REQUEST_WAIT_S: u64 = 70;

const EVENTS: &[(u64, Event)] = &[
    (0, Publish(&FIRST_NEWS)),
    (0, Command(&["download", "add", BULLETIN, FEED_URL, "--every=1m", "--max-age=1h", "--allow-private"])),
    (0, Command(&["playlist", "create", "news", "--folder=news", "--insert-at-minutes=1,54,57", "--on-time"])),
    (0, Command(&["alert", "add", "json", WEBHOOK_URL, "--on=stale-download", "--delay=5s"])),
    (0, Command(&["show", "create", RADIO, "Jazz", "--slot=Sun 01:58-02:00", "--playlist=jazz"])),
    (60, Command(&["edit-mount", RADIO, "--playlist=hour,evening,skipped,night,jingles,spots,break,news"])),
    (70, Command(&["queue", RADIO, "pin", PINNED.path, "--at=2027-03-28T00:56:30Z"])),
    (85, Listen(RADIO)),
    (615, StopListening(RADIO)),
];

/// The second bulletin is stale from second 490 on. The majority is lost while the show ends and the clocks change.
const DISTURBANCES: &[(u64, Event)] = &[
    (64, Command(&["download", "edit", BULLETIN, "--max-age=6m"])),
    (90, Request(&WISH)),
    (130, Publish(&SECOND_NEWS)),
    (240, BreakFeed),
    (328, CutPowerOfPlayingNode),
    (350, StartDeadNodes),
    (365, Listen(RADIO)),
    (465, LoseMajority),
    (505, StartDeadNodes),
    (520, Listen(RADIO)),
];

const ORDERS: &[Order] = &[
    (120, &FIRST_NEWS, OnTime),
    (150, &SPOT, OnTime),
    (180, &BAKERY, Within(BREAK_WAIT_S)),
    (180, &GARAGE, Within(BREAK_WAIT_S)),
    (270, &PINNED, OnTime),
    (330, &SPOT, OnTime),
    // These three are in the show.
    (380, &SPOT, OnTime),
    (420, &BAKERY, Within(BREAK_WAIT_S)),
    (420, &GARAGE, Within(BREAK_WAIT_S)),
    // It is ordered for 02:30, which the clocks skip.
    (480, &SPOT, OnTime),
    (570, &SPOT, OnTime),
];

/// Odd seeds have faults and edits. Even seeds have none, and must equal their preview.
pub(crate) fn of_seed(seed: u64) -> Script {
    let (events, orders): (&[(u64, Event)], &[Order]) = if seed.is_multiple_of(2) {
        (&[(78, Preview)], &[(300, &FIRST_NEWS, OnTime), (540, &FIRST_NEWS, OnTime)])
    } else {
        (DISTURBANCES, &[(90, &WISH, Within(REQUEST_WAIT_S)), (300, &SECOND_NEWS, OnTime), (540, &SECOND_NEWS, Stale)])
    };
    let mut events = [EVENTS, events].concat();
    events.sort_by_key(|(second, _)| *second);
    Script {
        tracks: TRACKS,
        playlists: PLAYLISTS,
        sources: Vec::new(),
        events,
        orders: [ORDERS, orders].concat(),
        music: &[
            (0, &["hits", "oldies"]),
            (180, &["evening"]),
            (300, &["hits", "oldies"]),
            (360, &["jazz"]),
            (480, &["night"]),
        ],
        show_changes_s: &[360, 480],
        cycles: &[
            Cycle { insert: "ids", songs: &[Some("hits"), Some("oldies"), Some("hits")] },
            Cycle { insert: "jingles", songs: &[None, None, None] },
        ],
    }
}
