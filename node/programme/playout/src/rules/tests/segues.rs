//! Plans and mixes the joints between tracks.

use std::ops::Range;

use autoradio_machine::library::{Cues, Silence};

use super::{
    shows::{FILE, part, with_file},
    *,
};

/// The measured start of the station's tracks.
const START_US: u64 = 30_000;

impl Station {
    pub(super) fn track(&mut self, id: u64) -> &mut Track {
        Arc::make_mut(self.library.tracks.get_mut(&TrackId(id)).unwrap())
    }

    /// Gives the first tracks segue points, this long before their ends.
    fn with_tails(mut self, tails_ms: &[u64]) -> Self {
        for (id, tail_ms) in (0..).zip(tails_ms) {
            let levels = &mut self.track(id).levels;
            levels.segue_us = Some(levels.end_us - tail_ms * 1_000);
        }
        self
    }

    /// The start, the length, the audible fade-in and the fade-out of the first entries, in milliseconds.
    fn joints<const N: usize>(&mut self) -> [[u64; 4]; N] {
        self.plan_with(|_| {});
        std::array::from_fn(|index| {
            let it = &self.programme.entries[index];
            let fade_in = if it.starts_at_full_level { 0 } else { it.fade_in };
            [it.start, it.length, fade_in, it.fade_out].map(|samples| self.programme.format.ms(samples))
        })
    }
}

fn songs(tails_ms: &[u64]) -> Station {
    Station::songs(4, 4, 20_000, Playlist::default()).with_tails(tails_ms)
}

#[test]
fn next_track_starts_at_full_level_and_only_an_ending_that_is_cut_short_fades() {
    let expected = [[0, 20_000, 0, 0], [20_000, 20_000, 0, 0], [37_000, 17_000, 0, 6_000]];
    assert_eq!(songs(&[0, 3_000, 9_000]).joints(), expected);
}

#[test]
fn track_without_a_segue_point_fades_out_below_the_next() {
    assert_eq!(songs(&[]).joints(), [[0, 20_000, 0, 2_000], [18_000, 20_000, 0, 2_000]]);
}

#[test]
fn short_jingle_starts_at_the_segue_point_and_the_next_song_follows_it_at_once() {
    let mut station = songs(&[5_000]);
    station.add("ids", 20..21, 1, 1_000);
    station.track(20).levels.segue_us = Some(START_US + 1_000_000);
    let mut station = station.with("ids", Playlist { insert: Some(InsertRule::EverySongs(1)), ..Playlist::default() });
    assert_eq!(station.joints(), [[0, 16_000, 0, 1_000], [15_000, 1_000, 0, 0], [16_000, 19_000, 0, 1_000]]);
    station.play(2, 1);
    station.mount.playlist.pop();
    assert_eq!(station.joints(), [[0, 20_000, 0, 0], [15_000, 20_000, 0, 2_000]], "the tail returns");
}

#[test]
fn crossfade_ignores_measured_segue_points_but_not_those_that_people_set() {
    let playlist = Playlist { crossfade_ms: Some(1_000), ..Playlist::default() };
    let mut station = Station::songs(4, 4, 20_000, playlist).with_tails(&[4_000, 4_000]);
    station.track(1).cues.segue_us = Some(START_US + 12_000_000);
    assert_eq!(station.joints(), [[0, 20_000, 0, 1_000], [19_000, 20_000, 1_000, 0], [31_000, 20_000, 0, 1_000]]);
}

#[test]
fn file_of_a_show_never_starts_early() {
    let mut station = songs(&[4_000]);
    station.agenda.parts = vec![with_file(agenda::Part { finish_track: true, ..part(10..200) }, 40)];
    station.track(0).cues.segue_us = Some(15_000_000);
    station.plan_with(|_| {});
    let file = &station.programme.entries[1];
    assert_eq!((file.track.0, file.start, file.fade_in), (FILE, 20 * 44_100, 0));
}

#[test]
fn changes_reach_the_next_track() {
    let mut station = songs(&[0, 0]);
    station.play(5, 1);
    let before = station.programme.segments.clone();
    station.track(1).added_ms = 7;
    station.plan_with(|_| {});
    assert!(station.programme.segments[0] == before[0] && station.programme.segments[1].id != before[1].id);
    station.track(1).cues =
        Cues { start_us: Some(2_000_000), end_us: Some(12_000_000), segue_us: None, gain_cdb: Some(250) };
    assert_eq!(station.joints::<2>()[1], [20_000, 10_000, 0, 0]);
    let next = &station.programme.entries[1];
    assert_eq!((next.added_ms, next.offset, next.gain_cdb), (7, 88_200, Some(-350)));
}

