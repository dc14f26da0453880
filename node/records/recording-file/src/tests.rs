//! Writes files from streams that ffmpeg encodes, and checks them with ffprobe, ffmpeg and mpv.

use std::{ops::Range, path::Path, process::Command};

use autoradio_media::{FrameKind, Parser};
use autoradio_proto::admin::{RecordedFrame, RecordedFrames, recorded_frame::Kind};
use autoradio_skip::require_program;
use tempfile::NamedTempFile;

use crate::{Download, DownloadError, Written};

const START_MS: u64 = 1_800_000_000_000;
const SOURCE_S: u64 = 6;

fn run(program: &str, arguments: &str, file: Option<&Path>) -> Vec<u8> {
    let arguments = arguments.split(' ').map(|it| if it == "FILE" { file.unwrap().as_os_str() } else { it.as_ref() });
    let output = Command::new(program).args(arguments).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && errors.is_empty(), "{program}: {errors}");
    output.stdout
}

/// Sends one source after another. Source number N plays a tone of N × 500 Hz.
fn download(sources: &[(&str, &str)], range_s: Range<u64>) -> Result<(NamedTempFile, Written), DownloadError> {
    let mut download = Download::new(START_MS + range_s.start * 1_000..START_MS + range_s.end * 1_000)?;
    let mut time_us = START_MS * 1_000;
    for (number, (content_type, options)) in (1..).zip(sources) {
        let tone = format!("sine={}:duration={SOURCE_S}", number * 500);
        let stream = run("ffmpeg", &format!("-v error -f lavfi -i {tone} {options} -"), None);
        let mut parser = Parser::new(content_type);
        download.start(content_type);
        for cut in [parser.push(&stream.into()), parser.finish()].concat() {
            let kind = match cut.kind {
                FrameKind::Header => Kind::Header,
                FrameKind::Join => Kind::Join,
                _ => Kind::Continue,
            };
            let frame = RecordedFrame { kind: kind.into(), duration_us: cut.duration_us, data: cut.data };
            download.push(RecordedFrames { time_ms: time_us / 1_000, frames: vec![frame] })?;
            time_us += u64::from(cut.duration_us);
        }
    }
    let mut file = NamedTempFile::new().unwrap();
    let written = download.finish(&mut file)?;
    Ok((file, written))
}

fn decode(file: &Path, options: &str) -> Vec<i16> {
    let pcm = run("ffmpeg", &format!("-v error {options} -i FILE -ac 1 -ar 8000 -f s16le -"), Some(file));
    pcm.chunks(2).map(|sample| i16::from_le_bytes([sample[0], sample[1]])).collect()
}

/// Checks a file that holds 4 s of the first source and 4 s of the second.
fn check(case: &str, file: &Path, written: &Written) {
    let stated = run("ffprobe", "-v warning -show_entries format=duration -of csv=p=0 FILE", Some(file));
    let stated_s: f64 = String::from_utf8(stated).unwrap().trim().parse().unwrap();
    let decoded_s = decode(file, "-err_detect crccheck").len() as f64 / 8_000.0;
    for length_s in [stated_s, decoded_s, written.duration.as_secs_f64()] {
        assert!((length_s - 8.0).abs() < 0.15, "{case}: stated {stated_s}, decoded {decoded_s}, {written:?}");
    }
    // After a seek, MP3 is silent until the decoder has refilled its bit reservoir. The first half second is skipped.
    let after_seek = decode(file, "-ss 4.2 -t 1.5");
    let tone_hz = after_seek[4_000..].windows(2).filter(|pair| pair[0] < 0 && pair[1] >= 0).count();
    assert!((900..1_100).contains(&tone_hz), "{case}: {tone_hz} Hz after the seek");
    // ffmpeg logs an error for a seek to the last page of Ogg FLAC, also in its own files.
    let mpv = "--no-config --ao=null --ao-null-untimed --msg-level=all=error --start=5 FILE";
    assert_eq!(String::from_utf8_lossy(&run("mpv", mpv, Some(file))), "", "{case}");
}

