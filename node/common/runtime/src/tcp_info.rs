//! The kernel's statistics of a TCP connection.

use std::os::fd::AsRawFd;

/// Reads `TCP_INFO`. Returns `None` if the socket is not TCP. Fields that the running kernel does not support are zero.
#[allow(unsafe_code, reason = "neither socket2 nor rustix has TCP_INFO")]
pub fn tcp_info(socket: &impl AsRawFd) -> Option<libc::tcp_info> {
    let mut len = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: `tcp_info` is all integers, for which zeros are valid, and the kernel writes at most `len` bytes of it.
    let (result, info) = unsafe {
        let mut info: libc::tcp_info = std::mem::zeroed();
        (
            libc::getsockopt(
                socket.as_raw_fd(),
                libc::IPPROTO_TCP,
                libc::TCP_INFO,
                (&raw mut info).cast(),
                &raw mut len,
            ),
            info,
        )
    };
    (result == 0).then_some(info)
}
