//! Detects that the local Icecast has leaked too many threads.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_grows_with_the_mounts() {
        let section = r#"<mount type="normal"><mount-name>/a</mount-name></mount><relay><mount>/a</mount></relay>"#;
        assert_eq!(limit(&section.repeat(1_000)), 1_000 * THREADS_PER_SECTION + SPARE_THREADS_MAX);
    }
}
