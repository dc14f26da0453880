//! Limits this node's runs of ffmpeg for all mounts, measures their speed, and checks that ffmpeg works.

use std::{collections::BTreeMap, io, time::Duration};

use autoradio_files::Locked;
use autoradio_runtime::child::{Ffmpeg, FfmpegError};
use tokio::{
    sync::{Notify, Semaphore, SemaphorePermit},
    time::{Instant, sleep_until},
};

use crate::{
    job::Activity,
    render::render,
    rules::{Mix, OutputFormat, Pace},
};

/// The most runs at once, and the most further ones for urgent segments. Each takes a core and up to three processes.
const RUNS_MAX: usize = 4;
/// A segment is urgent from this long before it is due.
const URGENT: Duration = Duration::from_secs(30);
/// How often the node looks for ffmpeg's file.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How long a test or a run vouches for ffmpeg.
const TEST_INTERVAL: Duration = Duration::from_secs(600);
/// After a failure, ffmpeg is tested at most this often.
const RETEST_INTERVAL: Duration = Duration::from_secs(20);

/// The last results for one format.
#[derive(Clone, Default)]
struct Verdict {
    /// Whether a keeper waits for a new check.
    is_requested: bool,
    checked_at: Option<Instant>,
    tested_at: Option<Instant>,
    /// Whether a run or a test has failed since the last success.
    is_in_doubt: bool,
    failure: Option<String>,
}

pub(crate) struct Encoders {
    permits: Semaphore,
    urgent_permits: Semaphore,
    pace: Locked<Pace>,
    verdicts: Locked<BTreeMap<OutputFormat, Verdict>>,
    requests: Notify,
}

impl Default for Encoders {
    fn default() -> Self {
        Self {
            permits: Semaphore::new(RUNS_MAX),
            urgent_permits: Semaphore::new(RUNS_MAX),
            pace: Locked::default(),
            verdicts: Locked::default(),
            requests: Notify::new(),
        }
    }
}

impl Encoders {
    /// Waits for the permit to encode a segment. An urgent one does not wait behind those that are due later.
    pub(crate) async fn permit(&self, due: Instant) -> io::Result<SemaphorePermit<'_>> {
        let urgent = async {
            sleep_until(due.checked_sub(URGENT).unwrap_or_else(Instant::now)).await;
            self.urgent_permits.acquire().await
        };
        let permit = tokio::select! {
            biased;
            permit = self.permits.acquire() => permit,
            permit = urgent => permit,
        };
        permit.map_err(io::Error::other)
    }

    pub(crate) fn pace(&self) -> Pace {
        self.pace.with(|pace| *pace)
    }

    pub(crate) fn note_success(&self, mix: &Mix, elapsed: Duration) {
        self.pace.with(|pace| *pace = pace.after_run(Duration::from_millis(mix.format.ms(mix.samples)), elapsed));
        self.record(mix.format, None);
    }

    /// Requests a test of ffmpeg, because the failure may not be the segment's own. Returns whether a test or a run has
    /// succeeded since the previous failure.
    pub(crate) fn note_failure(&self, format: OutputFormat) -> bool {
        self.update(format, |verdict| !std::mem::replace(&mut verdict.is_in_doubt, true))
    }

    /// Why this node cannot encode a format. Checks go on for as long as this is called, so a node that only stands by
    /// knows too.
    pub(crate) fn failure(&self, format: OutputFormat) -> Option<String> {
        self.update(format, |verdict| {
            if verdict.checked_at.is_none_or(|at| at.elapsed() >= CHECK_INTERVAL) {
                verdict.is_requested = true;
                self.requests.notify_one();
            }
            verdict.failure.clone()
        })
    }

    fn update<R>(&self, format: OutputFormat, change: impl FnOnce(&mut Verdict) -> R) -> R {
        self.verdicts.with(|verdicts| change(verdicts.entry(format).or_default()))
    }

    fn record(&self, format: OutputFormat, failure: Option<String>) {
        self.update(format, |verdict| {
            verdict.tested_at = Some(Instant::now());
            verdict.is_in_doubt = failure.is_some();
            verdict.failure = failure;
        });
    }

    /// Runs the requested checks. Never returns.
    pub(crate) async fn run_checks(&self) {
        loop {
            self.requests.notified().await;
            let verdicts = self.verdicts.with(|verdicts| verdicts.clone());
            for (format, verdict) in verdicts.into_iter().filter(|(_, verdict)| verdict.is_requested) {
                self.check(format, &verdict).await;
                self.update(format, |verdict| {
                    verdict.is_requested = false;
                    verdict.checked_at = Some(Instant::now());
                });
            }
        }
    }

    async fn check(&self, format: OutputFormat, last: &Verdict) {
        let interval = if last.is_in_doubt { RETEST_INTERVAL } else { TEST_INTERVAL };
        if !Ffmpeg::is_installed().await {
            self.update(format, |verdict| {
                *verdict = Verdict { failure: Some(FfmpegError::NotInstalled.to_string()), ..Verdict::default() };
            });
        } else if last.tested_at.is_none_or(|at| at.elapsed() >= interval) {
            let (mix, activity) = (Mix::silence(format), Activity::default());
            let test = activity.watch(&mix, render(&mix, &[], Vec::new(), &activity)).await;
            self.record(format, test.err().map(|error| error.to_string()));
        }
    }
}
