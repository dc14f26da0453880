//! TCP sockets. Each is one end of a Unix socket pair, so reads, writes, epoll and hand-overs work unchanged. The
//! simulator holds the other end.

use std::{
    net::SocketAddrV4,
    os::fd::{BorrowedFd, IntoRawFd, OwnedFd},
};

use libc::{c_int, c_void, sockaddr, sockaddr_in, socklen_t};

use crate::{
    fail,
    protocol::{Request, Words, pack_address, unpack_address},
    request,
};

/// `TCP_ESTABLISHED` in `tcp_info`.
const ESTABLISHED: u8 = 1;

/// Sends a request about a socket. Returns `None` if the socket is not a simulated one.
unsafe fn ask(code: u64, socket: c_int, argument: u64) -> Option<(Words, Option<OwnedFd>)> {
    let inode = rustix::fs::fstat(BorrowedFd::borrow_raw(socket)).ok()?.st_ino;
    Some(request(&[code, inode, argument])).filter(|(reply, _)| reply[0] != libc::ENOTSOCK as u64)
}

unsafe fn result_of(([error, ..], _): (Words, Option<OwnedFd>)) -> c_int {
    if error == 0 { 0 } else { fail(error as c_int) }
}

unsafe fn read_address(address: *const sockaddr) -> Option<u64> {
    let address = (c_int::from((*address).sa_family) == libc::AF_INET).then(|| *address.cast::<sockaddr_in>())?;
    let ip = u32::from_be(address.sin_addr.s_addr).into();
    Some(pack_address(SocketAddrV4::new(ip, u16::from_be(address.sin_port))))
}

unsafe fn write_address(word: u64, address: *mut sockaddr, length: *mut socklen_t) {
    let (from, mut to) = (unpack_address(word), std::mem::zeroed::<sockaddr_in>());
    to.sin_family = libc::AF_INET as _;
    (to.sin_addr.s_addr, to.sin_port) = (from.ip().to_bits().to_be(), from.port().to_be());
    write_value(to, address.cast(), length);
}

unsafe fn write_value<T>(value: T, to: *mut c_void, length: *mut socklen_t) {
    if !to.is_null() {
        *length = (*length).min(size_of::<T>() as socklen_t);
        to.copy_from((&raw const value).cast(), *length as usize);
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
    match (domain, kind & !(libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK)) {
        (libc::AF_INET, libc::SOCK_STREAM) => request(&[Request::SOCKET]).1.map_or(-1, IntoRawFd::into_raw_fd),
        (libc::AF_INET6, _) => fail(libc::EAFNOSUPPORT),
        _ => real!(socket: fn(c_int, c_int, c_int) -> c_int)(domain, kind, protocol),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn bind(socket: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    match read_address(address).and_then(|word| ask(Request::BIND, socket, word)) {
        Some(reply) => result_of(reply),
        None => real!(bind: fn(c_int, *const sockaddr, socklen_t) -> c_int)(socket, address, length),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn connect(socket: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    match read_address(address).and_then(|word| ask(Request::CONNECT, socket, word)) {
        Some(reply) => result_of(reply),
        None => real!(connect: fn(c_int, *const sockaddr, socklen_t) -> c_int)(socket, address, length),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn listen(socket: c_int, backlog: c_int) -> c_int {
    match ask(Request::LISTEN, socket, 0) {
        Some(reply) => result_of(reply),
        None => real!(listen: fn(c_int, c_int) -> c_int)(socket, backlog),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn accept4(socket: c_int, address: *mut sockaddr, length: *mut socklen_t, flags: c_int) -> c_int {
    match ask(Request::ACCEPT, socket, 0) {
        Some(([_, client, ..], Some(connection))) => {
            write_address(client, address, length);
            connection.into_raw_fd()
        }
        Some(reply) => {
            // The simulator writes a byte whenever a waiting connection changes. That fails if the buffer is full.
            let mut bytes = [0_u8; 256];
            while libc::recv(socket, bytes.as_mut_ptr().cast(), bytes.len(), libc::MSG_DONTWAIT) > 0 {}
            result_of(reply)
        }
        None => {
            real!(accept4: fn(c_int, *mut sockaddr, *mut socklen_t, c_int) -> c_int)(socket, address, length, flags)
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getsockname(socket: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
    let Some(([_, local, ..], _)) = ask(Request::DESCRIBE, socket, 0) else {
        return real!(getsockname: fn(c_int, *mut sockaddr, *mut socklen_t) -> c_int)(socket, address, length);
    };
    write_address(local, address, length);
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getpeername(socket: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
    let Some(([_, _, remote, ..], _)) = ask(Request::DESCRIBE, socket, 0) else { return fail(libc::ENOTCONN) };
    write_address(remote, address, length);
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn setsockopt(
    socket: c_int,
    level: c_int,
    name: c_int,
    value: *const c_void,
    length: socklen_t,
) -> c_int {
    match (level, name) {
        (libc::IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => {
            ask(Request::SET_TIMEOUT, socket, (*value.cast::<u32>()).into()).map_or(0, |reply| result_of(reply))
        }
        (libc::IPPROTO_TCP, _) => 0,
        _ => real!(setsockopt: fn(c_int, c_int, c_int, *const c_void, socklen_t) -> c_int)(
            socket, level, name, value, length,
        ),
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getsockopt(
    socket: c_int,
    level: c_int,
    name: c_int,
    value: *mut c_void,
    length: *mut socklen_t,
) -> c_int {
    let describe = || ask(Request::DESCRIBE, socket, 0).map(|(reply, _)| reply).unwrap_or_default();
    match (level, name) {
        (libc::SOL_SOCKET, libc::SO_ERROR) => write_value(describe()[3] as c_int, value, length),
        (libc::IPPROTO_TCP, libc::TCP_INFO) => {
            let ([.., round_trip_ms, idle_ms], mut info) = (describe(), std::mem::zeroed::<libc::tcp_info>());
            (info.tcpi_state, info.tcpi_last_data_recv) = (ESTABLISHED, idle_ms as u32);
            (info.tcpi_rtt, info.tcpi_min_rtt) = (round_trip_ms as u32 * 1_000, round_trip_ms as u32 * 1_000);
            write_value(info, value, length);
        }
        (libc::IPPROTO_TCP, _) => write_value::<c_int>(0, value, length),
        _ => {
            let real = real!(getsockopt: fn(c_int, c_int, c_int, *mut c_void, *mut socklen_t) -> c_int);
            return real(socket, level, name, value, length);
        }
    }
    0
}
