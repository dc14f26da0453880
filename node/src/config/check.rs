//! `autoradio-node check-config`, and the checks of a configuration against the machine.

use std::{
    io::ErrorKind,
    net::{SocketAddr, UdpSocket},
    path::Path,
};

use autoradio_cluster::tls::ReloadableTls;

use super::{Config, Layers};

impl Config {
    /// The addresses without which the node does not start, each with its option.
    pub(crate) fn required_addresses(&self) -> impl Iterator<Item = (&'static str, SocketAddr)> {
        let all = [
            ("listen-peer-urls", &self.peer_listen),
            ("listen-client-urls", &self.client_listen),
            ("listen-client-urls", &self.client_tls.listen),
            ("http-listen", &self.http_listen),
            ("rtmp-listen", &self.rtmp_listen),
        ];
        all.into_iter().flat_map(|(option, addresses)| addresses.iter().map(move |address| (option, *address)))
    }
}

/// Checks the addresses and the files that a start needs. It opens no port, so it also works beside a running node.
///
/// # Errors
/// The first reason why the start would fail.
pub fn check_machine(config: &Config) -> Result<(), String> {
    let addresses = Vec::from_iter(config.required_addresses());
    for (at, (option, address)) in addresses.iter().enumerate() {
        let ip = address.ip();
        if UdpSocket::bind((ip, 0)).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable) {
            let option = if *option == "listen-peer-urls" { "peer-ip or --listen-peer-urls" } else { option };
            return Err(format!("--{option}: {ip} is not an address of this machine"));
        }
        let overlaps = |other: &SocketAddr| {
            let has_same_ip = other.ip() == ip || other.ip().is_unspecified() || ip.is_unspecified();
            other.port() == address.port() && other.port() != 0 && other.is_ipv4() == ip.is_ipv4() && has_same_ip
        };
        if let Some((first, _)) = addresses[..at].iter().find(|(_, other)| overlaps(other)) {
            return Err(format!("--{first} and --{option} both use port {}", address.port()));
        }
    }
    let files = config.client_tls.files.clone();
    files.map_or(Ok(()), |files| ReloadableTls::open(files).map(drop).map_err(|error| error.to_string()))
}

/// Checks the configuration that `run` would have with the options in `typed`. `file` replaces the installed file of its
/// kind. Returns notes that are no mistakes.
///
/// # Errors
/// One line for each mistake. With `file`, a line of it that the daemon would ignore is a mistake too.
pub fn check(file: Option<&Path>, typed: Vec<String>) -> Result<Vec<String>, Vec<String>> {
    let layers = Layers::read_for_check(file, typed).map_err(|reason| vec![reason])?;
    let is_in_file = |text: &str| file.is_some_and(|file| text.contains(&*file.to_string_lossy()));
    let (mistakes, notes): (Vec<_>, Vec<_>) =
        layers.warnings.iter().partition(|warning| warning.is_mistake && is_in_file(&warning.text));
    let mut mistakes = Vec::from_iter(mistakes.into_iter().map(|warning| warning.text.clone()));
    mistakes.extend(layers.resolve().and_then(|config| check_machine(&config)).err());
    if mistakes.is_empty() {
        Ok(notes.into_iter().map(|warning| warning.text.clone()).collect())
    } else {
        Err(mistakes)
    }
}
