//! State and any number of descriptors as one descriptor: a Unix socket in which they are in flight (`SCM_RIGHTS`).
//!
//! systemd's store compares each new descriptor with all that it has, names each in one environment variable, and keeps a connection
//! open that the service has closed. A parcel is one entry there, and is emptied by who opens it: nothing is resumed twice.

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

/// Descriptors in one message: the kernel's `SCM_MAX_FD`.
const BATCH: usize = 253;
/// Each message counts under a kilobyte. The kernel grants some 400 KiB unless it was told more: over 100,000 descriptors.
const BUFFER_BYTES: usize = 4 << 20;

/// What a parcel holds.
#[derive(Debug, Default)]
pub struct Parcel {
    /// What the next process needs to know.
    pub state: Vec<u8>,
    /// In order. Where there was no room for all, the last ones are missing.
    pub descriptors: Vec<OwnedFd>,
}

impl Parcel {
    /// Makes one descriptor of it.
    ///
    /// # Errors
    /// The system's.
    pub fn pack(self) -> io::Result<OwnedFd> {
        let (sender, parcel) = UnixStream::pair()?;
        sender.set_nonblocking(true)?;
        set_socket_send_buffer_size(&sender, BUFFER_BYTES)?;
        let mut state = File::from(memfd_create("handover", MemfdFlags::CLOEXEC)?);
        state.write_all(&self.state)?;
        state.rewind()?;
        send(&sender, b".", &[state.as_fd()])?;
        for (number, batch) in self.descriptors.chunks(BATCH).enumerate() {
            if let Err(error) = send(&sender, b".", &batch.iter().map(AsFd::as_fd).collect::<Vec<_>>()) {
                let lost = self.descriptors.len() - number * BATCH;
                tracing::warn!(%error, lost, "not all connections can be handed over; raise LimitNOFILE, net.core.wmem_max");
                break;
            }
        }
        Ok(parcel.into())
    }

    /// Takes out what was packed; `None` where somebody has done so before.
    ///
    /// # Errors
    /// It is no parcel.
    pub fn open(parcel: &OwnedFd) -> io::Result<Option<Self>> {
        let (mut descriptors, mut is_cut) = (Vec::new(), false);
        loop {
            let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(BATCH))];
            let mut control = RecvAncillaryBuffer::new(&mut space);
            let flags = RecvFlags::DONTWAIT | RecvFlags::CMSG_CLOEXEC;
            let received = match recvmsg(parcel, &mut [IoSliceMut::new(&mut [0])], &mut control, flags) {
                Ok(received) if received.bytes > 0 => received,
                Ok(_) | Err(rustix::io::Errno::AGAIN) => break,
                Err(error) => return Err(error.into()),
            };
            for message in control.drain() {
                // Behind a hole each would be taken for another.
                if let (RecvAncillaryMessage::ScmRights(batch), false) = (message, is_cut) {
                    descriptors.extend(batch);
                }
            }
            is_cut |= received.flags.contains(ReturnFlags::CTRUNC);
        }
        let mut descriptors = descriptors.into_iter();
        let Some(file) = descriptors.next() else { return Ok(None) };
        let mut state = Vec::new();
        File::from(file).read_to_end(&mut state)?;
        Ok(Some(Self { state, descriptors: descriptors.collect() }))
    }
}

/// Sends one message with descriptors over a Unix socket that is connected.
///
/// # Errors
/// The system's, or they are too many for one message.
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
    fn all_come_out_in_order_and_only_once() {
        let file = |bytes| {
            let file = File::from(memfd_create("test", MemfdFlags::CLOEXEC).unwrap());
            file.set_len(bytes).unwrap();
            file.into()
        };
        let sizes = 0..BATCH as u64 + 40;
        let packed = Parcel { state: b"state".into(), descriptors: sizes.clone().map(file).collect() }.pack().unwrap();
        let opened = Parcel::open(&packed).unwrap().unwrap();
        assert_eq!(opened.state, b"state");
        assert!(opened.descriptors.into_iter().map(|file| File::from(file).metadata().unwrap().len()).eq(sizes));
        assert!(Parcel::open(&packed).unwrap().is_none());
    }
}
