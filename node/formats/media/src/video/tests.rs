use std::time::Duration;

use autoradio_skip::require_program;

use super::*;
use crate::{
    AudioCodec, Container, Cut, Detector, EpochKind, EpochSource, EpochStart, FLICKS_PER_S, Format, FrameKind, Splicer,
    hls::{SegmentLength, SegmentTracks, Segmenter, playlist},
    video_testing::*,
};

const TS: &str = "video/mp2t";
const MATROSKA: &str = "video/x-matroska";
/// With reordered pictures, as in OBS's default settings.
const H264: &str = "-c:v libx264 -preset veryfast -b_strategy 0 -c:a aac";

fn ts(options: &str) -> Vec<Cut> {
    cuts(TS, &clip(&format!("{H264} {options} -f mpegts")))
}

fn seconds(cuts: &[Cut]) -> f64 {
    cuts.iter().map(|cut| f64::from(cut.duration_us) / 1e6).sum()
}

/// The sources of a mount whose origin dies eight times between key frames.
fn interrupted(cuts: &[Cut]) -> Vec<&[Cut]> {
    let keys: Vec<_> = (0..cuts.len()).filter(|at| cuts[*at].kind == FrameKind::Join).collect();
    (0..8).map(|death| &cuts[..keys[1 + death % 3] + 1 + death % 2]).chain([cuts]).collect()
}

#[test]
fn skipped_time_moves_the_time_stamps_and_the_segment_numbers() {
    if !require_program("ffmpeg") {
        return;
    }
    for (content_type, format) in [(TS, "mpegts"), (MATROSKA, "matroska")] {
        let (cuts, skipped) = (cuts(content_type, &clip(&format!("{H264} -f {format}"))), Duration::from_secs(30));
        let mut log = log_of(content_type, &[&cuts]);
        let (mut splicer, mut segmenter) = (
            Splicer::new(2, content_type, &log),
            Segmenter::new(&log, content_type, SegmentLength::Standard, 0, false),
        );
        splicer.skip(skipped);
        segmenter.skip(skipped);
        let frames = Vec::from_iter(cuts.into_iter().flat_map(|cut| splicer.push(cut)));
        let mark = &segmenter.push(&frames, 0)[0];
        assert_eq!((mark.number, mark.frame, mark.discontinuity), (105, frames[0].position, 0), "{format}");
        log.begin_epoch(EpochStart::new(2, content_type, log.newest())).unwrap();
        frames.into_iter().for_each(|frame| log.append(frame).unwrap());
        let times = run("ffprobe -v error -select_streams v -show_entries packet=pts_time -of csv=p=0 -", &plain(&log));
        let times = String::from_utf8(times).unwrap();
        let times: Vec<f64> = times.lines().filter_map(|line| line.trim_end_matches(',').parse().ok()).collect();
        assert!((times[100] - times[0] - 34.0).abs() < 0.2, "{format}: {times:?}");
    }
}

#[test]
fn every_format_continues_in_sync_after_a_reconnect() {
    if !require_program("ffmpeg") {
        return;
    }
    for (content_type, options, codecs) in [
        (TS, format!("{H264} -f mpegts"), Some("avc1.64000a,mp4a.40.2")),
        (MATROSKA, format!("{H264} -f matroska"), Some("avc1.64000a,mp4a.40.2")),
        (MATROSKA, "-c:v libvpx -c:a libvorbis -f webm".into(), None),
        (MATROSKA, "-c:v libvpx-vp9 -deadline realtime -c:a libopus -f webm".into(), Some("vp09.00.30.08,Opus")),
        (MATROSKA, "-c:v libsvtav1 -preset 12 -s 64x64 -c:a libopus -f webm".into(), Some("av01.0.00M.08,Opus")),
    ] {
        println!("{options}");
        let cuts = cuts(content_type, &clip(&options));
        assert!((seconds(&cuts) - 4.0).abs() < 0.15, "{}", seconds(&cuts));
        assert_eq!(cuts.iter().filter(|cut| cut.kind == FrameKind::Join).count(), 4);
        let log = log_of(content_type, &interrupted(&cuts));
        assert_eq!(log.frames().filter(|frame| frame.kind == FrameKind::Header).count(), 1);
        assert!(check_playback(&plain(&log)) > 475);
        assert_eq!(SegmentTracks::of(&log).is_some(), codecs.is_some());
        let (segments, Some(codecs)) = (segments(&log), codecs) else { continue };
        assert!(check_playback(&mp4(&segments)) > 375);
        assert!(
            segments
                .windows(2)
                .all(|two| two[0].mark.start_flicks + two[0].duration_flicks == two[1].mark.start_flicks)
        );
        let media = playlist::media("tv", &segments);
        assert!(
            media.contains("TARGETDURATION:8\n") && media.contains("tv/102.m4s") && !media.contains("DISCONTINUITY\n")
        );
        let variants = playlist::multivariant(&[("tv.m3u8".into(), segments)]);
        assert!(variants.contains(&format!("CODECS=\"{codecs}\",RESOLUTION=64x")), "{variants}");
    }
}

