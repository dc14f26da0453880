//! The messages between the simulator and the shim in each process. Both compile this file.
//!
//! The shim sends a [`Request`] and waits for the reply. Only one side runs at a time.

use std::{
    io::{self, IoSlice, IoSliceMut},
    mem::MaybeUninit,
    net::SocketAddrV4,
    os::fd::{AsFd, BorrowedFd, OwnedFd},
};

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags,
    recvmsg, sendmsg,
};

/// A request's code and arguments, or a reply. Unused words are zero.
pub(crate) type Words = [u64; 6];

/// The first word of a request. For a socket, the second word is its inode number, which survives a hand-over. A reply
/// about a socket starts with an error number, or 0.
pub(crate) struct Request;

impl Request {
    /// No thread can run before this monotonic time. The reply has the monotonic time and the wall-clock time in
    /// nanoseconds, a signal or 0, the seed, and the [`ChildPace`]. The first reply may carry a descriptor for
    /// `LISTEN_FDS`.
    pub(crate) const IDLE: u64 = 1;
    /// The reply carries a new socket.
    pub(crate) const SOCKET: u64 = 2;
    /// The third word is the address.
    pub(crate) const BIND: u64 = 3;
    pub(crate) const LISTEN: u64 = 4;
    /// The third word is the address.
    pub(crate) const CONNECT: u64 = 5;
    /// The reply has the client's address, and carries the connection.
    pub(crate) const ACCEPT: u64 = 6;
    /// The reply has both addresses, the pending error, the round trip and the time since the last data, in ms.
    pub(crate) const DESCRIBE: u64 = 7;
    /// The third word is `TCP_USER_TIMEOUT`.
    pub(crate) const SET_TIMEOUT: u64 = 8;
}

/// How a process's children run. Any other value is the time between two of their turns, in nanoseconds. In one turn, a
/// child fills or drains its pipes.
pub(crate) struct ChildPace;

impl ChildPace {
    /// A pipe holds about 180 ms of playout's samples, so this is the 2 % of real time that MP3 takes on an idle core.
    pub(crate) const USUAL: u64 = 4_000_000;
    pub(crate) const STUCK: u64 = u64::MAX;
    pub(crate) const KILLED: u64 = u64::MAX - 1;
}

pub(crate) fn pack_address(address: SocketAddrV4) -> u64 {
    u64::from(address.ip().to_bits()) << 16 | u64::from(address.port())
}

pub(crate) fn unpack_address(word: u64) -> SocketAddrV4 {
    SocketAddrV4::new(((word >> 16) as u32).into(), word as u16)
}

pub(crate) fn send(socket: impl AsFd, words: &[u64], descriptor: Option<BorrowedFd<'_>>) -> io::Result<()> {
    let mut bytes = [[0; 8]; size_of::<Words>() / 8];
    bytes.iter_mut().zip(words).for_each(|(bytes, word)| *bytes = word.to_ne_bytes());
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if descriptor.is_some() {
        control.push(SendAncillaryMessage::ScmRights(descriptor.as_slice()));
    }
    sendmsg(socket, &[IoSlice::new(bytes.as_flattened())], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

/// Returns `None` when the other side has exited.
pub(crate) fn receive(socket: impl AsFd) -> io::Result<Option<(Words, Option<OwnedFd>)>> {
    let mut bytes = [[0; 8]; size_of::<Words>() / 8];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let received = rustix::io::retry_on_intr(|| {
        recvmsg(&socket, &mut [IoSliceMut::new(bytes.as_flattened_mut())], &mut control, RecvFlags::CMSG_CLOEXEC)
    })?;
    let descriptor = control.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
        _ => None,
    });
    Ok((received.bytes > 0).then_some((bytes.map(u64::from_ne_bytes), descriptor)))
}
