//! A week of shows, compressed into ten minutes, and what its listeners must hear. This module does no IO.
//!
//! It starts at 01:52 on a Sunday in Berlin. At its minute 8, the clocks go forward from 02:00 to 03:00.

use std::ops::Range;

use crate::{
    script::Event,
    station::recorder::{
        Block, JOINT_BLOCKS_MAX,
        Sound::{self, Silence, Source, Tone},
    },
};

/// 2027-03-28 00:52 UTC.
pub(crate) const START_WALL_MS: u64 = 1_806_195_120_000;
pub(crate) const TIME_ZONE: &str = "Europe/Berlin";
pub(crate) const DATE: &str = "2027-03-28";

/// The mount that has playlists. In the week of shows, it has every kind of show.
pub const RADIO: &str = "/radio.mp3";
/// Has no playlists. The unscheduled encoder E sends to it.
pub(crate) const AUTOMATED: &str = "/automated.mp3";
/// Has no playlists, and relays [`PARTNER`] all the time.
pub(crate) const AFFILIATE: &str = "/affiliate.mp3";
/// Has nothing but one show.
pub(crate) const QUIET: &str = "/quiet.mp3";
/// The stations that are relayed. Their encoders are P and Q.
pub(crate) const PARTNER: &str = "/partner.mp3";
pub(crate) const OTHER: &str = "/other.mp3";

/// The mounts of a seed. Even seeds play the shows that compete with an encoder or a relay, which takes four minutes.
pub(crate) fn mounts(seed: u64) -> &'static [&'static str] {
    if seed.is_multiple_of(2) { &[AUTOMATED, AFFILIATE, QUIET, PARTNER, OTHER] } else { &[RADIO, PARTNER] }
}

/// A show starts within this time.
const TOLERANCE_MS: u64 = 1_000;

/// The audio files, each with its tones in Hz and their lengths in seconds. A folder is a playlist.
pub(crate) const FILES: [(&str, &[(u32, u32)]); 6] = [
    ("music/1.wav", &[(300, 47)]),
    ("music/2.wav", &[(400, 43)]),
    ("jazz/1.wav", &[(600, 70)]),
    ("night/1.wav", &[(1_500, 40)]),
    ("night/2.wav", &[(1_700, 29)]),
    (UPLOAD, UPLOAD_TONES),
];
pub(crate) const UPLOAD: &str = "upload.wav";
const UPLOAD_TONES: &[(u32, u32)] = &[(900, 25), (1_200, 15)];
const MUSIC: &[Sound] = &[Tone(300), Tone(400)];

/// Each show's mount, name, times and options.
pub(crate) const SHOWS: [(&str, &str, &str, &str); 16] = [
    (RADIO, "Live", "01:53-01:54", "--dj=dj-a"),
    (RADIO, "Jazz", "01:54-01:55", "--playlist=jazz --runs=every-second-week"),
    (RADIO, "Partner", "01:55-01:56", "--relay=http://127.0.9.1/_stream/partner.mp3 --relay-allow-private --runs=last"),
    (RADIO, "Absent", "01:56-01:57", "--dj=dj-b --runs=fourth"),
    (RADIO, "Unreachable", "01:57-01:58", "--relay=http://127.0.9.1:81/closed.mp3 --relay-allow-private"),
    (RADIO, "Uploaded", "01:58-01:59", "--dj=dj-b --runs=once"),
    (RADIO, "Again", "01:59-02:00", "--repeat-of=Jazz"),
    (RADIO, "Skipped", "02:15-02:45", "--playlist=jazz"),
    (RADIO, "Night", "03:00-03:01", "--playlist=night"),
    (RADIO, "Patient", "03:01-03:02", "--dj=dj-c --finish-track"),
    (AUTOMATED, "Partner", "01:53-01:54", "--relay=http://127.0.9.2/_stream/partner.mp3 --relay-allow-private"),
    (AUTOMATED, "Uploaded", "01:54-01:55", "--dj=dj-d"),
    (AUTOMATED, "Jazz", "01:55-01:56", "--playlist=jazz"),
    (AFFILIATE, "Other", "01:53-01:54", "--relay=http://127.0.9.3/_stream/other.mp3 --relay-allow-private"),
    (AFFILIATE, "Jazz", "01:54-01:55", "--playlist=jazz"),
    (QUIET, "Uploaded", "01:54-01:55", ""),
];
/// The show that falls into the hour that the clocks skip.
pub(crate) const SKIPPED: &str = "Skipped";

/// The second at which the track ends for which the show "Patient" waits.
const PATIENT_START_S: u64 = 549;

/// The time for which a show on [`RADIO`] is on air. An episode has none of the music before or after that.
pub(crate) fn aired_ms(show: &str) -> u64 {
    let seconds = match show {
        "Patient" => 600 - PATIENT_START_S,
        "Uploaded" => UPLOAD_TONES.iter().map(|(_, seconds)| u64::from(*seconds)).sum(),
        _ => 60,
    };
    seconds * 1_000
}

/// Each encoder's letter and mount, whether it is a DJ, and the seconds in which it is connected.
pub(crate) const ENCODERS: [(char, &str, bool, Range<u64>); 7] = [
    ('Q', OTHER, false, 20..130),
    ('P', PARTNER, false, 15..250),
    ('E', AUTOMATED, false, 20..270),
    ('A', RADIO, true, 45..120),
    ('B', RADIO, true, 0..0),
    ('C', RADIO, true, 525..600),
    // This DJ leaves in the middle of the show, so that its file must start at an offset.
    ('D', AUTOMATED, true, 100..135),
];

