//! Splices silence and renditions into streams of every audio format, and decodes the result with ffmpeg.

use std::{
    io::Write as _,
    process::{Command, Stdio},
    time::Duration,
};

use bytes::Bytes;

use crate::{Cut, Encoding, EpochStart, Format, LogLimits, MountLog, Parser, Silence, Splicer};

const OGG: &str = "application/ogg";
const WEBM: &str = "audio/webm";
/// The rate at which the result is measured.
const DECODED_HZ: usize = 8_000;
/// −50 dBFS, the threshold of dead air.
const SILENT_MAX: u16 = 104;

/// Each stream's MIME type, channel layout and encoder options. FLAC and Speex end with a whole packet, because ffmpeg
/// complains about a partial one.
const STREAMS: &[(&str, &str, &str)] = &[
    ("audio/mpeg", "stereo", "-ar 44100 -c:a libmp3lame -f mp3"),
    ("audio/mpeg", "mono", "-ar 8000 -c:a libmp3lame -q:a 5 -f mp3"),
    ("audio/mpeg", "stereo", "-ar 48000 -c:a mp2 -b:a 384k -f mp2"),
    ("audio/aac", "mono", "-ar 22050 -c:a aac -f adts"),
    ("audio/aac", "stereo", "-ar 44100 -c:a aac -f adts"),
    ("audio/aac", "3.0", "-c:a aac -f adts"),
    ("audio/aac", "4.0", "-c:a aac -f adts"),
    ("audio/aac", "5.0", "-c:a aac -f adts"),
    ("audio/aac", "5.1", "-c:a aac -f adts"),
    ("audio/aac", "7.1", "-c:a aac -f adts"),
    (OGG, "stereo", "-ar 44100 -c:a libvorbis -q:a 5 -f ogg"),
    (OGG, "5.1", "-c:a libvorbis -f ogg"),
    (OGG, "stereo", "-c:a libopus -f ogg"),
    (OGG, "quad", "-c:a libopus -f ogg"),
    (OGG, "5.1", "-c:a libopus -f ogg"),
    (OGG, "stereo", "-c:a flac -f ogg"),
    (OGG, "mono", "-ar 8000 -c:a libspeex -f ogg"),
    (OGG, "stereo", "-ar 32000 -c:a libspeex -vad 1 -frames_per_packet 2 -f ogg"),
    ("audio/flac", "stereo", "-c:a flac -frame_size 4096 -f flac"),
    ("audio/flac", "5.1", "-ar 96000 -c:a flac -frame_size 8192 -sample_fmt s32 -f flac"),
    (WEBM, "stereo", "-c:a libopus -f webm"),
    (WEBM, "mono", "-ar 24000 -c:a libopus -application lowdelay -f webm"),
    (WEBM, "stereo", "-ar 44100 -c:a libvorbis -f webm"),
    (WEBM, "stereo", "-c:a flac -f matroska"),
    (WEBM, "stereo", "-c:a aac -f matroska"),
    (WEBM, "stereo", "-c:a libmp3lame -f matroska"),
];

/// ffmpeg's output, and its error messages.
fn ffmpeg(options: &str, input: &[u8]) -> (Bytes, String) {
    let mut command = Command::new("ffmpeg");
    command.args(["-v", "error"]).args(options.split_whitespace()).arg("pipe:1");
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let output = std::thread::scope(|scope| {
        scope.spawn(move || stdin.write_all(input).unwrap());
        child.wait_with_output().unwrap()
    });
    (output.stdout.into(), String::from_utf8_lossy(&output.stderr).into_owned())
}

/// One second of a tone on every channel.
fn tone(layout: &str, options: &str) -> Bytes {
    let (data, errors) =
        ffmpeg(&format!("-f lavfi -i aevalsrc=sin(2765*t)/4:c={layout}:s=48000:d=1.024 {options}"), &[]);
    assert_eq!(errors, "", "{options}");
    data
}

fn cuts(content_type: &str, data: &Bytes) -> Vec<Cut> {
    let mut parser = Parser::new(content_type);
    [parser.push(data), parser.finish()].concat()
}

/// Appends frames as a new epoch, as an origin does.
fn splice(log: &mut MountLog, content_type: &str, cuts: Vec<Cut>) {
    let epoch = log.newest().map_or(1, |newest| newest.epoch + 1);
    let mut splicer = Splicer::new(epoch, content_type, log);
    log.begin_epoch(EpochStart::new(epoch, content_type, log.newest())).unwrap();
    cuts.into_iter().flat_map(|cut| splicer.push(cut)).for_each(|frame| log.append(frame).unwrap());
}

fn log_of(content_type: &str, data: &Bytes) -> MountLog {
    let mut log = MountLog::new(LogLimits::default());
    splice(&mut log, content_type, cuts(content_type, data));
    log
}

