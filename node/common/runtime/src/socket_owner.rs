//! Asks the kernel who holds the other end of a local TCP connection (`sock_diag(7)`).

use std::{
    collections::BTreeMap,
    fs, io,
    net::{IpAddr, SocketAddr},
};

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink, recv, send, socket_with};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// The sizes of `nlmsghdr` and `inet_diag_req_v2`.
const HEADER_BYTES: usize = 16;
const REQUEST_BYTES: u32 = 56;
/// The offsets of `idiag_state`, `idiag_uid` and `idiag_inode` in `inet_diag_msg`.
const STATE_AT: usize = 1;
const UID_AT: usize = 64;
const INODE_AT: usize = 68;
const TCP_LISTEN: u8 = 10;

/// An open socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Socket {
    uid: u32,
    inode: u32,
}

/// The account of the program that connected from `client` to `server`. It is `None` if that program is in another
/// machine or network namespace, has closed its socket, or is this process or one of its descendants. Blocks.
pub fn other_program(client: SocketAddr, server: SocketAddr) -> io::Result<Option<u32>> {
    let Some(socket) = look_up(client, server)? else { return Ok(None) };
    let own_uid = rustix::process::geteuid();
    // Only root can start children under other accounts.
    if !own_uid.is_root() && socket.uid != own_uid.as_raw() {
        return Ok(Some(socket.uid));
    }
    let is_own = own_processes()?.into_iter().any(|process| holds(process, socket));
    // The search misses a socket that is closed meanwhile.
    Ok((!is_own && look_up(client, server)? == Some(socket)).then_some(socket.uid))
}

fn look_up(client: SocketAddr, server: SocketAddr) -> io::Result<Option<Socket>> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let kernel = socket_with(AddressFamily::NETLINK, SocketType::DGRAM, flags, Some(netlink::SOCK_DIAG))?;
    // The kernel queues its response before `send` returns.
    send(&kernel, &request(client, server), SendFlags::empty())?;
    let mut response = [0; 1_024];
    let (length, _) = recv(&kernel, &mut response[..], RecvFlags::empty())?;
    Ok(parse(&response[..length]))
}

fn request(client: SocketAddr, server: SocketAddr) -> Vec<u8> {
    let address = |at: SocketAddr| match at.ip().to_canonical() {
        IpAddr::V4(ip) => [&ip.octets()[..], &[0; 12]].concat(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let family = if client.ip().to_canonical().is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
    let (all_states, any_interface, no_cookie) = ([u8::MAX; 4], [0; 4], [u8::MAX; 8]);
    [
        &(HEADER_BYTES as u32 + REQUEST_BYTES).to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &(libc::NLM_F_REQUEST as u16).to_ne_bytes(),
        &[0; 8],
        &[family as u8, libc::IPPROTO_TCP as u8, 0, 0],
        &all_states,
        &client.port().to_be_bytes(),
        &server.port().to_be_bytes(),
        &address(client),
        &address(server),
        &any_interface,
        &no_cookie,
    ]
    .concat()
}

fn parse(response: &[u8]) -> Option<Socket> {
    let (header, message) = response.split_at_checked(HEADER_BYTES)?;
    let number = |at: usize| Some(u32::from_ne_bytes(*message.get(at..)?.first_chunk()?));
    let socket = Socket { uid: number(UID_AT)?, inode: number(INODE_AT)? };
    // Without a matching connection, the kernel returns a listener on the client's port. For a closed socket, it reports
    // root and no inode.
    (header[4..6] == SOCK_DIAG_BY_FAMILY.to_ne_bytes() && message[STATE_AT] != TCP_LISTEN && socket.inode != 0)
        .then_some(socket)
}

/// This process and its descendants.
fn own_processes() -> io::Result<Vec<u32>> {
    let mut children = BTreeMap::<u32, Vec<u32>>::new();
    for id in fs::read_dir("/proc")?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()) {
        // The parent is the second field after the program's name, which may contain anything.
        let stat = fs::read(format!("/proc/{id}/stat")).unwrap_or_default();
        let parent =
            String::from_utf8_lossy(&stat).rsplit(')').next().and_then(|it| it.split(' ').nth(2)?.parse().ok());
        children.entry(parent.unwrap_or(0)).or_default().push(id);
    }
    let (mut found, mut open) = (Vec::new(), vec![std::process::id()]);
    while let Some(id) = open.pop() {
        found.push(id);
        open.extend(children.remove(&id).unwrap_or_default());
    }
    Ok(found)
}

fn holds(process: u32, socket: Socket) -> bool {
    let name = format!("socket:[{}]", socket.inode);
    let files = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
    files.filter_map(|file| fs::read_link(file.path()).ok()).any(|target| target.as_os_str() == name.as_str())
}

#[cfg(test)]
mod tests {
    use std::{
        net::{TcpListener, TcpStream},
        process::{Command, Stdio},
    };

    use super::*;

    #[test]
    fn own_connections_and_those_of_descendants_have_no_account() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let own = TcpStream::connect(server).unwrap();
        let (_accepted, client) = listener.accept().unwrap();
        assert_eq!(look_up(client, server).unwrap().unwrap().uid, rustix::process::geteuid().as_raw());
        assert_eq!(other_program(client, server).unwrap(), None);
        drop(own);

        // Each shell ends with its connection. The second one is an orphan.
        let connect = format!("exec 3<>/dev/tcp/127.0.0.1/{}; read -r _ <&3", server.port());
        let uid = rustix::process::geteuid().as_raw();
        for (script, expected) in [(format!("({connect}); true"), None), (format!("({connect}) &"), Some(uid))] {
            let mut shell = Command::new("bash").args(["-c", &script]).stdin(Stdio::null()).spawn().unwrap();
            let (accepted, client) = listener.accept().unwrap();
            if expected.is_some() {
                shell.wait().unwrap();
            }
            assert_eq!(other_program(client, server).unwrap(), expected, "{script}");
            drop(accepted);
            shell.wait().unwrap();
        }
    }

    #[test]
    fn listener_on_the_port_of_a_remote_client_is_not_that_client() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = listener.local_addr().unwrap();
        assert_eq!(look_up(client, "127.0.0.1:2379".parse().unwrap()).unwrap(), None);
    }

    #[test]
    fn closed_socket_does_not_belong_to_root() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let socket = TcpStream::connect(server).unwrap();
        let (_accepted, client) = listener.accept().unwrap();
        drop(socket);
        assert_eq!(other_program(client, server).unwrap(), None);
    }
}
