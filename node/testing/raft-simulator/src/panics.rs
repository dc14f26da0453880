//! Captures panics in tasks, which the runtime would otherwise swallow.

use std::{cell::RefCell, panic, sync::Once, thread};

thread_local! {
    /// This thread's panics since the last call of `all`. It is `None` while panics are not captured.
    static PANICS: RefCell<Option<Vec<String>>> = const { RefCell::new(None) };
}

static HOOK: Once = Once::new();

/// Guard that captures this thread's panics instead of printing them.
pub(crate) struct PanicCapture;

impl PanicCapture {
    pub(crate) fn start() -> Self {
        HOOK.call_once(|| {
            let before = panic::take_hook();
            panic::set_hook(Box::new(move |info| {
                let kept = PANICS.with_borrow_mut(|kept| kept.as_mut().map(|kept| kept.push(info.to_string())));
                if kept.is_none() {
                    before(info);
                }
            }));
        });
        PANICS.set(Some(Vec::new()));
        Self
    }
}

impl Drop for PanicCapture {
    /// Prints the captured panics if the simulation itself is panicking. They would be lost otherwise.
    fn drop(&mut self) {
        if thread::panicking() {
            all().into_iter().for_each(|panic| eprintln!("{panic}"));
        }
        PANICS.set(None);
    }
}

/// Returns and clears the captured panics.
pub(crate) fn all() -> Vec<String> {
    PANICS.with_borrow_mut(|kept| kept.as_mut().map(std::mem::take)).unwrap_or_default()
}
