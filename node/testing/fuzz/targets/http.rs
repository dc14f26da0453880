//! Runs [`autoradio_fuzz::HTTP`] under libFuzzer.
#![no_main]

use autoradio_fuzz::HTTP;

libfuzzer_sys::fuzz_target!(init: HTTP.write_seeds(), |data: &[u8]| {
    (HTTP.run)(data);
});
