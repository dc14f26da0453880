//! Runs [`autoradio_fuzz::AAC`] under libFuzzer.
#![no_main]

use autoradio_fuzz::AAC;

libfuzzer_sys::fuzz_target!(init: AAC.write_seeds(), |data: &[u8]| {
    (AAC.run)(data);
});