/// Decodes the whole log as one connection, and checks that it plays as long as its frames claim.
fn decode(log: &MountLog, case: &str) -> Vec<i16> {
    let stream: Vec<u8> = log.frames().flat_map(|frame| frame.data.to_vec()).collect();
    let (pcm, errors) = ffmpeg(&format!("-i pipe:0 -ac 1 -ar {DECODED_HZ} -f s16le"), &stream);
    assert_eq!(errors, "", "{case}");
    let samples: Vec<_> = pcm.as_chunks::<2>().0.iter().map(|pair| i16::from_le_bytes(*pair)).collect();
    let claimed_ms = log.frames().map(|frame| frame.duration_us as usize).sum::<usize>() / 1_000;
    let decoded_ms = samples.len() * 1_000 / DECODED_HZ;
    assert!(claimed_ms.abs_diff(decoded_ms) < 150, "{case}: {decoded_ms} ms decoded, {claimed_ms} ms claimed");
    samples
}

fn peak(samples: &[i16], from_ms: usize, to_ms: usize) -> u16 {
    let part = &samples[from_ms * DECODED_HZ / 1_000..to_ms * DECODED_HZ / 1_000];
    part.iter().map(|sample| sample.unsigned_abs()).max().unwrap()
}

/// Appends two seconds of silence, and returns its bit rate.
fn add_silence(log: &mut MountLog, content_type: &str, case: &str) -> u64 {
    let silence = Silence::after(log).unwrap_or_else(|| panic!("{case}: no silence")).next(Duration::from_secs(2));
    let timed = || silence.iter().filter(|cut| cut.duration_us > 0);
    let bits: u64 = timed().map(|cut| 8 * cut.data.len() as u64).sum();
    let bits_per_s = bits * 1_000_000 / timed().map(|cut| u64::from(cut.duration_us)).sum::<u64>();
    splice(log, content_type, silence);
    bits_per_s
}

#[test]
fn silence_and_renditions_continue_every_audio_format() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    for (content_type, layout, options) in STREAMS {
        let (case, source) = (format!("{layout} {options}"), tone(layout, options));
        let mut log = log_of(content_type, &source);
        let (format, bits_per_s) = (Format::of(&log).unwrap(), log.bitrate_bits_per_s());
        let rendition = Encoding::candidates(&format, bits_per_s).into_iter().find_map(|encoding| {
            let data = tone("stereo", &encoding.options);
            let fits = format.is_compatible_with(&Format::of_file(encoding.content_type, &data)?);
            fits.then(|| cuts(encoding.content_type, &data))
        });
        let rendition = rendition.unwrap_or_else(|| panic!("{case}: no rendition"));

        let silent_bits_per_s = add_silence(&mut log, content_type, &case);
        // Exempt two cases from the padding check: Speex has no padding, and variable-bit-rate MP3 may end with a small
        // frame.
        let is_padded = silent_bits_per_s * 10 >= bits_per_s.min(128_000) * 8;
        assert!(is_padded || options.contains("speex") || options.contains("lame -q"), "{case}: {silent_bits_per_s}");
        splice(&mut log, content_type, rendition);
        splice(&mut log, content_type, cuts(content_type, &source));
        assert!(log.frames().all(|frame| log.change(&frame).is_none()), "{case}: listeners would be disconnected");

        let samples = decode(&log, &case);
        let peaks =
            [(200, 800), (1_600, 2_900), (3_600, 3_900), (4_800, 5_000)].map(|(from, to)| peak(&samples, from, to));
        assert_eq!(peaks.map(|peak| peak > SILENT_MAX), [true, false, true, true], "{case}: {peaks:?}");
    }
}

#[test]
fn silence_follows_the_program_config_of_an_aac_stream() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let mut log = log_of("audio/aac", &tone("6.1", "-c:a aac -f adts"));
    add_silence(&mut log, "audio/aac", "6.1");
    assert_eq!(peak(&decode(&log, "6.1"), 1_600, 2_900), 0);
}

#[test]
fn video_and_unparsed_streams_have_no_silence_and_no_encoding() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let video = "-f lavfi -i color=s=16x16:d=1";
    for (content_type, options, name) in [
        (WEBM, format!("{video} -c:v libvpx -c:a libopus -f webm"), "webm vp8 16x16 + opus 48000 Hz stereo"),
        (OGG, format!("{video} -c:v libtheora -c:a libvorbis -f ogg"), "ogg theora 16x16 + vorbis 48000 Hz stereo"),
        ("video/mp2t", "-f mpegts".into(), "video/mp2t"),
        ("audio/ac3", "-f ac3".into(), "audio/ac3"),
    ] {
        let log = log_of(content_type, &tone("stereo", &options));
        let format = Format::of(&log).unwrap();
        assert!(Silence::after(&log).is_none() && Encoding::candidates(&format, 0).is_empty(), "{name}");
        assert_eq!(format.name(), name);
    }
}
