//! Measures, plans and mixes real music, and reports the quality of the joints.
//!
//! Run it with `AUTORADIO_TEST_MUSIC=FOLDER cargo test -p autoradio-playout real_music -- --ignored --nocapture`.

use std::{
    fs::File,
    ops::Range,
    path::{Path, PathBuf},
    process::Command,
};

use autoradio_library::meter::Meter;
use ebur128::{EbuR128, Mode};

use super::*;
use crate::{job::Activity, render::write_mix};

const RATE_HZ: u32 = 44_100;
/// The values in a tenth of a second.
const BLOCK: usize = 2 * RATE_HZ as usize / 10;
/// 15 LU below the loudness of normalized tracks.
const HOLE_LUFS: f64 = -31.0;

fn music_in(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).filter(|it| !it.is_symlink()) {
        if path.is_dir() {
            files.extend(music_in(&path));
        } else if path.extension().is_some_and(|it| ["ogg", "mp3", "flac", "wav"].iter().any(|known| it == *known)) {
            files.push(path);
        }
    }
    files.sort();
    files
}

fn floats(bytes: &[u8]) -> Vec<f32> {
    bytes.as_chunks().0.iter().copied().map(f32::from_le_bytes).collect()
}

fn measure(path: &Path) -> Track {
    let options = format!("-v error -ac 2 -ar {RATE_HZ} -f f32le -");
    let decoded = Command::new("ffmpeg").arg("-i").arg(path).args(options.split(' ')).output().unwrap();
    let mut meter = Meter::new(RATE_HZ).unwrap();
    meter.push(&floats(&decoded.stdout)).unwrap();
    let (levels, silences) = meter.finish();
    Track { levels, silences, ..Track::default() }
}

/// The samples of these frames, without the pre-roll and the post-roll.
async fn mixed(programme: &Programme, frames: Range<u64>, paths: &[PathBuf]) -> Vec<f32> {
    let (mix, mut bytes) = (Mix::new(programme, frames, 128, &|_| true), Vec::new());
    let open = |clip: &Clip| Arc::new(File::open(&paths[clip.audio.track.0 as usize]).unwrap());
    let files = Vec::from_iter(mix.clips.iter().map(open));
    write_mix(&mix, &files, Vec::new(), &mut bytes, &Activity::default()).await.unwrap();
    floats(&bytes)[2 * 1_152 * mix.format.pre_roll_frames() as usize..][..2 * mix.next_start() as usize].to_vec()
}

/// The tenths of a second for which the momentary loudness is in a hole, just before and after the value at `joint`.
fn hole_ds(samples: &[f32], joint: usize) -> (usize, usize) {
    let (mut meter, mut is_low) = (EbuR128::new(2, RATE_HZ, Mode::M).unwrap(), Vec::new());
    for block in samples[joint % BLOCK..].as_chunks::<BLOCK>().0 {
        meter.add_frames_f32(block).unwrap();
        is_low.push(meter.loudness_momentary().unwrap() < HOLE_LUFS);
    }
    let (before, after) = is_low.split_at(joint / BLOCK);
    let mut runs = after.chunk_by(|a, b| a == b);
    let first = runs.next().unwrap();
    // A hole that opens within 2 s also belongs to the joint.
    let later = if first[0] { first.len() } else { runs.next().filter(|_| first.len() < 20).map_or(0, <[bool]>::len) };
    (before.iter().rev().take_while(|is_low| **is_low).count(), later)
}

#[tokio::test]
#[ignore = "needs a folder of music in AUTORADIO_TEST_MUSIC"]
async fn joints_have_no_hole_no_faded_first_note_and_no_clipped_sample() {
    let paths = music_in(Path::new(&std::env::var("AUTORADIO_TEST_MUSIC").unwrap()));
    let mut station = Station::songs(paths.len() as u64, 1, 1_000, Playlist::default());
    for (id, path) in (0..).zip(&paths) {
        *station.track(id) = Track { paths: station.track(id).paths.clone(), ..measure(path) };
    }
    let (mut holes, mut quiet_starts, mut faded, mut clipped, mut highest) = (0, 0, 0, 0, 0.0_f32);
    for index in 1..=paths.len() {
        while station.played.len() <= index {
            station.play(5, 5);
        }
        let entries = station.played[index - 1..=index].to_vec();
        let (mut programme, next) = (Programme { entries, ..station.programme.clone() }, &station.played[index]);
        programme.entries[0].make_way_for(next);
        let (joint, reach) = (next.start / 1_152, programme.format.frames(Duration::from_secs(10)));
        let frames = joint.saturating_sub(reach)..(joint + reach).min(next.ending() / 1_152);
        let samples = mixed(&programme, frames.clone(), &paths).await;
        let at = 2 * (next.start - frames.start * 1_152) as usize;
        let (before, after) = hole_ds(&samples, at);
        let peak = samples.iter().fold(0.0, |peak: f32, sample| peak.max(sample.abs()));
        // A track that begins quietly does so by itself too.
        programme.entries.remove(0);
        let alone = hole_ds(&mixed(&programme, frames, &paths).await, at).1;
        let is_quiet_start = before + after > 5 && before <= 5 && after <= alone;
        quiet_starts += usize::from(is_quiet_start);
        holes += usize::from(before + after > 5 && !is_quiet_start);
        faded += usize::from(next.fade_in > 0 && !next.starts_at_full_level);
        clipped += samples.iter().filter(|sample| sample.abs() >= 1.0).count();
        highest = highest.max(peak);
        let (name, overlap_ms) = (paths[index - 1].display(), programme.format.ms(next.fade_in));
        println!("overlap {overlap_ms} ms, hole {before}+{after} ds ({alone} alone), peak {peak:.2} after {name}");
    }
    println!(
        "{} joints: {holes} holes, {quiet_starts} tracks that begin quietly, {faded} faded first notes, {clipped} \
         clipped samples, highest sample {highest:.3}",
        paths.len()
    );
    assert_eq!((holes, faded, clipped), (0, 0, 0));
}
