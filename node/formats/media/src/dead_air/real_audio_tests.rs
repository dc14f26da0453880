//! Runs the watch on ffmpeg's encodings of tones, hiss and recordings.

use std::{process::Command, time::Duration};

use bytes::Bytes;

use super::{DeadAir, SilenceWatch};
use crate::{Container, Cut, Parser};

const LIMIT: Duration = Duration::from_secs(30);
const PICTURE: &str = "-f lavfi -i color=s=32x32:r=5 -shortest -g 5";
/// The content type and ffmpeg's options.
const FORMATS: [(&str, &str); 11] = [
    ("audio/mpeg", "-ac 2 -b:a 128k -f mp3"),
    ("audio/aac", "-ac 2 -c:a aac -b:a 96k -f adts"),
    ("audio/ogg", "-ac 2 -c:a libopus -b:a 96k -f ogg"),
    ("audio/mpeg", "-ac 1 -ar 22050 -b:a 24k -f mp3"),
    ("audio/ogg", "-ac 1 -c:a libopus -b:a 16k -application voip -f ogg"),
    ("audio/ogg", "-ac 2 -c:a libvorbis -f ogg"),
    ("audio/mpeg", "-ac 2 -c:a mp2 -f mp2"),
    ("audio/webm", "-ac 2 -c:a libopus -live 1 -cluster_time_limit 300 -f webm"),
    ("audio/ogg", "-ac 2 -c:a flac -sample_fmt s32 -f ogg"),
    ("audio/flac", "-ac 1 -sample_fmt s16 -f flac"),
    ("video/mp2t", "-c:v libx264 -preset ultrafast -c:a aac -f mpegts"),
];

fn ffmpeg(input: &[&str], options: &str) -> Bytes {
    let output = Command::new("ffmpeg")
        .args(["-v", "error", "-nostdin"])
        .args(input)
        .args(options.split_whitespace())
        .arg("-")
        .output()
        .unwrap();
    assert!(output.status.success(), "{options}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout.into()
}

fn frames(content_type: &str, stream: &Bytes) -> Vec<Cut> {
    let mut parser = Parser::new(content_type);
    [parser.push(stream), parser.finish()].concat()
}

/// The time and the measured silence after each frame.
fn watch(content_type: &str, cuts: &[Cut], limit: Duration) -> Vec<(f64, f64)> {
    let (mut watch, mut time_s) = (SilenceWatch::default(), 0.0);
    let readings = Vec::from_iter(cuts.iter().map(|cut| {
        watch.push(Container::of_mime(content_type), cut, limit);
        time_s += f64::from(cut.duration_us) / 1e6;
        (time_s, watch.silence().unwrap_or_default().as_secs_f64())
    }));
    assert!(!watch.is_blind(), "{content_type}");
    readings
}

#[test]
fn hiss_is_dated_in_every_format_and_a_quiet_tone_ends_it() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let signal = "aevalsrc='sin(2765*t)*(lt(t,1)/4+gt(t,10)/100)+(random(0)-0.5)/1000':s=48000:d=12";
    for (content_type, options) in FORMATS {
        let picture = if content_type == "video/mp2t" { PICTURE } else { "" };
        let cuts = frames(content_type, &ffmpeg(&["-f", "lavfi", "-i", signal], &format!("{picture} {options}")));
        for limit in [LIMIT, Duration::from_secs(2)] {
            let readings = watch(content_type, &cuts, limit);
            let (time_s, silent_s) = *readings.iter().rfind(|(time_s, _)| *time_s < 9.9).unwrap();
            assert!((time_s - silent_s - 1.0).abs() < 0.6, "{options}: {silent_s} s of silence after {time_s} s");
            assert!(
                readings.iter().all(|(time_s, silent_s)| *time_s < 11.1 || *silent_s == 0.0),
                "{options}: {readings:?}"
            );
        }
    }
}

/// The longest silence that a decoder of the whole stream finds.
fn longest_silence_s(input: &[&str], volume: &str) -> f64 {
    let (pcm, mut detector) = (ffmpeg(input, &format!("{volume} -ac 2 -ar 8000 -f s16le")), DeadAir::default());
    pcm.chunks(3_200).map(|chunk| detector.push(chunk)).max().unwrap_or_default().as_secs_f64()
}

/// `docs/architecture/audio.md` names the packages with the recordings.
#[test]
#[ignore = "needs a folder of recordings in AUTORADIO_RECORDINGS"]
fn recordings_are_not_taken_for_silence() {
    let (mut longest_s, mut total_s) = (0_f64, 0.0);
    for file in std::fs::read_dir(std::env::var_os("AUTORADIO_RECORDINGS").unwrap()).unwrap() {
        let path = file.unwrap().path();
        let input = ["-i", path.to_str().unwrap(), "-vn"];
        for volume in ["", "-af volume=-15dB"] {
            let expected_s = longest_silence_s(&input, volume);
            for (content_type, options) in &FORMATS[..3] {
                let readings =
                    watch(content_type, &frames(content_type, &ffmpeg(&input, &format!("{volume} {options}"))), LIMIT);
                let found_s = readings.iter().map(|(_, silent_s)| *silent_s).fold(0.0, f64::max);
                assert!(
                    found_s < LIMIT.as_secs_f64() / 2.0,
                    "{input:?} {volume} {options}: {found_s} s, and ffmpeg finds {expected_s} s"
                );
                (longest_s, total_s) = (longest_s.max(found_s), total_s + readings.last().unwrap().0);
            }
        }
    }
    println!("the longest silence in {total_s:.0} s of audio lasts {longest_s:.1} s");
}
