//! UDP: a thread for each socket, which sleeps in `recv`. That is two system calls a query, and a flood takes no turn from the
//! runtime's tasks.

use std::{
    io::{self, ErrorKind},
    net::UdpSocket,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::sync::oneshot;

use crate::{datagram::Datagrams, handler::Zone, responder::Responder, server::Server};

/// The largest question taken; real ones have less than 300 bytes.
const MAX_REQUEST: usize = 1_500;
/// How often a thread without questions looks whether it is to end. Shutting the socket down would end it for systemd too.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Answers on a socket until the server stops. The socket is closed when this returns.
pub(super) async fn serve<Z: Zone>(server: Arc<Server<Z>>, socket: UdpSocket) -> io::Result<()> {
    let (stop, is_stopped) = (server.stop.clone(), Arc::new(AtomicBool::new(false)));
    let ((done, mut ended), seen) = (oneshot::channel(), is_stopped.clone());
    std::thread::Builder::new().name("dns-udp".into()).spawn(move || {
        let result = answer_all(&server, socket, || seen.load(Ordering::Relaxed) || done.is_closed());
        // It fails where nobody waits any more.
        drop(done.send(result));
    })?;
    let result = match stop.run_until_cancelled(&mut ended).await {
        Some(result) => result,
        None => {
            is_stopped.store(true, Ordering::Relaxed);
            ended.await
        }
    };
    result.map_err(|_| io::Error::other("its thread panicked"))?
}

fn answer_all<Z: Zone>(server: &Arc<Server<Z>>, socket: UdpSocket, is_over: impl Fn() -> bool) -> io::Result<()> {
    socket.set_nonblocking(false)?;
    socket.set_read_timeout(Some(LOOK_EVERY))?;
    let (mut socket, mut responder) = (Datagrams::new(socket)?, Responder::new(server.clone()));
    let (mut request, mut response) = ([0; MAX_REQUEST], Vec::new());
    while !is_over() {
        let (length, client) = match socket.receive(&mut request) {
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => continue,
            received => received?,
        };
        response.clear();
        // A full send buffer drops the answer: the client asks again.
        if responder.over_udp(&request[..length], client.ip(), &mut response)
            && socket.answer(&response, client).is_err()
        {
            server.metrics.dropped_total.inc();
        }
    }
    Ok(())
}
