//! The descriptor that a node leaves to its next process: a Unix socket with a state file and connections in flight.
//!
//! This does not use the product's code, so that a change to the format fails the tests.

use std::{
    fs::File,
    io::{IoSlice, Read, Seek, Write},
    mem::MaybeUninit,
    os::{
        fd::{AsFd, BorrowedFd, OwnedFd},
        unix::net::UnixStream,
    },
};

use autoradio_launcher::{DESCRIPTORS_MAX, receive};
use rustix::{
    net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg},
    time::{ClockId, clock_gettime},
};

/// Returns the state and the sockets.
pub(super) fn open(parcel: &OwnedFd) -> (Vec<u8>, Vec<OwnedFd>) {
    let mut descriptors =
        std::iter::from_fn(|| receive(parcel).expect("the parcel can be read")).flat_map(|(_, batch)| batch);
    let mut state = Vec::new();
    File::from(descriptors.next().expect("the state comes first")).read_to_end(&mut state).expect("it can be read");
    (state, descriptors.collect())
}

/// Packs the state and the sockets into one descriptor. The state's timestamp is set to now, because a node discards
/// state that is older than 40 seconds.
pub(super) fn pack(state: &[u8], sockets: &[OwnedFd]) -> OwnedFd {
    let mut file = tempfile::tempfile().expect("a temporary file");
    file.write_all(&with_current_time(state)).and_then(|()| file.rewind()).expect("the state can be written");
    let (sender, parcel) = UnixStream::pair().expect("a socket pair");
    send(&sender, &[file.as_fd()]);
    send(&sender, &sockets.iter().map(AsFd::as_fd).collect::<Vec<_>>());
    parcel.into()
}

/// Sets the timestamp, the first field of the state's MessagePack map, to now. All other bytes stay as they are.
fn with_current_time(state: &[u8]) -> Vec<u8> {
    let mut rest = state;
    rmp::decode::read_map_len(&mut rest).expect("the state is a map");
    let (name, mut rest) = rmp::decode::read_str_from_slice(rest).expect("its fields have names");
    assert_eq!(name, "since_boot_s");
    let mut patched = state[..state.len() - rest.len()].to_vec();
    rmp::decode::read_int::<i64, _>(&mut rest).expect("the time is a number");
    rmp::encode::write_sint(&mut patched, clock_gettime(ClockId::Boottime).tv_sec).expect("a vector takes it");
    [&patched[..], rest].concat()
}

fn send(socket: &UnixStream, descriptors: &[BorrowedFd<'_>]) {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS_MAX))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    assert!(control.push(SendAncillaryMessage::ScmRights(descriptors)), "the descriptors fit one message");
    sendmsg(socket, &[IoSlice::new(b".")], &mut control, SendFlags::empty()).expect("the descriptors can be sent");
}
