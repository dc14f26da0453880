//! A baseline server that does the minimum: one `send` per listener and second.

use std::{
    io::Write,
    net::{Ipv4Addr, TcpListener, TcpStream},
    sync::mpsc,
    time::{Duration, Instant},
};

/// Serves until the process is killed.
pub(crate) fn serve(port: u16) -> ! {
    let port = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).expect("the port is free");
    let (accepted_tx, accepted_rx) = mpsc::channel();
    std::thread::spawn(move || {
        for mut socket in port.incoming().flatten() {
            if socket.set_nodelay(true).and_then(|()| socket.write_all(b"HTTP/1.0 200 OK\r\n\r\n")).is_ok() {
                accepted_tx.send(socket).expect("the other thread never ends");
            }
        }
    });
    let (mut sockets, mut due, second) = (Vec::<TcpStream>::new(), Instant::now(), vec![0x55; 16_000]);
    loop {
        sockets.extend(accepted_rx.try_iter());
        sockets.retain_mut(|socket| socket.write_all(&second).is_ok());
        due += Duration::from_secs(1);
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
    }
}
