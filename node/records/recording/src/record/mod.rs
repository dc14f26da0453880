//! Records live mounts. The recorder only reads the mount logs, so a slow disk cannot delay audio.

mod capture;
mod recorder;
mod track;

pub(crate) use recorder::run;
