//! Enlarges the socket buffers of connections that carry a high bit rate.
//!
//! Every connection starts with fixed buffers that suit audio. They limit it to about 10 Mbit/s between continents.

use std::{
    io,
    os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd},
    time::Duration,
};

use autoradio_media::buffer_size::is_high_rate;
use autoradio_runtime::aligned;
use autoradio_runtime::tcp_info::tcp_info;
use socket2::SockRef;
use tokio_util::task::AbortOnDropHandle;

use super::transport::Transport;

/// The range of unsent bytes that the kernel holds for a client that stops reading. The minimum is about what the fixed
/// buffer holds. The maximum is an HLS segment at 2.5 Mbit/s, or one second at 20 Mbit/s.
const UNSENT_BYTES: (u32, u32) = (384 * 1024, 2_560 * 1024);
/// Up to this round trip, a source's fixed receive buffer carries twice the highest bit rate.
const NEAR_ROUND_TRIP_US_MAX: u32 = 40_000;
/// How often, and how many times, a distant source's bit rate is sampled.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);
const SAMPLES_MAX: usize = 30;
/// A source's receive buffer may grow after two samples in a row at this rate. The start of an uploaded audio file is
/// too short for that.
const FAST_SOURCE_BITS_PER_S: u64 = 3_000_000;

/// Lets the socket accept writes of `bytes` at once, and keep as much in flight as the path needs.
pub(crate) fn fit_writes(socket: BorrowedFd<'_>, bytes: usize) -> io::Result<()> {
    let unsent = u32::try_from(bytes).unwrap_or(u32::MAX).clamp(UNSENT_BYTES.0, UNSENT_BYTES.1);
    let options = SockRef::from(&socket);
    options.set_tcp_notsent_lowat(unsent)?;
    options.set_send_buffer_size(unsent as usize)?;
    enable_autotuning(socket)
}

/// Sizes a listener's buffer for two seconds of a stream with a high bit rate. Listeners are written to once a second.
pub(crate) fn fit_stream(stream: &Transport, bits_per_s: u64) -> io::Result<()> {
    let Some(socket) = stream.socket().filter(|_| is_high_rate(bits_per_s)) else { return Ok(()) };
    fit_writes(socket, usize::try_from(2 * (bits_per_s / 8)).unwrap_or(usize::MAX))
}

/// Lets the receive buffer of a distant source grow if the source sends at a high rate. Dropping the guard ends this.
pub(crate) fn follow_source(stream: &Transport) -> io::Result<Option<AbortOnDropHandle<()>>> {
    let is_distant = |socket: &BorrowedFd<'_>| tcp_info(socket).is_some_and(|it| it.tcpi_rtt > NEAR_ROUND_TRIP_US_MAX);
    let Some(socket) = stream.socket().filter(is_distant) else { return Ok(None) };
    Ok(Some(AbortOnDropHandle::new(tokio::spawn(sample_source(socket.try_clone_to_owned()?)))))
}

async fn sample_source(socket: OwnedFd) {
    let (mut before, mut was_fast) = (0, false);
    for _ in 0..SAMPLES_MAX {
        aligned::sleep(SAMPLE_INTERVAL).await;
        let received = tcp_info(&socket).map_or(before, |info| info.tcpi_bytes_received);
        let is_fast = received.saturating_sub(before) * 8 >= FAST_SOURCE_BITS_PER_S * SAMPLE_INTERVAL.as_secs();
        if is_fast && was_fast {
            if let Err(error) = enable_autotuning(socket.as_fd()) {
                tracing::warn!(%error, "cannot enlarge the receive buffer of a distant source");
            }
            return;
        }
        (before, was_fast) = (received, is_fast);
    }
}

/// Lets the kernel grow both buffers from their current size. Unlike a fixed size, that is not capped by
/// `net.core.wmem_max` and `rmem_max`. Linux before 5.14 lacks the option, and keeps the fixed size.
#[allow(unsafe_code, reason = "neither socket2 nor rustix has SO_BUF_LOCK")]
fn enable_autotuning(socket: BorrowedFd<'_>) -> io::Result<()> {
    let (locks, len): (libc::c_int, _) = (0, size_of::<libc::c_int>() as libc::socklen_t);
    // SAFETY: the kernel reads `len` bytes from `locks`, and `len` is the size of `locks`.
    let result = unsafe {
        libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, libc::SO_BUF_LOCK, (&raw const locks).cast(), len)
    };
    let error = (result != 0).then(io::Error::last_os_error);
    error.filter(|error| error.raw_os_error() != Some(libc::ENOPROTOOPT)).map_or(Ok(()), Err)
}
