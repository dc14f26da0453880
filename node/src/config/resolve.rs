//! Turns options into a validated [`Config`]. No IO: the host's properties are passed in.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::Path,
    time::Duration,
};

use autoradio_machine::{Setting, Settings};
use autoradio_placement::nodes::own_address;
use autoradio_runtime::open_files::ConnectionLimits;
use autoradio_sources::TranscoderChoice;

use super::{
    ClusterState, Config, DetectedValues, ProgramMode,
    args::{Options, StateArg, TranscoderArg},
    client_tls,
    host_facts::HostFacts,
    urls::{Scheme, listen_urls, urls},
};

/// Peer URLs use TLS unless the operator specifies `http://`.
const PEERS: [Scheme; 2] = [Scheme::Https, Scheme::Http];

/// An invalid option.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("--{option}{}: {reason}", if value.is_empty() { String::new() } else { format!(" {value:?}") })]
pub struct ConfigError {
    /// The option, without dashes.
    pub option: &'static str,
    /// The rejected value.
    pub value: String,
    /// Why the value is invalid, and how to fix it.
    pub reason: String,
}

pub(super) fn invalid_option(option: &'static str, value: &str, reason: impl Into<String>) -> ConfigError {
    ConfigError { option, value: value.into(), reason: reason.into() }
}

/// Validates the options and fills in defaults.
///
/// # Errors
/// [`ConfigError`], for the first option that cannot be used.
pub fn resolve(options: &Options, facts: &HostFacts) -> Result<Config, ConfigError> {
    check_icecast_options(options)?;
    let (public_ips, address_note) = public_ips(options, facts);
    let (listeners, bandwidth) = (facts.capacity.clients(options), facts.capacity.bandwidth(options));
    let timing = super::raft_timing::resolve(options.heartbeat_interval, options.election_timeout)?;
    let notes = [address_note, bandwidth.note, listeners.note, timing.note].into_iter().flatten().collect();
    let peer_ip = options.peer_ip.or(public_ips.first().copied()).unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST));
    let peer_listen = peer_listen(options, facts)?;
    let peer_port = peer_listen.first().map_or(2380, SocketAddr::port);
    let given_peer_urls = urls("initial-advertise-peer-urls", &options.initial_advertise_peer_urls, &PEERS)?;
    let list = options.initial_cluster.as_deref().unwrap_or_default();
    // Take the default scheme from `--initial-cluster`. An initialized node uses TLS if it has a certificate.
    let scheme = if list.contains("=http://") { Scheme::Http } else { Scheme::Https };
    let default_peer_urls = vec![scheme.of(&SocketAddr::new(peer_ip, peer_port).to_string())];
    let clients = client_tls::resolve(options, facts, peer_ip)?;
    let initial_cluster = super::initial_cluster::initial_cluster(list)?;
    let (name, peer_urls) =
        super::initial_cluster::find_self(options, facts, &initial_cluster, given_peer_urls, default_peer_urls)?;
    let places = places(listeners.value, facts.open_files)?;
    Ok(Config {
        name,
        data_dir: options.data_dir.clone(),
        rtmp_listen: activated(facts, rtmp_listen(options)?),
        dns_listen: activated(facts, dns_listen(options, facts, &public_ips)?),
        dns_rate_limit_per_s: options.dns_rate_limit,
        given: given(options)?,
        peer_listen,
        client_listen: clients.plain,
        peer_urls,
        client_urls: clients.advertised,
        initial_cluster,
        initial_cluster_state: match options.initial_cluster_state {
            Some(StateArg::Existing) => ClusterState::Existing,
            Some(StateArg::New) | None => ClusterState::New,
        },
        initial_cluster_token: options.initial_cluster_token.clone(),
        auth_token_ttl: Duration::from_secs(options.auth_token_ttl.max(1).into()),
        https: super::https::resolve(options, facts, &http_listen(options, facts)?)?,
        http_listen: http_listen(options, facts)?,
        icecast: program("icecast", &options.icecast)?,
        liquidsoap: program("liquidsoap", &options.liquidsoap)?,
        transcoder: match options.transcoder {
            TranscoderArg::Auto => TranscoderChoice::Auto,
            TranscoderArg::Ffmpeg => TranscoderChoice::Ffmpeg,
        },
        icecast_proxy: options.enable_icecast_proxy,
        icecast_listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), options.icecast_port),
        admin_socket: (options.admin_socket != Path::new("none")).then(|| options.admin_socket.clone()),
        public_ips,
        max_clients: places.listeners,
        trusted_proxies: options.trusted_proxies.clone(),
        trusted_networks: options.trusted_networks.clone(),
        places,
        bwlimit_mbit_per_s: bandwidth.value,
        buffer_memory_mib: facts.capacity.buffer_memory_mib(options),
        detected: DetectedValues {
            device: facts.capacity.device.clone(),
            bwlimit_is_guess: facts.capacity.is_bandwidth_guessed(options),
            local_ips: facts.local_ips.clone(),
            notes,
        },
        heartbeat: timing.heartbeat,
        election: timing.election,
        level: autoradio_machine::Level::LATEST,
        keeping: super::retention::resolve(&options.keeping)?,
        reporting: options.reporting.clone(),
        client_tls: clients.tls,
    })
}

