//! Generates encoders whose tracks start late, pause, end and jump, and checks what viewers get.

use std::ops::Range;

use autoradio_skip::require_program;
use bytes::Bytes;
use proptest::{
    prelude::*,
    sample::select,
    test_runner::{RngSeed, TestRunner},
};

use super::*;
use crate::{
    AudioCodec, Container, Cut, FLICKS_PER_S, FrameKind, Parser, blank, h264,
    hls::playlist,
    video_testing::*,
    webm::{
        cluster::{Block, Cluster},
        ebml::{self, id},
    },
};

const TS: &str = "video/mp2t";
const MATROSKA: &str = "video/x-matroska";
const LENGTH_MS: i64 = 36_000;
const FLICKS_PER_MS: i64 = FLICKS_PER_S as i64 / 1_000;
/// AAC-LC at 48 kHz in mono.
const AAC: [u8; 2] = [0x11, 0x88];

/// A regular stream. Each sample has its decoding time.
struct Clip {
    content_type: &'static str,
    header: Bytes,
    samples: Vec<(i64, Sample)>,
}

fn samples_of(content_type: &str, cuts: &[Cut]) -> Vec<Sample> {
    let (log, mut demuxer) = (log_of(content_type, &[cuts]), Demuxer::default());
    log.frames().flat_map(|frame| demuxer.push(Container::of_mime(content_type), &frame)).collect()
}

impl Clip {
    fn new(content_type: &'static str, options: &str) -> Self {
        let inputs = "-f lavfi -i testsrc2=s=64x48:r=25:d=36 -f lavfi -i anoisesrc=r=48000:d=36:seed=1";
        let encoded =
            run(&format!("ffmpeg -v error {inputs} -g 50 -keyint_min 50 -sc_threshold 0 -b:a 24k {options} -"), &[]);
        let (cuts, mut decoding_ms) = (cuts(content_type, &encoded), (0..).step_by(40));
        let timed = |sample: Sample| match sample.is_video && content_type == TS {
            true => (decoding_ms.next().unwrap(), sample),
            false => (sample.time_flicks / FLICKS_PER_MS, sample),
        };
        let mut samples: Vec<_> = samples_of(content_type, &cuts).into_iter().map(timed).collect();
        samples.sort_by_key(|(ms, _)| *ms);
        Self { content_type, header: cuts[0].data.clone(), samples }
    }
}

#[derive(Clone, Debug, Default)]
struct Encoder {
    /// The times at which the sound, and the picture, are missing. The picture returns at a key frame.
    absences: [Range<i64>; 2],
    /// Added to the times of the sound.
    own_clock_ms: i64,
    /// When the clock jumps, and how far for the sound and for the picture.
    jump: (i64, [i64; 2]),
    sends_sets_alone: bool,
    /// Changes the time stamp of a packet or picture, given its regular one.
    restamp: Option<fn(bool, i64) -> i64>,
}

fn encoders() -> impl Strategy<Value = Encoder> {
    let absence = || {
        let pause = (6_000..14_000_i64, 1..10_i64).prop_map(|(from, count)| from..from / 2_000 * 2_000 + 2_000 * count);
        prop_oneof![select(vec![0..0, 0..2_000, 0..6_000, 0..LENGTH_MS, 11_300..LENGTH_MS]), pause]
    };
    let jump = (select(vec![-400_000, -30_000, 0, 60_000, 9_000_000]), select(vec![[1, 0], [0, 1], [1, 1]]));
    let jump = (3_000..33_000_i64, jump).prop_map(|(at, (by, tracks))| (at, tracks.map(|factor| factor * by)));
    let traits = ([absence(), absence()], select(vec![0, 0, 300_000, -300_000]), jump, any::<bool>());
    // Without any track, nothing shows how much time has passed.
    let has_a_track = |[sound, picture]: &[Range<i64>; 2]| sound.start.max(picture.start) >= sound.end.min(picture.end);
    traits.prop_filter("one track is always present", move |it| has_a_track(&it.0)).prop_map(
        |(absences, own_clock_ms, jump, sends_sets_alone)| Encoder {
            absences,
            own_clock_ms,
            jump,
            sends_sets_alone,
            restamp: None,
        },
    )
}

