//! Encodes one segment in the background, so that the keeper never waits for ffmpeg.
//!
//! A job may take any time while it makes progress. The keeper watches it, and lets another node step in if it is late.

use std::{io, sync::Arc, time::Duration};

use autoradio_files::Locked;
use autoradio_machine::library::TrackId;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    Playout,
    copies::Copies,
    decoder::Decoder,
    error::PlayoutError,
    render::render,
    rules::{Mix, Segment, Stage},
    store::encode_segment,
};

/// ffmpeg is killed after this time without progress.
const STUCK_TIMEOUT: Duration = Duration::from_secs(30);
/// A seek in MP3 or AAC reads all earlier frames without a sign of progress. Even an overloaded node does that this many
/// times faster than real time.
const SEEK_SPEED_MIN: u64 = 200;
/// A track is passed over if copying it takes half of the time until it is due, within this range.
const COPY_TIMEOUT: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(60));

#[derive(Clone, Copy, Default)]
enum Step {
    #[default]
    Copying,
    Queued,
    Encoding {
        began: Instant,
        progressed: Instant,
        done: f64,
    },
}

/// The progress of a run, which the keeper can read.
#[derive(Clone, Default)]
pub(crate) struct Activity(Arc<Locked<Step>>);

impl Activity {
    pub(crate) fn note_progress(&self) {
        self.0.with(|step| {
            if let Step::Encoding { progressed, .. } = step {
                *progressed = Instant::now();
            }
        });
    }

    #[allow(clippy::cast_precision_loss, reason = "the share is an estimate")]
    pub(crate) fn note_encoded(&self, samples: u64, total: u64) {
        self.0.with(|step| {
            if let Step::Encoding { progressed, done, .. } = step {
                *progressed = Instant::now();
                *done = samples as f64 / total as f64;
            }
        });
    }

    fn stage(&self) -> Stage {
        match self.0.with(|step| *step) {
            Step::Copying => Stage::Copying,
            Step::Queued => Stage::Queued,
            Step::Encoding { began, progressed, done } => {
                Stage::Encoding { elapsed: began.elapsed(), idle: progressed.elapsed(), done }
            }
        }
    }

    /// Runs ffmpeg's work for a mix, and ends it if it stops making progress.
    pub(crate) async fn watch<T>(
        &self,
        mix: &Mix,
        work: impl Future<Output = Result<T, PlayoutError>>,
    ) -> Result<T, PlayoutError> {
        let skipped = mix.clips.iter().map(|clip| clip.skipped).max().unwrap_or(0);
        let timeout = STUCK_TIMEOUT + Duration::from_millis(mix.format.ms(skipped / SEEK_SPEED_MIN));
        let began = Instant::now();
        self.0.with(|step| *step = Step::Encoding { began, progressed: began, done: 0.0 });
        let stuck = async {
            while let Step::Encoding { progressed, .. } = self.0.with(|step| *step)
                && progressed.elapsed() < timeout
            {
                sleep_until(progressed + timeout).await;
            }
        };
        tokio::select! {
            // After a pause of the whole node, the work gets its turn first.
            biased;
            result = work => result,
            () = stuck => Err(PlayoutError::Stuck),
        }
    }
}

/// The result of a job.
pub(crate) struct Output {
    /// The segment's file.
    pub data: Vec<u8>,
    pub decoders: Vec<Decoder>,
}

/// Dropping a job kills its processes.
pub(crate) struct Job {
    pub segment: Segment,
    /// The track that began last in the segment.
    pub last_track: Option<TrackId>,
    began: Instant,
    activity: Activity,
    task: AbortOnDropHandle<Result<Output, PlayoutError>>,
}

impl Job {
    /// `time_left` is the time until the segment is due.
    pub(crate) fn start(
        playout: &Playout,
        segment: Segment,
        mix: Mix,
        copies: Copies,
        decoders: Vec<Decoder>,
        time_left: Duration,
    ) -> Self {
        let (began, activity) = (Instant::now(), Activity::default());
        let last_track = mix.clips.last().map(|clip| clip.audio.track);
        let (playout, progress) = (playout.clone(), activity.clone());
        let run = async move {
            let encoders = &playout.0.encoders;
            let files =
                copies.open(playout.library(), &mix, (time_left / 2).clamp(COPY_TIMEOUT.0, COPY_TIMEOUT.1)).await?;
            progress.0.with(|step| *step = Step::Queued);
            let _permit = encoders.permit(began + time_left).await?;
            let started = Instant::now();
            let (encoded, decoders) = progress.watch(&mix, render(&mix, &files, decoders, &progress)).await?;
            encoders.note_success(&mix, started.elapsed());
            Ok(Output { data: encode_segment(&encoded)?, decoders })
        };
        Self { segment, last_track, began, activity, task: AbortOnDropHandle::new(tokio::spawn(run)) }
    }

    /// Why the job may not finish within `time_left`.
    pub(crate) fn delay(&self, time_left: Duration) -> Option<&'static str> {
        self.activity.stage().delay(self.began.elapsed(), time_left).filter(|_| !self.task.is_finished())
    }

    /// Cancel safe.
    pub(crate) async fn output(&mut self) -> Result<Output, PlayoutError> {
        (&mut self.task).await.map_err(io::Error::other)?
    }
}