#[test]
fn every_format_gives_a_seekable_file_of_the_right_length_across_sources() {
    if !require_program("ffmpeg") || !require_program("mpv") {
        return;
    }
    for (content_type, first, second, extension) in [
        ("audio/mpeg", "-b:a 320k -ac 2 -f mp3", "-q:a 7 -f mp3", "mp3"),
        ("audio/aac", "-b:a 16k -f adts", "-b:a 128k -f adts", "m4a"),
        ("audio/ogg", "-c:a libvorbis -f ogg", "-c:a libvorbis -f ogg", "ogg"),
        ("audio/ogg", "-c:a libopus -f ogg", "-c:a libopus -frame_duration 60 -f ogg", "opus"),
        ("audio/ogg", "-c:a flac -f ogg", "-c:a flac -frame_size 1000 -f ogg", "ogg"),
        ("audio/flac", "-f flac", "-frame_size 1000 -f flac", "flac"),
        ("audio/webm", "-c:a libopus -f webm", "-c:a libopus -b:a 24k -f webm", "webm"),
        ("audio/webm", "-c:a libvorbis -f webm", "-c:a libvorbis -f webm", "webm"),
        ("audio/x-matroska", "-c:a flac -f matroska", "-c:a flac -f matroska", "mka"),
    ] {
        let (file, written) = download(&[(content_type, first), (content_type, second)], 2..10).unwrap();
        assert_eq!((written.extension, written.format_changed_ms), (extension, None), "{first}");
        check(first, file.path(), &written);
    }
}

#[test]
fn parts_of_different_formats_are_converted() {
    if !require_program("ffmpeg") || !require_program("mpv") {
        return;
    }
    for sources in [
        [("audio/ogg", "-c:a libvorbis -q:a 0 -f ogg"), ("audio/ogg", "-c:a libvorbis -q:a 8 -ac 2 -f ogg")],
        [("audio/mpeg", "-ar 48000 -f mp3"), ("audio/mpeg", "-ar 22050 -f mp3")],
        [("audio/aac", "-f adts"), ("audio/ogg", "-c:a libopus -f ogg")],
    ] {
        let (file, written) = download(&sources, 2..10).unwrap();
        let changed_ms = written.format_changed_ms.unwrap();
        assert!(changed_ms.abs_diff(START_MS + SOURCE_S * 1_000) < 150, "{sources:?}");
        check(sources[0].1, file.path(), &written);
    }
}

#[test]
fn video_gives_one_seekable_file_across_sources_and_formats() {
    if !require_program("ffmpeg") {
        return;
    }
    let video = |size, codecs| format!("-f lavfi -i testsrc={size}:rate=10:duration=6 -pix_fmt yuv420p -g 10 {codecs}");
    let ts = |size| ("video/mp2t", video(size, "-c:v libx264 -preset ultrafast -c:a aac -f mpegts"));
    let mkv = |preset| ("video/x-matroska", video("64x36", "-c:v libx264 -c:a aac -f matroska -preset ") + preset);
    let webm = || ("video/webm", video("64x36", "-c:v libvpx -deadline realtime -c:a libopus -f webm"));
    for (first, second, extension, is_converted) in [
        (ts("64x36"), ts("64x36"), "mp4", false),
        (mkv("ultrafast"), mkv("veryfast"), "mp4", false),
        (webm(), webm(), "webm", false),
        (ts("64x36"), ts("32x32"), "mp4", true),
        (webm(), ("audio/mpeg", "-f mp3".into()), "webm", true),
    ] {
        let (file, written) = download(&[(first.0, &first.1), (second.0, &second.1)], 0..10).unwrap();
        let case = format!("{first:?} {second:?} {written:?}");
        assert_eq!((written.extension, written.format_changed_ms.is_some()), (extension, is_converted), "{case}");
        let entries = "-v error -select_streams v -show_entries frame=key_frame,width:format=duration -of csv=p=0 FILE";
        let listed = String::from_utf8(run("ffprobe", entries, Some(file.path()))).unwrap();
        let mut pictures: Vec<_> = listed.split_whitespace().collect();
        let stated_s: f64 = pictures.pop().unwrap().parse().unwrap();
        assert!((stated_s - 10.0).abs() < 0.5 && pictures.len() >= 97, "{case}: {stated_s} s, {}", pictures.len());
        assert!(pictures[0].starts_with("1,") && pictures.iter().all(|it| it.contains(",64")), "{case}");
        let after_seek = decode(file.path(), "-ss 7.5 -t 1");
        let tone_hz = after_seek.windows(2).filter(|pair| pair[0] < 0 && pair[1] >= 0).count();
        assert!((900..1_100).contains(&tone_hz), "{case}: {tone_hz} Hz after the seek");
    }
}

#[test]
fn unknown_codecs_and_empty_ranges_are_errors() {
    if !require_program("ffmpeg") {
        return;
    }
    assert!(matches!(download(&[("video/mp2t", "-f mpegts")], 0..5), Err(DownloadError::NotAudio(_))));
    assert!(matches!(download(&[("audio/mpeg", "-f mp3")], 20..30), Err(DownloadError::Empty)));
}