impl Encoder {
    fn sent<'a>(&self, clip: &'a Clip) -> Vec<&'a (i64, Sample)> {
        let is_sent =
            |(ms, sample): &&(i64, Sample)| !self.absences[usize::from(sample.is_video)].contains(&(*ms).max(0));
        clip.samples.iter().filter(is_sent).collect()
    }

    fn stream(&self, clip: &Clip) -> Vec<u8> {
        let (mut muxer, aac) = (TsMuxer::new(Some(AudioCodec::Aac)), AacConfig::parse(&AAC).unwrap());
        let mut out = if clip.content_type == TS { Vec::new() } else { clip.header.to_vec() };
        for (ms, sample) in self.sent(clip) {
            let jump_ms = if *ms >= self.jump.0 { self.jump.1[usize::from(sample.is_video)] } else { 0 };
            let offset_ms = 1_000_000 + jump_ms + if sample.is_video { 0 } else { self.own_clock_ms };
            let offset_ms = offset_ms + self.restamp.map_or(0, |restamp| restamp(sample.is_video, *ms) - ms);
            let units = h264::split_length_prefixed(&sample.data, 4).filter(|_| sample.is_video && sample.is_key);
            let sets = units.filter(|_| self.sends_sets_alone).map(|units| h264::length_prefixed(&units[..2], 4));
            for data in sets.iter().map(Vec::as_slice).chain([&sample.data[..]]) {
                let (dts, pts) = (ms + offset_ms, sample.time_flicks / FLICKS_PER_MS + offset_ms);
                out.extend(match (clip.content_type, sample.is_video) {
                    (TS, true) => muxer.picture(&AvcConfig::default(), dts, pts, data).unwrap(),
                    (TS, false) => muxer.audio(pts, &aac.adts(data).unwrap()),
                    _ => {
                        let (head, mut block) =
                            ([0x82 - u8::from(sample.is_video), 0, 0, u8::from(sample.is_key) << 7], vec![]);
                        ebml::put(&mut block, id::SIMPLE_BLOCK, &[&head, data].concat());
                        Cluster::new(Block::of(&block, pts).unwrap()).finish().into()
                    }
                });
            }
        }
        out
    }

    /// Finds each sample of a track in the output, and returns its decoding time and how far it has moved. Sound is
    /// played back to back, as browsers do.
    fn moves(&self, clip: &Clip, output: &[Sample], is_video: bool) -> Vec<(i64, i64)> {
        let mut track =
            output.iter().filter(|it| it.is_video == is_video).scan(None, |end: &mut Option<i64>, sample| {
                let time = end.filter(|_| !is_video).unwrap_or(sample.time_flicks);
                *end = Some(time + sample.duration_flicks);
                Some((time, sample))
            });
        // The encoder's priming may precede the first picture.
        let sent = self.sent(clip).into_iter().filter(|(ms, it)| it.is_video == is_video && (is_video || *ms >= 0));
        let find = |(ms, sent): &(i64, Sample)| {
            let found = track.find(|(_, sample)| sample.data.ends_with(&sent.data));
            (
                *ms,
                (found.unwrap_or_else(|| panic!("lost at {ms} ms, video: {is_video}")).0 - sent.time_flicks)
                    / FLICKS_PER_MS,
            )
        };
        sent.map(find).collect()
    }

    fn check(&self, clip: &Clip) {
        let cuts = cuts(clip.content_type, &self.stream(clip));
        let (log, output) = (log_of(clip.content_type, &[&cuts]), samples_of(clip.content_type, &cuts));
        let decode =
            |stream: &[u8]| run("ffprobe -v error -count_frames -show_entries stream=nb_read_frames -", stream);
        decode(&plain(&log));
        // MP4 gets a late sound track at the next key frame.
        let has_late_sound = clip.content_type == TS && self.absences[0].contains(&0);
        let mut from_start = self.clone();
        from_start.absences[0].end += if has_late_sound { 6_000 } else { 0 };
        let (sound, pictures) = (from_start.moves(clip, &output, false), self.moves(clip, &output, true));
        // The first picture may also be shown while it is late.
        for (ms, moved_ms) in pictures.into_iter().skip(1).filter(|(ms, _)| (ms - self.jump.0).abs() > 300) {
            let beside = sound.iter().find(|(sound_ms, _)| (sound_ms - ms).abs() < 30);
            assert!(beside.is_none_or(|it| (it.1 - moved_ms).abs() <= 50), "at {ms} ms: {moved_ms} and {beside:?}");
        }
        let played_ms = cuts.iter().map(|cut| i64::from(cut.duration_us)).sum::<i64>() / 1_000;
        assert!((LENGTH_MS - 300..LENGTH_MS + 2_000).contains(&played_ms), "{played_ms} ms");

        let segments = segments(&log);
        let listed_ms = segments.iter().map(|it| it.duration_flicks as i64).sum::<i64>() / FLICKS_PER_MS;
        assert!(
            listed_ms > LENGTH_MS - 9_000 && playlist::media("tv", &segments).contains("DURATION:8\n"),
            "{listed_ms}"
        );
        segments.chunk_by(|a, b| a.init == b.init).for_each(|part| _ = decode(&mp4(part)));
    }
}

