//! The decisions of this crate. These modules use neither the network nor a clock.

pub(crate) mod air_times;
pub(crate) mod damage;
pub(crate) mod date;
#[cfg(test)]
pub(crate) mod example;
pub(crate) mod feed;
pub(crate) mod schedule;
pub(crate) mod staleness;