#[test]
fn length_of_trailing_junk_does_not_change_the_frames() {
    if !require_program("ffmpeg") {
        return;
    }
    let stream = clip(&format!("{H264} -f mpegts"));
    let with_junk = |bytes| cuts(TS, &[&stream[..], &vec![0; bytes]].concat());
    assert!((200..2_000).step_by(200).all(|bytes| with_junk(bytes) == with_junk(1)));
}

#[test]
fn sender_that_resumes_at_any_frame_changes_no_byte() {
    if !require_program("ffmpeg") {
        return;
    }
    for (content_type, muxer) in [(TS, "mpegts"), (MATROSKA, "matroska")] {
        let cuts = cuts(content_type, &clip(&format!("{H264} -r 30000/1001 -ar 44100 -f {muxer}")));
        // The earlier source makes the sender's time stamps differ from the log's.
        let steady = log_of(content_type, &[&cuts[..25], &cuts, &cuts, &cuts]);
        let single: Vec<_> = cuts[1..].iter().map(|cut| [cuts[0].clone(), cut.clone()]).collect();
        let sources = [&cuts[..25]].into_iter().chain(single.iter().map(|it| &it[..])).chain([&cuts[..]; 2]);
        let resumed = log_of(content_type, &sources.collect::<Vec<_>>());
        assert!(plain(&resumed) == plain(&steady), "{muxer}");
        assert!(mp4(&segments(&resumed)) == mp4(&segments(&steady)), "{muxer}");
    }
}

#[test]
fn another_h264_encoder_continues_the_stream() {
    if !require_program("ffmpeg") {
        return;
    }
    for (content_type, muxer, other) in [
        (TS, "mpegts", "-map 1 -map 0 -mpegts_start_pid 65 -mpegts_m2ts_mode 0 -s 96x64"),
        (MATROSKA, "matroska", "-color_range tv -colorspace bt709"),
    ] {
        let first = cuts(content_type, &clip(&format!("{H264} -f {muxer}")));
        let second = cuts(content_type, &clip(&format!("{H264} -profile:v baseline {other} -f {muxer}")));
        let log = log_of(content_type, &[&first, &second, &first]);
        assert!(log.frames().all(|frame| log.change(&frame).is_none()));
        let count =
            "ffprobe -v error -count_frames -select_streams v -show_entries stream=nb_read_frames -of csv=p=0 -";
        assert!(run(count, &plain(&log)).starts_with(b"300"));
        let media = playlist::media("tv", &segments(&log));
        assert_eq!(media.matches("#EXT-X-DISCONTINUITY\n#EXT-X-MAP").count(), 1, "{media}");
    }
}

#[test]
fn fallback_that_a_copy_inserts_is_only_in_the_plain_stream() {
    if !require_program("ffmpeg") {
        return;
    }
    for (content_type, muxer, other) in [(TS, "mpegts", "-s 96x64"), (MATROSKA, "matroska", "")] {
        let source = cuts(content_type, &clip(&format!("{H264} -f {muxer}")));
        let fallback = cuts(content_type, &clip(&format!("{H264} -profile:v baseline {other} -f {muxer}")));
        let (origin, mut copy) = (log_of(content_type, &[&source, &[], &source]), log_of(content_type, &[&source]));
        let mut splicer = Splicer::new(2, content_type, &copy);
        let inserted = Vec::from_iter(fallback.iter().chain(&source[..1]).flat_map(|cut| splicer.push(cut.clone())));
        assert_eq!(Segmenter::marks_after(&copy, &inserted, 0), []);
        let filler = EpochSource { kind: EpochKind::Silence, ..EpochSource::default() };
        copy.begin_epoch(copy.next_epoch(2, content_type, filler, false)).unwrap();
        copy.begin_epoch(EpochStart::new(3, content_type, None)).unwrap();
        for frame in inserted.into_iter().chain(origin.frames().filter(|frame| frame.position.epoch == 3)) {
            copy.append(frame).unwrap();
            origin.marks().for_each(|mark| copy.push_mark(mark.clone()));
        }
        let [own, theirs] = [&copy, &origin].map(|log| log.header_for(log.newest().unwrap()).unwrap().data);
        assert_eq!(own, theirs, "{muxer}");
        assert!(plain(&copy).len() > plain(&origin).len());
        assert!(mp4(&segments(&copy)) == mp4(&segments(&origin)), "{muxer}");
    }
}