fn check_encoders(content_type: &'static str, options: &str, cases: u32) {
    if !require_program("ffmpeg") {
        return;
    }
    let config = ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(55),
        max_shrink_iters: 0,
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    let clip = Clip::new(content_type, options);
    let check = |encoder: Encoder| {
        Encoder { sends_sets_alone: encoder.sends_sets_alone && options.contains("x264"), ..encoder }.check(&clip);
        Ok(())
    };
    TestRunner::new(config).run(&encoders(), check).unwrap();
}

#[test]
fn irregular_transport_stream_keeps_all_sound_and_pictures_in_sync() {
    check_encoders(TS, "-c:v libx264 -preset veryfast -b_strategy 0 -c:a aac -aac_coder fast -f mpegts", 48);
}

#[test]
fn irregular_matroska_keeps_all_sound_and_pictures_in_sync() {
    check_encoders(MATROSKA, "-c:v libx264 -preset ultrafast -c:a aac -aac_coder fast -f matroska", 24);
    check_encoders(MATROSKA, "-c:v libvpx-vp9 -deadline realtime -cpu-used 8 -c:a libopus -f webm", 24);
}

#[test]
fn small_faults_in_the_time_stamps_leave_no_lasting_error() {
    if !require_program("ffmpeg") {
        return;
    }
    let clip = Clip::new(TS, "-c:v libx264 -preset ultrafast -c:a aac -aac_coder fast -f mpegts");
    let restamps: [fn(bool, i64) -> i64; 6] = [
        |is_video, ms| ms + if is_video && ms == 10_120 { 1_000 } else { 0 },
        |is_video, ms| ms - if is_video && ms == 10_120 { 1_000 } else { 0 },
        |is_video, ms| ms + if !is_video && (500..521).contains(&(ms % 1_000)) { 100 } else { 0 },
        |is_video, ms| if is_video { ms } else { ms - ms % 107 * i64::from(ms > 0) },
        |is_video, ms| ms + if !is_video && ms > 10_000 { 3_000 } else { 0 },
        |is_video, ms| ms - if is_video && ms > 10_000 { 300 } else { 0 },
    ];
    for restamp in restamps {
        Encoder { restamp: Some(restamp), ..Encoder::default() }.check(&clip);
    }
    // The microphone's clock stops while it pauses.
    let restamp = |is_video: bool, ms| ms - if !is_video && ms > 10_000 { 2_500 } else { 0 };
    Encoder { absences: [10_000..12_500, 0..0], restamp: Some(restamp), ..Encoder::default() }.check(&clip);
}

#[test]
fn held_up_pictures_and_slow_reordered_ones_add_no_silence() {
    if !require_program("ffmpeg") {
        return;
    }
    let packets = |samples: &[Sample]| samples.iter().filter(|it| !it.is_video).count();
    let mut held = Clip::new(TS, "-c:v libx264 -preset ultrafast -c:a aac -aac_coder fast -f mpegts");
    held.samples.sort_by_key(|(ms, it)| if it.is_video && (10_000..15_000).contains(ms) { 15_000 } else { *ms });
    let sent = packets(&Vec::from_iter(held.samples.iter().map(|(_, sample)| sample.clone())));
    assert_eq!(packets(&samples_of(TS, &cuts(TS, &Encoder::default().stream(&held)))), sent);

    let inputs = "-f lavfi -i testsrc2=s=64x48:r=1:d=24 -f lavfi -i sine=r=48000:d=24";
    let slow = run(&format!("ffmpeg -v error {inputs} -c:v libx264 -g 8 -b_strategy 0 -c:a aac -f matroska -"), &[]);
    let slow = cuts(MATROSKA, &slow);
    let count = packets(&samples_of(MATROSKA, &slow));
    assert!(count.abs_diff(24 * 48_000 / 1_024) < 5, "{count}");
    assert!(slow.iter().map(|cut| cut.duration_us).sum::<u32>().abs_diff(24_000_000) < 1_100_000);
}

fn warnings(cuts: &[Cut]) -> Vec<Warning> {
    let mut monitor = Monitor::default();
    monitor.set_format(&"mpegts h264 64x48".into());
    for cut in cuts {
        if cut.kind == FrameKind::Header {
            monitor.set_header(&cut.data);
        }
        monitor.push(cut);
    }
    monitor.warnings()
}

