//! Support for system tests: hosts in network namespaces, a cluster on them, encoders, listeners and decoders.
//! Start with [`Testbed`] and [`Cluster`].
//!
//! Everything here drives the built programs and Debian's programs from outside, as their users do. This crate is only
//! for tests, so a failed expectation panics.

mod ask;
mod clock;
mod cluster;
mod decode;
mod disk;
mod encoder;
mod hls_listener;
mod listener;
mod numbered_mp3;
mod own_ca;
mod own_etc;
mod process;
pub mod release;
mod seizure;
mod service_manager;
mod testbed;
mod timing;
mod tones;
mod undo;
mod whole;
mod writer;

pub use ask::Credentials;
pub use autoradio_launcher::{TIMEOUT, wait_until};
pub use cluster::{Cluster, Hosts};
pub use decode::{Packet, decoder_complaints, mpv_complaints, packets};
pub use encoder::{Encoding, FfmpegLoop, RawSource};
pub use hls_listener::{HlsListener, Suspension};
pub use listener::Recording;
pub use numbered_mp3::{NumberedListener, NumberedSource, ReconnectingSource, Run, Symptom, frame_numbers};
pub use own_ca::OwnCa;
pub use own_etc::own_etc;
pub use process::{CpuTime, raise_priority, resident_kib};
pub use seizure::Seizure;
pub use testbed::{Host, Job, Link, Testbed, program};
pub use timing::record_time;
pub use tones::{Tone, detect_tones};
pub use whole::whole_frames_len;
pub use writer::Writer;
