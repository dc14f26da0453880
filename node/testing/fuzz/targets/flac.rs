//! Runs [`autoradio_fuzz::FLAC`] under libFuzzer.
#![no_main]

use autoradio_fuzz::FLAC;

libfuzzer_sys::fuzz_target!(init: FLAC.write_seeds(), |data: &[u8]| {
    (FLAC.run)(data);
});
