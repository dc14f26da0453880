//! The decisions of the history. These modules do no IO and read no clock.

pub(crate) mod coverage;
pub(crate) mod exports;
pub(crate) mod inventory;
pub(crate) mod replicas;
pub(crate) mod saved;
