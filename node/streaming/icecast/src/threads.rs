//! Inspects the threads of the local Icecast: whether they have started, and whether too many have leaked.
//!
//! Icecast 2.4 never ends an authentication thread that has admitted a listener or a page request, and every reload
//! starts new threads. Only a restart frees the old threads. They count towards the task limit that Icecast shares with
//! the daemon.

use std::{fs, io};

/// The maximum number of threads that one `<mount>` section needs: one each for its source, its inlet and its
/// authentication.
const THREADS_PER_SECTION: usize = 3;
/// How many threads Icecast may have in addition to those that its mounts need, before it is restarted. The limit is
/// high because a restart disconnects Icecast's clients, but it is still far below systemd's usual limit of 4,915
/// tasks.
const SPARE_THREADS_MAX: usize = 500;

/// The most threads that an Icecast with this configuration may have.
pub(super) fn limit(config: &str) -> usize {
    config.matches("<mount ").count() * THREADS_PER_SECTION + SPARE_THREADS_MAX
}

/// The number of threads of a process.
pub(super) fn count(pid: u32) -> io::Result<usize> {
    Ok(fs::read_dir(format!("/proc/{pid}/task"))?.count())
}

/// Whether the first two threads of a process are asleep. In Icecast, these are the main and the statistics thread.
///
/// Icecast 2.4 crashes if it accepts a connection before the statistics thread has created the counters, which that
/// thread does before it first sleeps. Its log line `stats thread started` cannot serve as the signal, because the line
/// is lost whenever the thread runs before the log is open.
///
/// # Errors
/// The process has exited, or `/proc` does not show it.
pub fn has_started(pid: u32) -> io::Result<bool> {
    for thread in fs::read_dir(format!("/proc/{pid}/task"))?.take(2) {
        if !fs::read_to_string(thread?.path().join("status"))?.contains("\nState:\tS") {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use autoradio_launcher::{Process, TIMEOUT, wait_until};

    use super::*;

    #[test]
    fn process_has_started_only_once_it_sleeps() {
        let spawn = |script| Process::spawn(Command::new("sh").args(["-c", script]));
        let (busy, idle) = (spawn("while :; do :; done"), spawn("exec sleep 600"));
        wait_until("the process sleeps", TIMEOUT, || has_started(idle.0.id()).unwrap().then_some(()));
        wait_until("the process computes", TIMEOUT, || (!has_started(busy.0.id()).unwrap()).then_some(()));
    }

    #[test]
    fn limit_grows_with_the_mounts() {
        let section = r#"<mount type="normal"><mount-name>/a</mount-name></mount><relay><mount>/a</mount></relay>"#;
        assert_eq!(limit(&section.repeat(1_000)), 1_000 * THREADS_PER_SECTION + SPARE_THREADS_MAX);
    }
}
