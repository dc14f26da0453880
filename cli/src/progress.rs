//! Progress on standard error, where that is a terminal. It is wiped away when it is dropped.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

/// How often it is drawn while nothing moves, so that its times go on.
const TICK: Duration = Duration::from_millis(200);

/// For what has no measure.
pub(crate) fn waiting(what: &'static str) -> ProgressBar {
    let bar = ProgressBar::no_length().with_finish(ProgressFinish::AndClear);
    wait(&bar, what);
    bar.enable_steady_tick(TICK);
    bar
}

/// What has no measure comes next.
pub(crate) fn wait(bar: &ProgressBar, what: &'static str) {
    bar.set_style(style("{spinner} {msg}, {elapsed}"));
    bar.set_message(what);
}

/// So many bytes of all are done.
pub(crate) fn bytes(bar: &ProgressBar, done: u64, all: u64) {
    measure(bar, "{msg} {wide_bar} {bytes} of {total_bytes}", done, all);
}

/// So many things of all are done.
pub(crate) fn count(bar: &ProgressBar, done: u64, all: u64) {
    measure(bar, "{msg} {wide_bar} {pos} of {len}", done, all);
}

fn measure(bar: &ProgressBar, template: &str, done: u64, all: u64) {
    // There is nothing to estimate by before it has moved.
    bar.set_style(style(&format!("{template}{}", if done > 0 { ", about {eta} left" } else { "" })));
    bar.update(|state| {
        state.set_len(all);
        state.set_pos(done);
    });
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("the templates are those of this file")
}