#[test]
fn every_cut_in_the_sound_fades_and_nothing_else_does() {
    let ones = 1.0_f32.to_le_bytes().repeat(2 * 30 * 44_100);
    for (crossfade_ms, is_cued) in [(None, true), (Some(0), true), (Some(5), true), (Some(0), false)] {
        let mut station =
            Station::songs(3, 3, 8_000, Playlist { crossfade_ms, ..Playlist::default() }).with_tails(&[0; 3]);
        if is_cued {
            station.track(1).cues = Cues { start_us: Some(2_000_000), end_us: Some(6_000_000), ..Cues::default() };
        }
        station.plan_with(|_| {});
        let mix = Mix::new(&station.programme, 0..800, 128, &|_| true);
        let clip = mix.clips.iter().find(|clip| clip.audio.track.0 == 1).unwrap();
        let mut gains = vec![0.0; 2 * (clip.place.end - clip.place.start) as usize];
        clip.add(&mut gains, clip.place.start, &ones, 2);
        let steps =
            [&[0.0], &gains[..], &[0.0]].concat().windows(2).map(|two| (two[1] - two[0]).abs()).fold(0.0, f32::max);
        assert_eq!(steps < 0.002, is_cued, "{crossfade_ms:?}: {steps}");
    }
}

#[test]
fn gain_applies_without_normalizing_and_cannot_clip() {
    let mut station = Station::songs(2, 2, 20_000, Playlist { normalize: false, ..Playlist::default() });
    station.track(0).cues.gain_cdb = Some(300);
    station.plan_with(|_| {});
    let clips = Mix::new(&station.programme, 0..900, 128, &|_| true).clips;
    assert!(clips[0].options.contains("volume=3dB,alimiter") && !clips[1].options.contains("volume"), "{clips:?}");
}

#[test]
fn long_silence_becomes_a_pause_and_the_hidden_track_plays() {
    let mut station = Station::songs(2, 2, 60_000, Playlist::default()).with_tails(&[1_000]);
    station.track(0).silences = vec![Silence { start_us: START_US + 4_000_000, end_us: START_US + 49_000_000 }];
    assert_eq!(station.joints::<2>().map(|it| it[0]), [0, 16_000]);
    let clips = Mix::new(&station.programme, 0..400, 128, &|_| true).clips;
    assert_eq!([clips[0].skipped, clips[1].skipped], [1_323, 1_323 + 48 * 44_100]);
    assert_eq!((clips[0].place.end, clips[0].rest), (clips[1].place.start, 0));
}

/// Mixes loud tones in blocks of `block` samples. Returns the left channel of these frames.
#[allow(clippy::cast_precision_loss, reason = "any tone will do")]
fn limited(programme: &Programme, frames: Range<u64>, block: usize) -> Vec<f32> {
    let mix = Mix::new(programme, frames, 128, &|_| true);
    let mut sum = vec![0.0; 2 * mix.samples as usize];
    for clip in &mix.clips {
        let tone = |sample: u64| 0.7 * (sample as f32 / (20 + clip.audio.track.0) as f32).sin();
        let decoded = clip.place.clone().flat_map(|place| [tone(clip.sample_at(place)).to_le_bytes(); 2]).flatten();
        let part = &mut sum[2 * clip.place.start as usize..2 * clip.place.end as usize];
        clip.add(part, clip.place.start, &Vec::from_iter(decoded), 2);
    }
    let (mut limiter, mut output) = (Limiter::new(&mix), Vec::new());
    for mut block in sum.chunks(2 * block).map(<[f32]>::to_vec) {
        limiter.process(&mut block);
        output.extend(block.into_iter().step_by(2));
    }
    assert_eq!(output.len() as u64, mix.samples);
    output[mix.format.pre_roll_frames() as usize * 1_152..][..mix.next_start() as usize].to_vec()
}

#[test]
fn overlap_is_limited_in_the_same_way_wherever_segments_are_cut() {
    let mut station = songs(&[3_000]);
    station.plan_with(|_| {});
    let whole = limited(&station.programme, 640..800, 8_192);
    let peak = whole.iter().fold(0.0, |peak: f32, sample| peak.max(sample.abs()));
    assert!((0.74..0.75).contains(&peak), "{peak}");
    for (cut, block) in [(650, 100), (651, 8_192), (700, 777), (767, 8_192)] {
        let parts = [640..cut, cut..800].map(|frames| limited(&station.programme, frames, block));
        assert!(parts.concat() == whole, "{cut}");
    }
}

#[test]
fn segues_between_tracks_of_any_length_do_not_depend_on_when_they_are_planned() {
    let mut station = Station::new("/a.opus");
    for (id, length_ms) in (0..).zip([30_000, 250, 13_000, 900, 300, 45_000, 5_000]) {
        station.add("songs", id..id + 1, 9, length_ms);
    }
    let station = station.with("songs", shuffled(1)).with_tails(&[14_000, 200, 6_000, 0, 100, 3_000, 4_900]);
    let [often, seldom] = [1, 20].map(|step_s| {
        let mut station = station.clone();
        station.play(600, step_s);
        Vec::from_iter(station.played.iter().take(30).map(|it| (it.track, it.start, it.fade_in)))
    });
    assert_eq!(often, seldom);
}
