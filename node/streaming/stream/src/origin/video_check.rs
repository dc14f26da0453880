//! Shows the problems with a video encoder's settings in the cluster status.

use autoradio_description::StreamDescription;
use autoradio_machine::MountName;
use autoradio_media::{
    Cut, FrameKind,
    video::{Monitor, Warning},
};
use autoradio_runtime::problems::{Problem, Problems, Scope};

/// Checks one source, whether or not it is on air.
#[derive(Default)]
pub(super) struct VideoCheck {
    monitor: Monitor,
    /// The description that `monitor` was given.
    codec: StreamDescription,
    shown: Vec<(Warning, Problem)>,
}

impl VideoCheck {
    pub(super) fn is_video(&self) -> bool {
        self.monitor.is_video()
    }

    /// Checks the next frame of a stream with the description `codec` and its current header.
    pub(super) fn push(
        &mut self,
        problems: &Problems,
        mount: &MountName,
        codec: &StreamDescription,
        header: Option<&Cut>,
        cut: &Cut,
    ) {
        if self.codec != *codec || cut.kind == FrameKind::Header {
            self.monitor.set_header(header.map_or(&[], |header| &header.data));
            self.codec = codec.clone();
            self.monitor.set_format(codec);
        }
        self.monitor.push(cut);
        let warnings = self.monitor.warnings();
        self.shown.retain(|(shown, _)| warnings.contains(shown));
        for warning in warnings {
            if self.shown.iter().all(|(shown, _)| *shown != warning) {
                let problem = problems.raise(Scope::Mount(mount.clone()), &format!("a source of {mount} {warning}"));
                self.shown.push((warning, problem));
            }
        }
    }
}
