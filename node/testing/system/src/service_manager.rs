//! The part of systemd that a restart needs: the notify socket and the file descriptor store.

use std::{
    io::{self, IoSliceMut},
    mem::MaybeUninit,
    net::Shutdown,
    os::{
        fd::{AsFd, OwnedFd},
        unix::net::UnixDatagram,
    },
    path::Path,
    sync::{Arc, Mutex, mpsc},
    thread::{self, JoinHandle},
    time::Duration,
};

use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};

/// The kernel's limit on descriptors in one message (`SCM_MAX_FD`).
pub(crate) const DESCRIPTORS_MAX: usize = 253;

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
            while let Some(descriptors) = receive(&*notifications).expect("the notify socket can be read") {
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

/// Receives one message and returns its descriptors, or `None` at the end of the input.
pub(crate) fn receive(socket: impl AsFd) -> io::Result<Option<Vec<OwnedFd>>> {
    let (mut text, mut space) = ([0; 4_096], [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS_MAX))]);
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let received = recvmsg(socket, &mut [IoSliceMut::new(&mut text)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
    let mut descriptors = Vec::new();
    for message in control.drain() {
        if let RecvAncillaryMessage::ScmRights(batch) = message {
            descriptors.extend(batch);
        }
    }
    Ok((received.bytes > 0).then_some(descriptors))
}
