//! Runs [`autoradio_fuzz::OGG`] under libFuzzer.
#![no_main]

use autoradio_fuzz::OGG;

libfuzzer_sys::fuzz_target!(init: OGG.write_seeds(), |data: &[u8]| {
    (OGG.run)(data);
});