/// The mount that an event concerns.
pub(crate) fn mount_of(event: Event) -> &'static str {
    if let Event::Listen(mount) | Event::StopListening(mount) = event { mount } else { RADIO }
}

/// The events, by their second.
pub(crate) const EVENTS: [(u64, Event); 15] = [
    (50, Event::Listen(RADIO)),
    (50, Event::Listen(AUTOMATED)),
    (50, Event::Listen(AFFILIATE)),
    (130, Event::Listen(QUIET)),
    (158, Event::StopListening(QUIET)),
    (200, Event::StopListening(AFFILIATE)),
    (260, Event::StopListening(AUTOMATED)),
    (310, Event::Status("the relay of the show \\\"Unreachable\\\" on /radio.mp3 has failed")),
    (370, Event::CutPowerOfPlayingNode),
    (395, Event::StartDeadNodes),
    (410, Event::Listen(RADIO)),
    (465, Event::LoseMajority),
    (505, Event::StartDeadNodes),
    (520, Event::Listen(RADIO)),
    (615, Event::StopListening(RADIO)),
];

/// The sounds that a mount may play from each second on.
fn expected(mount: &str) -> &'static [(u64, &'static [Sound])] {
    match mount {
        RADIO => &[
            (0, MUSIC),
            (60, &[Source('A')]),
            (120, &[Tone(600)]),
            (180, &[Source('P')]),
            (240, MUSIC),
            (360, &[Tone(900)]),
            (385, &[Tone(1_200)]),
            (400, MUSIC),
            (420, &[Tone(600)]),
            (480, &[Tone(1_500)]),
            (520, &[Tone(1_700)]),
            (PATIENT_START_S, &[Source('C')]),
            (600, MUSIC),
        ],
        AUTOMATED => &[
            (0, &[Source('E')]),
            (60, &[Source('P')]),
            (120, &[Source('D')]),
            (135, &[Tone(900)]),
            (145, &[Tone(1_200)]),
            (160, &[Source('E')]),
            (180, &[Tone(600)]),
            (240, &[Source('E')]),
        ],
        AFFILIATE => &[(0, &[Source('P')]), (60, &[Source('Q')]), (120, &[Tone(600)]), (180, &[Source('P')])],
        _ => &[(0, &[Silence]), (120, &[Tone(900)]), (145, &[Tone(1_200)])],
    }
}

/// The seconds at which playout on [`RADIO`] fades out: for a DJ, a relay, a file, and a repeat.
const FADES_S: [u64; 4] = [60, 180, 360, 420];

/// Returns the differences between what a listener heard and the schedule, each with its time.
pub(crate) fn check(mount: &str, blocks: &[Block]) -> Vec<(u64, String)> {
    let spans = expected(mount);
    let allowed = |at_ms: u64| spans.iter().rfind(|(from_s, _)| from_s * 1_000 <= at_ms).map_or(&[][..], |span| span.1);
    let is_wrong = |block: &Block| {
        let is_near_change = spans.iter().any(|(from_s, _)| block.at_ms.abs_diff(from_s * 1_000) < TOLERANCE_MS);
        !is_near_change && !allowed(block.at_ms).contains(&block.sound)
    };
    let runs = blocks.chunk_by(|a, b| is_wrong(a) == is_wrong(b));
    let wrong = runs.filter(|run| is_wrong(&run[0]) && run.len() > JOINT_BLOCKS_MAX).map(|run| {
        let (Block { at_ms, sound, .. }, until_ms) = (run[run.len() / 2], run[run.len() - 1].at_ms);
        (run[0].at_ms, format!("wrong audio until {until_ms} ms: {sound:?} instead of {:?}", allowed(at_ms)))
    });
    let peak =
        |at_ms: u64| blocks.windows(2).find(|two| (two[0].at_ms..two[1].at_ms).contains(&at_ms)).map(|two| two[0].peak);
    let has_no_fade = |end_ms: &u64| {
        let levels = peak(end_ms - 3_000).zip(peak(end_ms - 700));
        levels.is_some_and(|(full, faded)| faded == 0 || faded > full / 4 * 3)
    };
    let unfaded = FADES_S.iter().filter(|_| mount == RADIO).map(|second| second * 1_000).filter(has_no_fade);
    wrong.chain(unfaded.map(|end_ms| (end_ms, "playout did not fade out".into()))).collect()
}

/// Lists when each sound that lasts longer than a joint began.
pub(crate) fn describe(blocks: &[Block]) -> String {
    let runs = blocks.chunk_by(|a, b| a.sound == b.sound).filter(|run| run.len() > JOINT_BLOCKS_MAX);
    Vec::from_iter(runs.map(|run| format!("{:?} at {} ms", run[0].sound, run[0].at_ms))).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn show_that_starts_late_is_found() {
        let heard = |start_ms: u64| {
            let sound = |at_ms| if at_ms < start_ms { Source('Q') } else { Tone(600) };
            Vec::from_iter((100_000..170_000).step_by(100).map(|at_ms| Block { at_ms, sound: sound(at_ms), peak: 9 }))
        };
        assert_eq!(check(AFFILIATE, &heard(120_900)), []);
        assert_eq!(check(AFFILIATE, &heard(121_400)).len(), 1);
    }
}
