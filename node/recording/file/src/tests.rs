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
            let kind = if cut.kind == FrameKind::Header { Kind::Header } else { Kind::Join };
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
fn video_and_empty_ranges_are_errors() {
    if !require_program("ffmpeg") {
        return;
    }
    let video = "-f lavfi -i color=size=16x16:rate=1:duration=6 -c:a libopus -c:v libvpx -f webm";
    assert!(matches!(download(&[("video/webm", video)], 0..5), Err(DownloadError::NotAudio(_))));
    assert!(matches!(download(&[("audio/mpeg", "-f mp3")], 20..30), Err(DownloadError::Empty)));
}
