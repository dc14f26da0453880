//! The simulated encoders and listeners of `autoradio-node demo`, which count the frames that a failover loses.
//!
//! The daemon crate runs the demo's nodes. Start with [`encoder`], [`listener`] and [`tally`].

pub mod audio_loop;
pub mod encoder;
pub mod listener;
pub mod table;
pub mod tally;

#[cfg(test)]
mod tests;
