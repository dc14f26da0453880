//! The main job on real input: real encoders, real players, real deaths. Run as root by `scripts/test`.

mod chaos;
mod clients;
mod cluster;
mod demo;
mod disks;
mod encoders;
mod failover;
mod fuzz;
mod https;
mod icecast;
mod membership;
mod moved;
mod names;
mod operating;
mod ports;
mod programmes;
mod readme;
mod redirects;
mod releases;
mod secrets;
mod sender;
mod snapshots;
mod testbed;
mod transcoding;
mod trust;
mod versions;
