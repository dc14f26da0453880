//! MPEG transport streams (ISO/IEC 13818-1).
//!
//! A single programme with H.264 is remuxed, so that every source gives the same packet identifiers (PIDs) and every
//! frame holds whole pictures. Any other stream is only cut and timed. [`Reader`] extracts the streams of HLS segments
//! for relays.

mod cutter;
pub(crate) mod frame;
mod header;
mod muxer;
mod packet;
mod parser;
mod passthrough;
mod pes;
mod programme;
mod reader;
mod remux;
mod sound;

pub(crate) use header::Header;
pub use muxer::TsMuxer;
pub use packet::PACKET_BYTES;
pub(crate) use packet::{Counters, SYNC, TICKS_PER_S, elapsed};
pub(crate) use parser::TsParser;
pub(crate) use passthrough::PcrClock;
pub use programme::Stream;
pub(crate) use programme::{AUDIO, VIDEO, is_video_name};
pub use reader::{Item, Reader};
