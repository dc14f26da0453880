//! Runs [`autoradio_fuzz::MP3`] under libFuzzer.
#![no_main]

use autoradio_fuzz::MP3;

libfuzzer_sys::fuzz_target!(init: MP3.write_seeds(), |data: &[u8]| {
    (MP3.run)(data);
});
