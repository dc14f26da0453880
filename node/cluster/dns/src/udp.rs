//! DNS over UDP, with one thread per socket that blocks in `recv`. A query costs two system calls, and a flood cannot
//! starve the async runtime.

use std::{
    io::{self, ErrorKind, PipeReader},
    net::UdpSocket,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::sync::oneshot;

use crate::{datagram::ReplySocket, responder::Responder, shared::Shared};

/// Maximum size of a query. Real queries are under 300 bytes.
const REQUEST_BYTES_MAX: usize = 1_500;
/// How often an idle thread checks whether it should stop. Shutting down the socket instead would also shut down
/// systemd's copy.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Answers on a socket until the server stops. The socket is closed when this returns.
pub(super) async fn serve(shared: Arc<Shared>, socket: UdpSocket) -> io::Result<()> {
    let (stop, is_stopped) = (shared.stop.clone(), Arc::new(AtomicBool::new(false)));
    // Closing the write end of this pipe wakes the UDP thread if it is idle. Dropping this future also closes the pipe.
    let (stop_reader, stop_writer) = io::pipe()?;
    let ((done, mut ended), seen) = (oneshot::channel(), is_stopped.clone());
    std::thread::Builder::new().name("dns-udp".into()).spawn(move || {
        let result = serve_blocking(&shared, socket, &stop_reader, || seen.load(Ordering::Relaxed) || done.is_closed());
        // Sending fails only if the waiting task was dropped.
        drop(done.send(result));
    })?;
    let result = match stop.run_until_cancelled(&mut ended).await {
        Some(result) => result,
        None => {
            is_stopped.store(true, Ordering::Relaxed);
            drop(stop_writer);
            ended.await
        }
    };
    result.map_err(|_| io::Error::other("the UDP thread panicked"))?
}

fn serve_blocking(
    shared: &Arc<Shared>,
    socket: UdpSocket,
    stop: &PipeReader,
    should_stop: impl Fn() -> bool,
) -> io::Result<()> {
    socket.set_nonblocking(false)?;
    socket.set_read_timeout(Some(STOP_POLL_INTERVAL))?;
    let (mut socket, mut responder) = (ReplySocket::new(socket)?, Responder::new(shared.clone()));
    let (mut request, mut response) = ([0; REQUEST_BYTES_MAX], Vec::new());
    while !should_stop() {
        let (length, client) = match socket.receive(&mut request) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                socket.wait(stop)?;
                continue;
            }
            received => received?,
        };
        response.clear();
        // If the send buffer is full, the response is dropped and the client retries.
        if responder.respond(&request[..length], client, &mut response) && socket.reply(&response, client).is_err() {
            shared.metrics.dropped_total.inc();
        }
    }
    Ok(())
}