#[test]
fn missing_and_unjoinable_pictures_are_reported() {
    if !require_program("ffmpeg") {
        return;
    }
    let options = "-c:v libx264 -preset ultrafast -c:a aac -aac_coder fast -f mpegts";
    let clip = Clip::new(TS, options);
    let without = |pictures| cuts(TS, &Encoder { absences: [0..0, pictures], ..Encoder::default() }.stream(&clip));
    assert_eq!(warnings(&without(0..6_000)), []);
    assert_eq!(warnings(&without(0..LENGTH_MS)), [Warning::NoPicture]);
    assert_eq!(warnings(&without(9_000..20_000)), [Warning::StillPicture]);
    let refreshing = Clip::new(TS, &format!("-x264-params intra-refresh=1 {options}"));
    assert_eq!(warnings(&cuts(TS, &Encoder::default().stream(&refreshing))), [Warning::NoIdrPictures]);
}

#[test]
fn target_duration_holds_whatever_the_key_frames() {
    if !require_program("ffmpeg") {
        return;
    }
    for (keys, cuts_between_keys) in [("0,8.3,13,21.3,23.5,31.8", false), ("0,3,11.2,30", true)] {
        let options = format!("-c:v libx264 -preset veryfast -g 999 -force_key_frames {keys} -c:a aac -f mpegts");
        let log = log_of(TS, &[&cuts(TS, &Encoder::default().stream(&Clip::new(TS, &options)))]);
        let segments = segments(&log);
        assert!(segments.len() >= 4 && playlist::media("tv", &segments).contains("TARGETDURATION:8\n"), "{keys}");
        assert_eq!(segments.iter().any(|it| !it.mark.video.is_empty()), cuts_between_keys, "{keys}");
        let listing =
            run("ffprobe -v warning -select_streams v -show_entries frame=pts_time -of csv=p=0 -", &mp4(&segments));
        let times = String::from_utf8(listing).unwrap();
        let times: Vec<f64> = times.lines().filter_map(|line| line.split(',').next()?.parse().ok()).collect();
        // The last segment may end within a run of reordered pictures.
        assert!(
            times.len() > 700 && times[..times.len() - 4].windows(2).all(|two| (two[1] - two[0] - 0.04).abs() < 0.001)
        );
    }
}

#[test]
fn wild_time_stamps_use_bounded_memory() {
    let (mut muxer, mut parser) = (TsMuxer::new(Some(AudioCodec::Aac)), Parser::new(TS));
    let (aac, slice) = (AacConfig::parse(&AAC).unwrap(), [&[0x65][..], &[0x88; 2_000_000]].concat());
    let key = h264::length_prefixed(&[blank::H264_UNITS[0], blank::H264_UNITS[1], &slice], 4);
    parser.push(&muxer.picture(&AvcConfig::default(), 0, 0, &key).unwrap().into());
    let input = (0..300).flat_map(|step| muxer.audio(step * 3_900, &aac.adts(&[1; 9]).unwrap())).collect::<Bytes>();
    let bytes: usize = parser.push(&input).iter().map(|cut| cut.data.len()).sum();
    assert!((2_000_000..32 << 20).contains(&bytes), "{bytes}");
}

#[test]
fn he_aac_is_named_in_the_playlist_and_in_the_mp4() {
    if !require_program("ffmpeg") {
        return;
    }
    let clip = Clip::new(TS, "-c:v libx264 -preset ultrafast -c:a aac -ar 24000 -f mpegts");
    let explicit: [&[u8]; 2] = [&[0x2b, 0x09, 0x88, 0], &[0xeb, 0x09, 0x88, 0]];
    for (config, name) in explicit.into_iter().zip([5, 29]).chain([(&[0x13, 0x08, 0x56, 0xe5, 0x98][..], 5)]) {
        let (aac, mut muxer) = (AacConfig::parse(config).unwrap(), TsMuxer::new(None));
        muxer.set_audio(AudioCodec::Aac, Some(aac));
        let stream = clip.samples.iter().flat_map(|(ms, sample)| match sample.is_video {
            true => muxer.picture(&AvcConfig::default(), *ms, *ms, &sample.data).unwrap(),
            false => muxer.audio(*ms, &aac.adts(&sample.data).unwrap()),
        });
        let segments = segments(&log_of(TS, &[&cuts(TS, &stream.collect::<Vec<_>>())]));
        let format = run(
            "ffprobe -v error -count_packets -select_streams a -show_entries stream=sample_rate -of csv=p=0 -",
            &mp4(&segments),
        );
        assert_eq!(format, b"48000\n");
        assert!(playlist::multivariant(&[("tv".into(), segments)]).contains(&format!("mp4a.40.{name}\"")));
    }
}
