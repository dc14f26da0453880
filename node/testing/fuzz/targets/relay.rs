//! Runs [`autoradio_fuzz::RELAY`] under libFuzzer.
#![no_main]

use autoradio_fuzz::RELAY;

libfuzzer_sys::fuzz_target!(init: RELAY.write_seeds(), |data: &[u8]| {
    (RELAY.run)(data);
});
