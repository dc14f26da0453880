//! Packs state and any number of descriptors into one descriptor: a Unix socket that holds them in flight
//! (`SCM_RIGHTS`).
//!
//! Storing connections individually in systemd's descriptor store works badly. systemd compares each new descriptor
//! with all stored ones, lists them all in one environment variable, and keeps a connection open after the service has
//! closed it. A bundle is a single entry in the store. Unpacking empties it, so no connection is resumed twice.

use std::{
    fs::File,
    io::{self, IoSlice, IoSliceMut, Read, Seek, Write},
    mem::MaybeUninit,
    os::{
        fd::{AsFd, BorrowedFd, OwnedFd},
        unix::net::UnixStream,
    },
};

use rustix::{
    fs::{MemfdFlags, memfd_create},
    net::{
        RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, ReturnFlags, SendAncillaryBuffer, SendAncillaryMessage,
        SendFlags, recvmsg, sendmsg, sockopt::set_socket_send_buffer_size,
    },
};

/// Maximum number of descriptors per message: the kernel's `SCM_MAX_FD`.
const BATCH: usize = 253;
/// The send buffer size to request. With default settings, the kernel grants only about 400 KiB. That still holds over
/// 100,000 descriptors, because each message uses less than 1 KiB.
const BUFFER_BYTES: usize = 4 << 20;

/// State and descriptors to hand over to the next process.
#[derive(Debug, Default)]
pub struct FdBundle {
    /// Serialized state for the next process.
    pub state: Vec<u8>,
    /// The descriptors, in their original order. If the bundle could not hold them all, the end of the list is missing.
    pub descriptors: Vec<OwnedFd>,
}

impl FdBundle {
    /// Packs the bundle into a single descriptor.
    ///
    /// # Errors
    /// A system call failed.
    pub fn pack(self) -> io::Result<OwnedFd> {
        let (sender, bundle) = UnixStream::pair()?;
        sender.set_nonblocking(true)?;
        set_socket_send_buffer_size(&sender, BUFFER_BYTES)?;
        let mut state = File::from(memfd_create("handover", MemfdFlags::CLOEXEC)?);
        state.write_all(&self.state)?;
        state.rewind()?;
        send(&sender, b".", &[state.as_fd()])?;
        for (number, batch) in self.descriptors.chunks(BATCH).enumerate() {
            if let Err(error) = send(&sender, b".", &batch.iter().map(AsFd::as_fd).collect::<Vec<_>>()) {
                let lost = self.descriptors.len() - number * BATCH;
                tracing::warn!(%error, lost, "cannot hand over all connections; raise LimitNOFILE and net.core.wmem_max");
                break;
            }
        }
        Ok(bundle.into())
    }

    /// Unpacks a bundle. Returns `None` if it was already unpacked.
    ///
    /// # Errors
    /// The descriptor is not a bundle.
    pub fn unpack(bundle: &OwnedFd) -> io::Result<Option<Self>> {
        let (mut descriptors, mut is_truncated) = (Vec::new(), false);
        loop {
            let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(BATCH))];
            let mut control = RecvAncillaryBuffer::new(&mut space);
            let flags = RecvFlags::DONTWAIT | RecvFlags::CMSG_CLOEXEC;
            let received = match recvmsg(bundle, &mut [IoSliceMut::new(&mut [0])], &mut control, flags) {
                Ok(received) if received.bytes > 0 => received,
                Ok(_) | Err(rustix::io::Errno::AGAIN) => break,
                Err(error) => return Err(error.into()),
            };
            for message in control.drain() {
                // Drop all descriptors after a truncated message. Descriptors are identified by their index, which
                // would now be wrong.
                if let (RecvAncillaryMessage::ScmRights(batch), false) = (message, is_truncated) {
                    descriptors.extend(batch);
                }
            }
            is_truncated |= received.flags.contains(ReturnFlags::CTRUNC);
        }
        let mut descriptors = descriptors.into_iter();
        let Some(file) = descriptors.next() else { return Ok(None) };
        let mut state = Vec::new();
        File::from(file).read_to_end(&mut state)?;
        Ok(Some(Self { state, descriptors: descriptors.collect() }))
    }
}

/// Sends one message with descriptors over a connected Unix socket.
///
/// # Errors
/// `sendmsg` failed, or there are too many descriptors for one message.
pub fn send(socket: impl AsFd, bytes: &[u8], descriptors: &[BorrowedFd<'_>]) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(BATCH))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if !control.push(SendAncillaryMessage::ScmRights(descriptors)) {
        return Err(io::Error::other("too many descriptors for one message"));
    }
    sendmsg(socket, &[IoSlice::new(bytes)], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptors_are_unpacked_in_order_and_only_once() {
        let file = |bytes| {
            let file = File::from(memfd_create("test", MemfdFlags::CLOEXEC).unwrap());
            file.set_len(bytes).unwrap();
            file.into()
        };
        let sizes = 0..BATCH as u64 + 40;
        let packed =
            FdBundle { state: b"state".into(), descriptors: sizes.clone().map(file).collect() }.pack().unwrap();
        let opened = FdBundle::unpack(&packed).unwrap().unwrap();
        assert_eq!(opened.state, b"state");
        assert!(opened.descriptors.into_iter().map(|file| File::from(file).metadata().unwrap().len()).eq(sizes));
        assert!(FdBundle::unpack(&packed).unwrap().is_none());
    }
}
