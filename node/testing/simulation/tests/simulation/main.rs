//! Seeds, determinism, and planted faults.

mod continuity;
mod planted;
mod seeds;
