//! Named scenarios: the real programs in virtual time, with faults at given times (`docs/simulator.md`).
//!
//! `run` applies all of the simulator's checks. A scenario asserts only what it expects beyond them.

mod alerts;
mod as_run;
mod deaths;
mod fallbacks;
mod membership;
mod music;
mod partitions;
mod pauses;
mod records;
mod relays;
mod replay;
mod shows;
mod spots;
mod stalls;
mod transcoding;

use autoradio_audio_simulator::scenario::Format;

const MP3: Format = Format::Mp3(48_000);
