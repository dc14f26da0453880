//! What a process says and does when it is ended.

use std::{
    fs, io,
    sync::mpsc::{Receiver, SyncSender, sync_channel},
    thread,
    time::Duration,
};

use rustix::{
    net::{AddressFamily, Shutdown, getsockname, shutdown},
    process::{PidfdFlags, PidfdGetfdFlags, getpid, pidfd_getfd, pidfd_open},
};

/// How long it may take.
const LIMIT: Duration = Duration::from_millis(500);

/// Standard input, output and error.
const STANDARD: i32 = 2;

/// A thread that waits for the moment: whoever reads the log may be what is stuck, and a new thread may not be had then.
pub(super) struct LastWords {
    words: SyncSender<String>,
    said: Receiver<()>,
}

impl LastWords {
    pub(super) fn prepare() -> io::Result<Self> {
        let ((words, to_say), (done, said)) = (sync_channel::<String>(1), sync_channel(1));
        thread::Builder::new().name("last-words".into()).spawn(move || {
            let Ok(words) = to_say.recv() else { return };
            hang_up();
            // Past the lock of Rust's own, which somebody may hold. Who does not hear it cannot be told otherwise.
            let _written = rustix::io::write(io::stderr(), words.as_bytes());
            let _told = done.send(());
        })?;
        Ok(Self { words, said })
    }

    /// Says it, as far as that is possible in time.
    pub(super) fn say(&self, words: String) {
        if self.words.try_send(words).is_ok() {
            let _said = self.said.recv_timeout(LIMIT);
        }
    }
}

/// Ends all connections. The kernel does so as well when a process is gone; but one of whose threads waits for a disk that does
/// not answer goes only when that does, and encoders and players would wait with it.
fn hang_up() {
    let (Ok(me), Ok(open)) = (pidfd_open(getpid(), PidfdFlags::empty()), fs::read_dir("/proc/self/fd")) else { return };
    for file in open.flatten() {
        let is_socket = fs::read_link(file.path()).is_ok_and(|to| to.to_string_lossy().starts_with("socket:"));
        let number = file.file_name().to_string_lossy().parse().unwrap_or(STANDARD);
        if is_socket
            && number > STANDARD
            && let Ok(socket) = pidfd_getfd(&me, number, PidfdGetfdFlags::empty())
            // The runtime has one of its own, and panics when it ends.
            && getsockname(&socket).is_ok_and(|at| at.address_family() != AddressFamily::UNIX)
            // systemd's ports would stay shut for the next process.
            && (std::env::var_os("LISTEN_FDS").is_none() || rustix::net::getpeername(&socket).is_ok())
        {
            // One that was not connected has nobody to tell.
            let _told = shutdown(&socket, Shutdown::Both);
        }
    }
}