#[test]
fn clock_that_wraps_or_jumps_gives_one_timeline() {
    if !require_program("ffmpeg") {
        return;
    }
    // The 33-bit clock wraps at 95,443.7 s.
    let clips = [95_440, 0, 0, 5_000].map(|start| clip(&format!("{H264} -output_ts_offset {start} -f mpegts")));
    let log = log_of(TS, &[&cuts(TS, &clips.concat())]);
    assert_eq!(check_playback(&plain(&log)), 400);
    assert_eq!(check_playback(&mp4(&segments(&log))), 300);
}

#[test]
fn transport_stream_is_found_after_junk_and_starts_at_a_key_frame() {
    if !require_program("ffmpeg") {
        return;
    }
    let stream = clip(&format!("{H264} -f mpegts"));
    let with_time_codes: Vec<u8> = stream.chunks(188).flat_map(|packet| [&[0; 4], packet].concat()).collect();
    assert_eq!(cuts(TS, &with_time_codes)[..40], cuts(TS, &stream)[..40]);
    let mut detector = Detector::new(TS);
    let found = stream[3_001..].chunks(500).find_map(|chunk| detector.push(&stream.slice_ref(chunk))).unwrap();
    assert_eq!(found.parser.describe().to_string(), "mpegts h264 64x48 + aac 48000 Hz mono");
    assert_eq!(check_playback(&plain(&log_of(TS, &[&cuts(TS, &stream[3_001..])]))), 75);
}

#[test]
fn other_codecs_in_a_transport_stream_are_timed_but_have_no_hls() {
    if !require_program("ffmpeg") {
        return;
    }
    let mpeg2 = clip("-c:v mpeg2video -c:a mp2 -f mpegts");
    let passed = cuts(TS, &mpeg2);
    assert!((seconds(&passed) - 4.0).abs() < 0.15);
    assert!(plain(&log_of(TS, &[&passed])) == mpeg2);
    assert_eq!(SegmentTracks::of(&log_of(TS, &[&ts(""), &passed])), None);
    for (options, audio, has_hls) in
        [("-c:a mp2", " + mp2 48000 Hz mono", false), ("-c:a ac3", " + ac3", false), ("-an", "", true)]
    {
        let cuts = ts(options);
        let log = log_of(TS, &[&cuts, &cuts]);
        assert_eq!(Format::of(&log).unwrap().describe().to_string(), format!("mpegts h264 64x48{audio}"));
        assert_eq!(segments(&log).len(), usize::from(has_hls));
        assert!(has_hls || check_playback(&plain(&log_of(TS, &[&cuts]))) == 100);
    }
}

#[test]
fn muxer_output_holds_the_same_samples() {
    if !require_program("ffmpeg") {
        return;
    }
    let samples = |cuts: &[Cut]| -> Vec<Sample> {
        let mut demuxer = Demuxer::default();
        log_of(TS, &[cuts]).frames().flat_map(|frame| demuxer.push(Container::Ts, &frame)).collect()
    };
    let (avc, aac) =
        (AvcConfig::parse(&[1, 0, 0, 0, 0xff, 0xe0, 0]).unwrap(), AacConfig::parse(&[0x11, 0x88]).unwrap());
    let (original, mut muxer) = (samples(&ts("-bf 0")), TsMuxer::new(Some(AudioCodec::Aac)));
    let muxed = original.iter().flat_map(|sample| match sample.time_flicks * 1_000 / FLICKS_PER_S as i64 {
        ms if sample.is_video => muxer.picture(&avc, ms, ms, &sample.data).unwrap(),
        ms => muxer.audio(ms, &aac.adts(&sample.data).unwrap()),
    });
    let remuxed = samples(&cuts(TS, &muxed.collect::<Vec<_>>()));
    for is_video in [true, false] {
        let data =
            |all: &[Sample]| Vec::from_iter(all.iter().filter(|it| it.is_video == is_video).map(|it| it.data.clone()));
        assert_eq!(data(&remuxed), data(&original));
    }
    assert_eq!(muxer.picture(&avc, 0, 0, &[0, 0, 0, 9, 0x65]), None);
}
