//! Runs [`autoradio_fuzz::MATROSKA`] under libFuzzer.
#![no_main]

use autoradio_fuzz::MATROSKA;

libfuzzer_sys::fuzz_target!(init: MATROSKA.write_seeds(), |data: &[u8]| {
    (MATROSKA.run)(data);
});
