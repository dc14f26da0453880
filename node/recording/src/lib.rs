//! Recordings of mounts.
