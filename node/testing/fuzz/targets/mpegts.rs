//! Runs [`autoradio_fuzz::MPEGTS`] under libFuzzer.
#![no_main]

use autoradio_fuzz::MPEGTS;

libfuzzer_sys::fuzz_target!(init: MPEGTS.write_seeds(), |data: &[u8]| {
    (MPEGTS.run)(data);
});
