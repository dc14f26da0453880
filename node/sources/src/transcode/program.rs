//! Chooses the program with which this node transcodes.

use std::path::{Path, PathBuf};

use autoradio_runtime::child::{ProgramMode, find};

use super::{ffmpeg, liquidsoap::Liquidsoap};
use crate::Config;

/// The option `--transcoder`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TranscoderChoice {
    /// liquidsoap if it is installed, and otherwise ffmpeg. With `--liquidsoap off`, the node does not transcode.
    #[default]
    Auto,
    /// Always ffmpeg.
    Ffmpeg,
}

/// An installed program that can transcode.
pub(super) enum Program {
    Liquidsoap(Liquidsoap),
    Ffmpeg(PathBuf),
}

impl Program {
    /// `None` if this node does not transcode, or has neither program.
    pub(super) fn find(config: &Config) -> Option<Self> {
        let ffmpeg = || find(&ProgramMode::Auto, &[ffmpeg::NAME]).map(Self::Ffmpeg);
        match (config.transcoder, &config.liquidsoap) {
            (TranscoderChoice::Ffmpeg, _) => ffmpeg(),
            (TranscoderChoice::Auto, ProgramMode::Off) => None,
            (TranscoderChoice::Auto, _) => Liquidsoap::find(config).map(Self::Liquidsoap).or_else(ffmpeg),
        }
    }

    pub(super) fn path(&self) -> &Path {
        match self {
            Self::Liquidsoap(liquidsoap) => &liquidsoap.path,
            Self::Ffmpeg(path) => path,
        }
    }
}
