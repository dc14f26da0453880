//! Detects the host's name, addresses and resources, which supply the defaults of options.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    thread,
    time::{Duration, Instant},
};

use autoradio_placement::nodes::own_address::is_private;
use autoradio_runtime::{
    open_files::{self, ConnectionLimits},
    socket_unit,
};
use socket2::{Domain, Socket, Type};

use super::{
    args::Options,
    capacity::Capacity,
    client_tls::OwnFiles,
    host_name::{look_up, public_addresses},
};

/// Documentation addresses (RFC 5737, RFC 3849) used to look up the default route. Nothing is sent to them.
const ROUTE_PROBES: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1))];

/// How long to wait for an address at boot. DHCP takes a few seconds.
const NETWORK_TIMEOUT: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The detected properties of the host.
#[derive(Clone, Debug, Default)]
pub struct HostFacts {
    /// The host name.
    pub host_name: String,
    /// Addresses that the host name resolves to, except loopback addresses.
    pub host_ips: Vec<IpAddr>,
    /// Source addresses of the default route, on `--interface` if that is set.
    pub route_ips: Vec<IpAddr>,
    /// The addresses that a socket on this host can bind to. Any other public address belongs to a NAT router.
    pub local_ips: Vec<IpAddr>,
    /// Whether IPv6 is available.
    pub ipv6: bool,
    /// Certificates and keys found in `/etc/autoradio`.
    pub own_files: OwnFiles,
    /// How many files this process may open.
    pub open_files: u64,
    /// Memory and network device.
    pub capacity: Capacity,
    /// Addresses of the sockets passed by systemd socket activation.
    pub activated: Vec<SocketAddr>,
}

impl HostFacts {
    /// Like [`Self::gather`], but waits for the network. The network may come up late at boot, and the node chooses its
    /// advertised and listen addresses only once.
    #[must_use]
    pub fn gather_at_boot(options: &Options) -> Self {
        let deadline = Instant::now() + NETWORK_TIMEOUT;
        let mut logged = false;
        loop {
            let facts = Self::gather(options);
            if !facts.local_ips.is_empty() || Instant::now() >= deadline {
                return facts;
            }
            if !logged {
                logged = true;
                tracing::info!("this machine has no address yet; waiting up to {NETWORK_TIMEOUT:?} for the network");
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Queries the system before the node starts. May block for a few seconds on the resolver.
    #[must_use]
    pub fn gather(options: &Options) -> Self {
        Self::query(options, true)
    }

    /// Like [`Self::gather`], but caches nothing in the data folder.
    pub(super) fn inspect(options: &Options) -> Self {
        Self::query(options, false)
    }

    fn query(options: &Options, may_write: bool) -> Self {
        let host_name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        // With `--public-ip`, no DNS lookup is needed.
        let mut host_ips = if options.public_ip.is_empty() { look_up(&host_name) } else { Vec::new() };
        let route_ips: Vec<IpAddr> =
            ROUTE_PROBES.into_iter().filter_map(|to| route_to(to, options.interface.as_deref())).collect();
        if options.public_ip.is_empty() && route_ips.iter().any(|ip| is_private(*ip)) {
            // Look up the public addresses in DNS too, because behind NAT they are not on any local interface.
            let public = public_addresses(&host_name, &host_ips, &options.data_dir, may_write);
            host_ips.retain(|ip| is_private(*ip));
            host_ips.extend(public);
        }
        let candidates = options.public_ip.iter().chain(&options.peer_ip).chain(&host_ips).chain(&route_ips);
        let is_local = |ip: &IpAddr| UdpSocket::bind((*ip, 0)).is_ok();
        let mut local_ips: Vec<IpAddr> = candidates.copied().filter(is_local).collect();
        if local_ips.is_empty() && !options.public_ip.is_empty() {
            // Use the host name's local addresses: the host is behind NAT, on a network without a default route.
            local_ips = look_up(&host_name).into_iter().filter(is_local).collect();
        }
        local_ips.sort();
        local_ips.dedup();
        let ipv6 = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).is_ok();
        let (capacity, activated) = (Capacity::detect(options), socket_unit::addresses());
        let open_files = open_files::raise(ConnectionLimits::files_useful(capacity.clients(options).value));
        Self {
            host_name,
            host_ips,
            route_ips,
            local_ips,
            ipv6,
            own_files: OwnFiles::detect(),
            open_files,
            capacity,
            activated,
        }
    }
}

/// The source address of packets sent to `to`.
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
