//! Applies the retention settings and the size limit, and announces what they will delete. It runs on the writer thread.

use std::time::{Duration, Instant};

use autoradio_files::{Notice, layout::timestamp};
use autoradio_history_db::{Reader, Retention, Store};
use autoradio_machine::Setting;
use autoradio_text::duration;

use crate::{Context, error::HistoryError};

/// The retention that stands for "forever": a thousand years.
const FOREVER_MS: u64 = 1_000 * 365 * 86_400_000;
/// A restore that sends nothing for this long has been interrupted.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(900);

#[derive(Default)]
pub(super) struct Maintenance {
    /// The last step of a restore. Until it ends, its sessions still count as expired.
    restoring_at: Option<Instant>,
    size_limit: Notice,
    shortening: Notice,
}

impl Maintenance {
    pub(super) fn pause(&mut self) {
        self.restoring_at = Some(Instant::now());
    }

    pub(super) fn resume(&mut self) {
        self.restoring_at = None;
    }

    /// Keeps the sessions after `exported_ms`. Returns whether another step is needed.
    pub(super) fn step(
        &mut self,
        context: &Context,
        (store, reader): (&mut Store, &Reader),
        max_bytes: u64,
        exported_ms: Option<i64>,
    ) -> Result<bool, HistoryError> {
        if self.restoring_at.is_some_and(|at| at.elapsed() < RESTORE_TIMEOUT) {
            return Ok(false);
        }
        let ([sessions_ms, totals_ms], now_ms) = (context.retention_ms(), context.guard.time().limits.trusted_ms);
        let unexported_ms = exported_ms.map_or(0, |ms| now_ms.saturating_sub(ms.unsigned_abs()));
        let retention =
            Retention { sessions_ms: sessions_ms.unwrap_or(FOREVER_MS).max(unexported_ms), totals_ms, max_bytes };
        let step = store.maintain(&retention, &context.time_zone()?, now_ms.cast_signed())?;
        let bytes = reader.size_bytes()?;
        context.metrics.database_bytes.set(bytes.cast_signed());
        if step.pruned_for_size || step.full {
            let message = "the listener history takes a quarter of the disk, so its oldest sessions are deleted early; \
                use a larger disk, or lower the cluster setting history-retention";
            self.size_limit.set(&context.problems, Some(message.into()));
        } else if bytes < max_bytes / 4 * 3 {
            self.size_limit.set(&context.problems, None);
        }
        self.shortening.set(&context.notices, announcement(context, reader, now_ms)?);
        Ok(step.more)
    }
}

/// Describes the first shortened setting that will delete something.
fn announcement(context: &Context, reader: &Reader, now_ms: u64) -> Result<Option<String>, HistoryError> {
    for (setting, rule) in context.rules() {
        let Some(hold) = context.guard.hold(setting.name(), &rule).filter(|it| it.previous_s > rule.keep_s) else {
            continue;
        };
        let (mut first_ms, mut what) = (reader.first_ms()?, "listener sessions");
        if setting == Setting::HistoryTotalsRetention {
            (first_ms, what) = (reader.sealed_days()?.first().map(|day| day.start_ms).or(first_ms), "daily totals");
        }
        let before_ms = (now_ms + hold.remaining_ms).saturating_sub(rule.keep_s.saturating_mul(1_000));
        if first_ms.is_some_and(|first_ms| first_ms.unsigned_abs() < before_ms) {
            let date = timestamp(before_ms).strftime("%Y-%m-%d");
            let time = duration::roughly(Duration::from_secs(hold.remaining_ms.div_ceil(3_600_000) * 3_600));
            return Ok(Some(format!(
                "{setting} was shortened, so the {what} before {date} will be deleted in {time}; raise it to keep them"
            )));
        }
    }
    Ok(None)
}