fn program(option: &'static str, value: &str) -> Result<ProgramMode, ConfigError> {
    match value {
        "auto" => Ok(ProgramMode::Auto),
        "off" => Ok(ProgramMode::Off),
        path if path.starts_with('/') => Ok(ProgramMode::Path(path.into())),
        other => Err(invalid_option(option, other, "expected auto, off, or the program's absolute path")),
    }
}

fn check_icecast_options(options: &Options) -> Result<(), ConfigError> {
    if !options.enable_icecast_proxy && options.icecast == "off" {
        let reason = "this redirects all clients to Icecast, but --icecast is off; remove one of the two options";
        return Err(invalid_option("enable-icecast-proxy", "false", reason));
    }
    Ok(())
}

fn places(asked: u32, granted: u64) -> Result<ConnectionLimits, ConfigError> {
    ConnectionLimits::new(asked, granted).ok_or_else(|| {
        let (needed, wanted) = (ConnectionLimits::files_needed(), ConnectionLimits::files_wanted(asked));
        let reason = format!(
            "this process may open only {granted} files but needs at least {needed}; set LimitNOFILE={wanted} in its \
            unit, or run ulimit -n {wanted}"
        );
        invalid_option("max-clients", &asked.to_string(), reason)
    })
}

/// The addresses to publish. If they were detected automatically, also returns a note for the log.
fn public_ips(options: &Options, facts: &HostFacts) -> (Vec<IpAddr>, Option<String>) {
    if !options.public_ip.is_empty() {
        return (options.public_ip.clone(), None);
    }
    let sources: [(&str, &[IpAddr]); 3] = [
        ("--interface", if options.interface.is_some() { &facts.route_ips } else { &[] }),
        ("the host name", &facts.host_ips),
        ("the default route", &facts.route_ips),
    ];
    let Some((source, ips)) = own_address::choose(&sources) else { return (Vec::new(), None) };
    let remark = if ips.iter().all(|ip| own_address::is_private(*ip)) {
        ". This address is private. To serve listeners outside this network, set public-ip in /etc/autoradio/autoradio.toml"
    } else if !ips.iter().any(IpAddr::is_ipv4) {
        ". To serve IPv4 listeners, set public-ip in /etc/autoradio/autoradio.toml"
    } else if ips.iter().any(|ip| !facts.local_ips.contains(ip)) {
        ", which belongs to a NAT router. Forward port 2380 too, or set peer-ip to an address that the other nodes can reach"
    } else {
        ""
    };
    let list = ips.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    (ips, Some(format!("using --public-ip {list}: the address of {source}{remark}")))
}

/// Replaces each address in `wanted` with systemd's addresses for the same port, if that port is socket-activated. The
/// service would be unable to bind any other address on such a port.
pub(super) fn activated(facts: &HostFacts, wanted: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let mut all = Vec::new();
    for address in wanted {
        let given: Vec<_> = facts.activated.iter().filter(|given| given.port() == address.port()).collect();
        match given.first() {
            None => all.push(address),
            Some(first) if all.contains(first) => {}
            Some(_) => all.extend(given),
        }
    }
    all
}

