//! Progress indicators on standard error. They are drawn only on a terminal, and cleared when dropped.

use std::time::Duration;

use autoradio_proto::keep::Progress;
use autoradio_text::sanitize;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

/// Redraw interval, which keeps the elapsed time running while there is no progress.
const TICK: Duration = Duration::from_millis(200);
const SPINNER: &str = "{spinner} {msg}, {elapsed}";

/// Creates a spinner for a step of unknown length.
pub(crate) fn spinner(what: &'static str) -> ProgressBar {
    let bar = ProgressBar::no_length().with_finish(ProgressFinish::AndClear);
    set_spinner(&bar, what);
    bar.enable_steady_tick(TICK);
    bar
}

/// Turns `bar` into a spinner for a step of unknown length.
pub(crate) fn set_spinner(bar: &ProgressBar, what: &'static str) {
    bar.set_style(style(SPINNER));
    bar.set_message(what);
}

/// Shows progress in bytes.
pub(crate) fn bytes(bar: &ProgressBar, done: u64, total: u64) {
    measure(bar, "{msg} {wide_bar} {bytes} of {total_bytes}", done, total);
}

/// Shows progress as a number of items.
pub(crate) fn count(bar: &ProgressBar, done: u64, total: u64) {
    measure(bar, "{msg} {wide_bar} {pos} of {len}", done, total);
}

/// Shows the current step of an operation that the daemon runs.
pub(crate) fn step(bar: &ProgressBar, Progress { step, done, total, is_bytes }: Progress) {
    let step = sanitize::line(&step);
    if !step.is_empty() && bar.message() != step {
        bar.reset_eta();
        bar.set_message(step);
    }
    match (total, is_bytes) {
        (0, _) => bar.set_style(style(SPINNER)),
        (_, true) => bytes(bar, done, total),
        (_, false) => count(bar, done, total),
    }
}

fn measure(bar: &ProgressBar, template: &str, done: u64, total: u64) {
    // Show the remaining time only after some progress, because it cannot be estimated earlier.
    bar.set_style(style(&format!("{template}{}", if done > 0 { ", about {eta} left" } else { "" })));
    bar.update(|state| {
        state.set_len(total);
        state.set_pos(done);
    });
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("the templates in this file are valid")
}
