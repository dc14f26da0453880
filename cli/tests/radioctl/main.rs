//! Tests that run the program without a daemon.

mod consent;
mod input_limits;
