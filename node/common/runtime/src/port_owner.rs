//! Explains to the administrator why a port cannot be bound, and names the process that holds it if possible.

use std::{
    fs,
    io::{self, ErrorKind},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::Path,
};

use crate::{port_service, socket_unit};

/// The kernel's socket tables, each with the state code of a listening or bound socket (`proc(5)`).
const TABLES: [(&str, &str); 4] =
    [("/proc/net/tcp", "0A"), ("/proc/net/tcp6", "0A"), ("/proc/net/udp", "07"), ("/proc/net/udp6", "07")];

/// Explains why binding `addr` failed. May scan all processes, so do not call it on an async runtime thread.
#[must_use]
pub fn explain_blocking(addr: SocketAddr, error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::AddrInUse => match owner(addr) {
            Some(program) => format!("{program} has this port"),
            None => port_service::conflict(addr.port()).unwrap_or_else(|| {
                format!(
                    "another program has this port (to find the program, run as root: ss -tulpn 'sport = :{}')",
                    addr.port()
                )
            }),
        },
        ErrorKind::PermissionDenied if socket_unit::has_failed() => port_service::socket_unit_failure(),
        ErrorKind::PermissionDenied => {
            "permission denied: ports below 1024 need root, CAP_NET_BIND_SERVICE, or autoradio-node.socket".into()
        }
        ErrorKind::AddrNotAvailable => "no interface of this machine has this address".into(),
        _ => error.to_string(),
    }
}

/// Runs [`explain_blocking`] on a blocking thread.
pub async fn explain(addr: SocketAddr, error: io::Error) -> String {
    tokio::task::spawn_blocking(move || explain_blocking(addr, &error)).await.unwrap_or_else(|error| error.to_string())
}

/// Returns the process that holds the port, if this user may inspect it.
fn owner(addr: SocketAddr) -> Option<String> {
    let inodes: Vec<String> = TABLES
        .iter()
        .flat_map(|(table, state)| sockets(&fs::read_to_string(table).unwrap_or_default(), state, addr))
        .map(|inode| format!("socket:[{inode}]"))
        .collect();
    let holds_socket = |process: &Path| {
        let files = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
        let targets = files.filter_map(|file| fs::read_link(file.path()).ok());
        targets.into_iter().any(|target| inodes.iter().any(|inode| target.as_os_str() == inode.as_str()))
    };
    if inodes.is_empty() {
        return None;
    }
    let processes = fs::read_dir("/proc").ok()?.flatten().filter_map(|entry| {
        let id: u32 = entry.file_name().to_str()?.parse().ok()?;
        holds_socket(&entry.path()).then_some(id)
    });
    processes.map(program).next()
}

/// Describes a process by its name and PID.
#[must_use]
pub fn program(id: u32) -> String {
    let name = fs::read_to_string(format!("/proc/{id}/comm")).unwrap_or_default();
    let name = match name.trim() {
        "" => "a program",
        // The kernel truncates the name to 15 bytes.
        "autoradio-node" => "another autoradio-node",
        name => name,
    };
    format!("{} (process {id})", name.escape_debug())
}

/// Returns the inodes of the sockets in `table` that are in `state` and conflict with `addr`.
fn sockets(table: &str, state: &str, addr: SocketAddr) -> Vec<String> {
    let socket = |line: &str| {
        let mut fields = line.split_whitespace();
        let (ip, port) = fields.nth(1)?.split_once(':')?;
        let (ip, port) = (read_ip(ip)?, u16::from_str_radix(port, 16).ok()?);
        let collides = ip == addr.ip() || ip.is_unspecified() || addr.ip().is_unspecified();
        let is_open = fields.nth(1)? == state;
        let inode = fields.nth(5)?;
        (is_open && collides && port == addr.port()).then(|| inode.to_owned())
    };
    table.lines().skip(1).filter_map(socket).collect()
}

/// Parses an address as the kernel prints it: 32-bit hexadecimal words in native byte order.
fn read_ip(text: &str) -> Option<IpAddr> {
    let part = |at: usize| Some(u32::from_str_radix(text.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    if text.len() == 8 {
        return Some(Ipv4Addr::from(part(0)?).into());
    }
    let [a, b, c, d] = [part(0)?, part(8)?, part(16)?, part(24)?];
    let bytes: [u8; 16] = [a, b, c, d].concat().try_into().ok()?;
    let ip = Ipv6Addr::from(bytes);
    Some(ip.to_ipv4_mapped().map_or(ip.into(), IpAddr::from))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_program_that_has_a_port_is_named() {
        let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = taken.local_addr().unwrap();
        let message = explain_blocking(addr, &std::net::TcpListener::bind(addr).unwrap_err());
        assert!(message.contains(&format!("(process {})", std::process::id())), "{message}");
        let message = explain_blocking((Ipv4Addr::UNSPECIFIED, addr.port()).into(), &ErrorKind::AddrInUse.into());
        assert!(message.contains(&format!("(process {})", std::process::id())), "{message}");
        let udp = std::net::UdpSocket::bind("[::1]:0").or_else(|_| std::net::UdpSocket::bind("127.0.0.1:0")).unwrap();
        let message = explain_blocking(udp.local_addr().unwrap(), &ErrorKind::AddrInUse.into());
        assert!(message.contains(&format!("(process {})", std::process::id())), "{message}");
    }

    #[test]
    fn tables_are_read_as_the_kernel_writes_them() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n   \
             0: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4711 1 0 100 0 0 10 0\n   \
             1: 00000000:0050 0100007F:C350 01 00000000:00000000 00:00000000 00000000     0        0 4712 1 0 100 0 0 10 0\n\
             broken\n";
        let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
        assert_eq!(sockets(table, "0A", at(80)), ["4711"]);
        assert!(sockets(table, "0A", at(81)).is_empty());
        assert_eq!(read_ip("00000000000000000000000000000000"), Some(Ipv6Addr::UNSPECIFIED.into()));
        assert_eq!((read_ip("xyz"), read_ip("0000000000")), (None, None));
    }
}
