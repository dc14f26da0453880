use proptest::{collection::vec, prelude::*, sample::Index, test_runner::TestRunner};

use super::*;

/// Runs the target on seeds with overwritten, deleted and repeated bytes. `PROPTEST_RNG_SEED` selects the cases.
fn survives_damage(target: &Target) {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let seeds = (target.seeds)();
    assert!((target.run)(&seeds[0]), "the first seed is valid");
    let edit = (any::<Index>(), 0..10, prop_oneof![any::<u8>(), Just(0), Just(0xff)]);
    let mut runner = TestRunner::new(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() });
    let result = runner.run(&(any::<Index>(), vec(edit, 1..12)), |(seed, edits)| {
        let mut data = seed.get(&seeds).clone();
        for (at, kind, value) in edits {
            let at = at.index(data.len());
            let range = at..(at + usize::from(value)).min(data.len() - 1);
            match kind {
                0 => drop(data.drain(range)),
                1 => drop(data.splice(at..at, data[range].to_vec())),
                _ => data[at] = value,
            }
        }
        (target.run)(&data);
        Ok(())
    });
    result.unwrap();
}

#[test]
fn audio_parsers_survive_damage() {
    [MP3, AAC, OGG, FLAC].iter().for_each(survives_damage);
}

#[test]
fn video_parsers_survive_damage() {
    [MATROSKA, MPEGTS].iter().for_each(survives_damage);
}

#[test]
fn protocol_parsers_survive_damage() {
    [SENDER, RTMP, HTTP].iter().for_each(survives_damage);
}

#[test]
#[cfg(feature = "relay")]
fn relay_parsers_survive_damage() {
    survives_damage(&RELAY);
}
