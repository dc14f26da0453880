//! Closes all connections and prints a final message before a forced exit.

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

/// Total time allowed for closing the connections and printing the final message.
const TIMEOUT: Duration = Duration::from_millis(500);

/// The highest standard file descriptor (standard error).
const STANDARD: i32 = 2;

/// The thread that closes the connections and prints the final message. It is a separate thread because writing to the
/// log may block. It is started in advance because a frozen process may be unable to spawn threads.
pub(super) struct ExitReporter {
    message: SyncSender<String>,
    finished: Receiver<()>,
}

impl ExitReporter {
    pub(super) fn prepare() -> io::Result<Self> {
        let ((message, messages), (done, finished)) = (sync_channel::<String>(1), sync_channel(1));
        thread::Builder::new().name("last-words".into()).spawn(move || {
            let Ok(message) = messages.recv() else { return };
            close_connections();
            // Bypass the standard library's lock, which a stuck thread may hold. A failure cannot be reported anywhere.
            let _written = rustix::io::write(io::stderr(), message.as_bytes());
            let _result = done.send(());
        })?;
        Ok(Self { message, finished })
    }

    /// Closes the connections and prints the message. Waits at most `TIMEOUT`.
    pub(super) fn report(&self, message: String) {
        if self.message.try_send(message).is_ok() {
            let _finished = self.finished.recv_timeout(TIMEOUT);
        }
    }
}

/// Shuts down all connections. The kernel also closes them at exit, but a thread blocked on a hung disk delays the
/// exit. Encoders and players would stay connected during that delay.
fn close_connections() {
    let (Ok(me), Ok(open)) = (pidfd_open(getpid(), PidfdFlags::empty()), fs::read_dir("/proc/self/fd")) else { return };
    for file in open.flatten() {
        let is_socket = fs::read_link(file.path()).is_ok_and(|to| to.to_string_lossy().starts_with("socket:"));
        let number = file.file_name().to_string_lossy().parse().unwrap_or(STANDARD);
        if is_socket
            && number > STANDARD
            && let Ok(socket) = pidfd_getfd(&me, number, PidfdGetfdFlags::empty())
            // Skip Unix sockets: the runtime uses one internally and panics if it is closed.
            && getsockname(&socket).is_ok_and(|at| at.address_family() != AddressFamily::UNIX)
            // Skip systemd's listening sockets: shutting them down would break them for the next process.
            && (std::env::var_os("LISTEN_FDS").is_none() || rustix::net::getpeername(&socket).is_ok())
        {
            // This fails harmlessly for an unconnected socket.
            let _result = shutdown(&socket, Shutdown::Both);
        }
    }
}
