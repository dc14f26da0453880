//! What the machine says of itself, for options that were not given.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    thread,
    time::{Duration, Instant},
};

use autoradio_placement::own_address::is_private;
use autoradio_runtime::{
    open_files::{self, Places},
    socket_unit,
};
use socket2::{Domain, Socket, Type};

use super::{
    args::Options,
    capacity::Capacity,
    client_tls::OwnFiles,
    host_name::{look_up, public_addresses},
};

/// Addresses that stand for “elsewhere”; nothing is ever sent to them (RFC 5737, RFC 3849).
const ELSEWHERE: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1))];

/// How long a machine that is starting is given to get an address: by DHCP it takes a few seconds.
const NETWORK_PATIENCE: Duration = Duration::from_secs(30);

/// How often it is looked at meanwhile.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// What the machine says of itself.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The host name.
    pub host_name: String,
    /// Addresses that the host name stands for, without loopback ones.
    pub host_ips: Vec<IpAddr>,
    /// Addresses that packets to elsewhere leave from, on `--interface` where one is given.
    pub route_ips: Vec<IpAddr>,
    /// Those of its addresses that a socket can be bound to (others are translated by a router).
    pub local_ips: Vec<IpAddr>,
    /// Whether there is IPv6.
    pub ipv6: bool,
    /// Certificates and keys where they have always been looked for.
    pub own_files: OwnFiles,
    /// How many files this process may open.
    pub open_files: u64,
    /// Its memory, and its network device.
    pub capacity: Capacity,
    /// Where systemd listens for this process.
    pub activated: Vec<SocketAddr>,
}

impl Facts {
    /// As [`Facts::gather`], for a node that is started with its machine: its network may come a moment later, and what the node
    /// is to say of itself and to listen at is decided once.
    #[must_use]
    pub fn gather_at_boot(options: &Options) -> Self {
        let deadline = Instant::now() + NETWORK_PATIENCE;
        let mut told = false;
        loop {
            let facts = Self::gather(options);
            if !facts.local_ips.is_empty() || Instant::now() >= deadline {
                return facts;
            }
            if !told {
                told = true;
                tracing::info!(
                    "this machine has no address yet; waiting for its network, for {NETWORK_PATIENCE:?} at most"
                );
            }
            thread::sleep(LOOK_EVERY);
        }
    }

    /// Asks the system, once, before the node starts: may wait for the resolver, for some seconds.
    #[must_use]
    pub fn gather(options: &Options) -> Self {
        let host_name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        // Where it is said, no name server has to be asked.
        let mut host_ips = if options.public_ip.is_empty() { look_up(&host_name) } else { Vec::new() };
        let route_ips: Vec<IpAddr> =
            ELSEWHERE.into_iter().filter_map(|to| route_to(to, options.interface.as_deref())).collect();
        if options.public_ip.is_empty() && route_ips.iter().any(|ip| is_private(*ip)) {
            // Perhaps behind a router that translates addresses.
            let public = public_addresses(&host_name, &host_ips, &options.data_dir);
            host_ips.retain(|ip| is_private(*ip));
            host_ips.extend(public);
        }
        let candidates = options.public_ip.iter().chain(&options.peer_ip).chain(&host_ips).chain(&route_ips);
        let is_here = |ip: &IpAddr| UdpSocket::bind((*ip, 0)).is_ok();
        let mut local_ips: Vec<IpAddr> = candidates.copied().filter(is_here).collect();
        if local_ips.is_empty() && !options.public_ip.is_empty() {
            // Behind a router, in a network that leads nowhere else.
            local_ips = look_up(&host_name).into_iter().filter(is_here).collect();
        }
        local_ips.sort();
        local_ips.dedup();
        let ipv6 = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).is_ok();
        let (capacity, activated) = (Capacity::look(options), socket_unit::addresses());
        let open_files = open_files::raise(Places::files_useful(capacity.clients(options).value));
        Self {
            host_name,
            host_ips,
            route_ips,
            local_ips,
            ipv6,
            own_files: OwnFiles::look(),
            open_files,
            capacity,
            activated,
        }
    }
}

/// The address that packets to `to` leave from.
fn route_to(to: IpAddr, interface: Option<&str>) -> Option<IpAddr> {
    let to = SocketAddr::new(to, 53);
    let socket = Socket::new(Domain::for_address(to), Type::DGRAM, None).ok()?;
    if let Some(interface) = interface {
        socket.bind_device(Some(interface.as_bytes())).ok()?;
    }
    // Connecting a UDP socket sends nothing; it only looks the route up.
    socket.connect(&to.into()).ok()?;
    let from = socket.local_addr().ok()?.as_socket()?.ip();
    let usable = !from.is_loopback() && !from.is_unspecified();
    usable.then_some(from)
}
