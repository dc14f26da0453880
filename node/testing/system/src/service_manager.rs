//! The part of systemd that a restart needs: the notify socket and the file descriptor store.

use std::{
    net::Shutdown,
    os::{fd::OwnedFd, unix::net::UnixDatagram},
    path::Path,
    sync::{Arc, Mutex, mpsc},
    thread::{self, JoinHandle},
    time::Duration,
};

use autoradio_launcher::receive;

/// The timeout for receiving a stored descriptor. A node sends the descriptor before it exits, so only the reader
/// thread's delay matters.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads a node's notifications until it is dropped.
#[derive(Debug)]
pub(crate) struct ServiceManager {
    socket: Arc<UnixDatagram>,
    stored: Mutex<mpsc::Receiver<OwnedFd>>,
    reader: Option<JoinHandle<()>>,
}

impl ServiceManager {
    pub(crate) fn listen(path: &Path) -> Self {
        let socket = Arc::new(UnixDatagram::bind(path).expect("the notify socket can be bound"));
        let ((store, stored), notifications) = (mpsc::channel(), socket.clone());
        let reader = thread::spawn(move || {
            while let Some((_, descriptors)) = receive(&*notifications).expect("the notify socket can be read") {
                descriptors.into_iter().for_each(|fd| store.send(fd).expect("the receiver outlives this thread"));
            }
        });
        Self { socket, stored: Mutex::new(stored), reader: Some(reader) }
    }

    /// The descriptor that the node left for its next process.
    pub(crate) fn take_stored(&mut self) -> OwnedFd {
        self.stored
            .get_mut()
            .expect("it is never locked")
            .recv_timeout(STORE_TIMEOUT)
            .expect("the node stored its connections")
    }
}

impl Drop for ServiceManager {
    fn drop(&mut self) {
        let ended = self.socket.shutdown(Shutdown::Read).map(|()| self.reader.take().map(JoinHandle::join));
        if !matches!(ended, Ok(Some(Ok(())))) {
            eprintln!("the reader of the notify socket failed: {ended:?}");
        }
    }
}