fn peer_listen(options: &Options, facts: &HostFacts) -> Result<Vec<SocketAddr>, ConfigError> {
    if options.listen_peer_urls.is_empty() {
        return Ok(match options.peer_ip {
            Some(ip) => vec![SocketAddr::new(ip, 2380)],
            None => wildcard_addresses(facts, 2380),
        });
    }
    let listen = listen_urls("listen-peer-urls", &options.listen_peer_urls, &PEERS)?;
    Ok(listen.into_iter().map(|(_, at)| at).collect())
}

fn http_listen(options: &Options, facts: &HostFacts) -> Result<Vec<SocketAddr>, ConfigError> {
    if options.http_listen.is_empty() {
        return Ok(wildcard_addresses(facts, 80));
    }
    addresses("http-listen", 80, &options.http_listen).map(|given| activated(facts, given))
}

/// The IPv4 and IPv6 wildcard addresses for a port. A machine may have only IPv6.
fn wildcard_addresses(facts: &HostFacts, port: u16) -> Vec<SocketAddr> {
    let four = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port);
    let six = SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), port);
    activated(facts, if facts.ipv6 { vec![four, six] } else { vec![four] })
}

fn rtmp_listen(options: &Options) -> Result<Vec<SocketAddr>, ConfigError> {
    if options.rtmp_listen == ["none"] { Ok(Vec::new()) } else { addresses("rtmp-listen", 1935, &options.rtmp_listen) }
}

fn dns_listen(options: &Options, facts: &HostFacts, public_ips: &[IpAddr]) -> Result<Vec<SocketAddr>, ConfigError> {
    if options.dns_listen == ["none"] {
        return Ok(Vec::new());
    }
    if !options.dns_listen.is_empty() {
        return addresses("dns-listen", 53, &options.dns_listen);
    }
    // Avoid the wildcard: on a host with several addresses, UDP responses could leave from the wrong one.
    let here: Vec<IpAddr> = public_ips.iter().copied().filter(|ip| facts.local_ips.contains(ip)).collect();
    let mut ips = if here.is_empty() { facts.route_ips.clone() } else { here };
    // Without an address (the network is not up yet), use the wildcard. It works if the host gets one address.
    if ips.is_empty() {
        ips.push(Ipv4Addr::UNSPECIFIED.into());
    }
    Ok(ips.into_iter().map(|ip| SocketAddr::new(ip, 53)).collect())
}

pub(super) fn addresses(
    option: &'static str,
    usual_port: u16,
    given: &[String],
) -> Result<Vec<SocketAddr>, ConfigError> {
    let parse = |text: &String| {
        let port = text.trim_start_matches(':').parse().unwrap_or(usual_port);
        text.parse().map_err(|_| {
            invalid_option(option, text, format!("expected ADDR:PORT, such as 0.0.0.0:{port} or [::]:{port}"))
        })
    };
    given.iter().filter(|text| !text.is_empty()).map(parse).collect()
}

/// Parses the cluster-wide settings among the options.
fn given(options: &Options) -> Result<Settings, ConfigError> {
    let all = [
        (Setting::Domain, options.domain.clone()),
        (Setting::AcmeEmail, options.acme_email.clone()),
        (Setting::AcmeDirectory, options.acme_directory.clone()),
        (Setting::Hsts, options.hsts.clone()),
        (Setting::Nameservers, Some(options.nameservers.join(","))),
        (Setting::LbPolicy, options.lb_policy.clone()),
        (Setting::Hold, options.hold.clone()),
        (Setting::Autopilot, options.keeping.autopilot.clone()),
        (Setting::SourcesNeedMajority, options.keeping.sources_need_majority.clone()),
    ];
    let present =
        all.into_iter().filter_map(|(setting, text)| Some((setting, text?))).filter(|(_, text)| !text.is_empty());
    present
        .map(|(setting, text)| {
            let parsed =
                setting.parse(&text).map_err(|error| invalid_option(setting.name(), &text, error.to_string()))?;
            Ok((setting, parsed))
        })
        .collect()
}

#[cfg(test)]
#[path = "resolve_tests.rs"]
mod tests;
