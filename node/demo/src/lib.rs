//! `autoradio-node demo`: three nodes in one process, with a station that plays music, and with encoders and listeners
//! that count the frames that a failover loses.
//!
//! The daemon crate provides the nodes ([`node::DemoNode`]). Start with [`run`], [`encoder`], [`listener`] and [`tally`].

mod admin;
pub mod audio_loop;
pub mod encoder;
mod error;
pub mod listener;
mod music;
pub mod node;
mod player;
mod show;
mod station;
mod table;
pub mod tally;
mod terminal;

#[cfg(test)]
mod tests;

pub use error::DemoError;
pub use show::run;
