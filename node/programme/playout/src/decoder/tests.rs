//! Decodes generated files with the real ffmpeg.

use std::{io::Write, os::unix::fs::PermissionsExt, process::Command};

use super::*;
use crate::rules::{Mix, tests::Station};

/// Encodes a tone whose pitch rises, so that no two parts are alike.
fn encode(options: &str) -> Vec<u8> {
    let arguments = format!("-v error -f lavfi -i aevalsrc=0.3*sin(2*PI*(200+5*t)*t):s=16000:d=40 {options} -y file");
    let folder = tempfile::tempdir().unwrap();
    assert!(Command::new("ffmpeg").args(arguments.split(' ')).current_dir(&folder).status().unwrap().success());
    std::fs::read(folder.path().join("file")).unwrap()
}

fn file_of(data: &[u8]) -> Arc<File> {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(data).unwrap();
    file.set_permissions(std::fs::Permissions::from_mode(0o644)).unwrap();
    file.into()
}

/// A mix of the track alone, from this second of the programme on.
fn mix(seconds: Range<u64>) -> Mix {
    let mut station = Station::songs(1, 1, 70_000, Default::default());
    station.plan_with(|_| {});
    let frame = |second| station.programme.format.frames(Duration::from_secs(second));
    Mix::new(&station.programme, frame(seconds.start)..frame(seconds.end), 128, &|_| true)
}

async fn read_clip(decoder: &mut Decoder, clip: &Clip) -> Vec<f32> {
    let samples = clip.skipped..clip.sample_at(clip.place.end);
    let decoded = decoder.read(samples, clip.skipped, &Activity::default()).await.unwrap();
    decoded.as_chunks().0.iter().copied().map(f32::from_le_bytes).collect()
}

#[tokio::test]
async fn late_clip_has_the_same_samples_as_in_a_decoding_from_the_start() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let formats =
        ["-f mp3", "-q:a 5 -f mp3", "-f adts", "-f mp4", "-f flac", "-f wav", "-f ogg", "-c:a libopus -f ogg"];
    let chained = [encode("-t 20 -c:a libvorbis -f ogg"), encode("-c:a libvorbis -f ogg")].concat();
    let mix = mix(36..37);
    for (name, data) in formats.map(|options| (options, encode(options))).into_iter().chain([("chained", chained)]) {
        let (clip, file) = (&mix.clips[0], file_of(&data));
        let mut sought = Decoder::start(mix.format, clip, &file, &Activity::default()).await.unwrap();
        let mut counted = Decoder::start_at(mix.format, clip, &file, 0).await.unwrap();
        let (found, expected) = (read_clip(&mut sought, clip).await, read_clip(&mut counted, clip).await);
        let error = found.iter().zip(&expected).map(|(one, other)| (one - other).abs()).fold(0.0, f32::max);
        assert_eq!([found.len(), expected.len()], [2 * mix.samples as usize; 2], "{name}");
        // An offset of one sample would give about 0.005.
        assert!(error < 0.002, "{name}: {error}");
    }
}

#[tokio::test]
async fn next_segment_continues_the_decoder_and_a_short_rest_needs_no_process() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let (files, activity) = ([file_of(&encode("-af apad=whole_dur=72 -f wav"))], Activity::default());
    let render = async |mix, earlier| crate::render::render(&mix, &files, earlier, &activity).await.unwrap();
    let (_, decoders) = render(mix(20..22), Vec::new()).await;
    assert!(matches!(&decoders[..], [it] if it.process.is_some() && it.continues(&mix(22..24).clips[0])));
    assert!(!decoders[0].continues(&mix(21..24).clips[0]) && !decoders[0].continues(&mix(30..32).clips[0]));
    assert_eq!(render(mix(22..24), decoders).await.0, render(mix(22..24), Vec::new()).await.0);
    let (_, decoders) = render(mix(58..60), Vec::new()).await;
    assert!(matches!(&decoders[..], [it] if it.process.is_none() && it.continues(&mix(60..66).clips[0])));
}
