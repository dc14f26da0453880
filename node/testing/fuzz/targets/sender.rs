//! Runs [`autoradio_fuzz::SENDER`] under libFuzzer.
#![no_main]

use autoradio_fuzz::SENDER;

libfuzzer_sys::fuzz_target!(init: SENDER.write_seeds(), |data: &[u8]| {
    (SENDER.run)(data);
});
