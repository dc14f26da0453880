//! Runs [`autoradio_fuzz::RTMP`] under libFuzzer.
#![no_main]

use autoradio_fuzz::RTMP;

libfuzzer_sys::fuzz_target!(init: RTMP.write_seeds(), |data: &[u8]| {
    (RTMP.run)(data);
});
