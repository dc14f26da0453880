//! Resolves this machine's fully qualified name (`hostname -f`).

use std::{
    fs, io,
    net::{IpAddr, ToSocketAddrs},
    path::Path,
    process::Command,
    sync::mpsc,
    thread,
    time::Duration,
};

use autoradio_placement::nodes::own_address::is_private;
use autoradio_runtime::atomic_file::{self, Options};

/// Timeout for a lookup. An unresponsive name server would otherwise take 30 seconds.
const RESOLVER_TIMEOUT: Duration = Duration::from_secs(5);

/// File in the data directory that caches the host name and its last known public addresses.
const CACHE_FILE: &str = "public-addresses";

/// The addresses of a name, without loopback ones.
pub(super) fn look_up(name: &str) -> Vec<IpAddr> {
    resolve_with_timeout(name, |name| {
        (name, 0).to_socket_addrs().into_iter().flatten().map(|address| address.ip()).collect()
    })
}

/// Looks up the machine's public addresses in DNS. `/etc/hosts` is bypassed, because it maps the host name to 127.0.1.1
/// on Debian and to the private address on cloud machines. If DNS returns nothing, as can happen during boot, the
/// cached addresses are used.
pub(super) fn public_addresses(name: &str, known: &[IpAddr], data_dir: &Path, may_write: bool) -> Vec<IpAddr> {
    let public = |ips: &[IpAddr]| ips.iter().copied().filter(|ip| !is_private(*ip)).collect::<Vec<_>>();
    let found = if public(known).is_empty() { resolve_with_timeout(name, in_dns) } else { known.to_vec() };
    let before = read_cache(name, data_dir);
    if found.is_empty() {
        return before;
    }
    let found = public(&found);
    if may_write
        && found != before
        && let Err(error) = write_cache(name, &found, data_dir)
    {
        tracing::debug!(%error, "cannot cache the host name's addresses");
    }
    found
}

/// Looks up the host's full name in DNS only. Uses getent(1), because no C library call bypasses `/etc/hosts`.
fn in_dns(name: &str) -> Vec<IpAddr> {
    let getent = |arguments: &[&str]| match Command::new("getent").args(arguments).output() {
        Ok(output) => String::from_utf8_lossy(&output.stdout).into_owned(),
        Err(error) => {
            tracing::debug!(%error, "cannot run getent");
            String::new()
        }
    };
    // The output is `ADDRESS STREAM FULL-NAME`. A name missing from `/etc/hosts` was already looked up in DNS.
    let entry = getent(&["--service=files", "ahosts", "--", name]);
    let Some(full) = entry.split_whitespace().nth(2).filter(|full| full.contains('.')) else { return Vec::new() };
    getent(&["--service=dns", "ahosts", "--", full]).split_whitespace().filter_map(|word| word.parse().ok()).collect()
}

fn resolve_with_timeout(name: &str, resolver: fn(&str) -> Vec<IpAddr>) -> Vec<IpAddr> {
    let (sender, receiver) = mpsc::channel();
    let asked = name.to_owned();
    // A lookup cannot be cancelled. The thread exits when the resolver returns.
    thread::spawn(move || sender.send(resolver(&asked)));
    let mut ips = receiver.recv_timeout(RESOLVER_TIMEOUT).unwrap_or_else(|_| {
        tracing::warn!("the DNS lookup of {name} timed out; set --public-ip to skip it");
        Vec::new()
    });
    ips.retain(|ip| !ip.is_loopback() && !matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local()));
    ips.dedup();
    ips
}

fn read_cache(name: &str, data_dir: &Path) -> Vec<IpAddr> {
    let text = fs::read_to_string(data_dir.join(CACHE_FILE)).unwrap_or_default();
    let mut lines = text.lines();
    if lines.next() == Some(name) { lines.filter_map(|line| line.parse().ok()).collect() } else { Vec::new() }
}

fn write_cache(name: &str, ips: &[IpAddr], data_dir: &Path) -> io::Result<()> {
    let text = ips.iter().fold(format!("{name}\n"), |text, ip| format!("{text}{ip}\n"));
    // Root may write the file during `init`, and the service user must be able to read it.
    let options = Options { mode: Some(0o644), has_several_writers: true, ..Options::UNSYNCED };
    atomic_file::replace(&data_dir.join(CACHE_FILE), text.as_bytes(), options)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_has_no_answer_keeps_its_public_address() {
        let dir = tempfile::tempdir().unwrap();
        let known = ["10.0.0.2", "203.0.113.7"].map(|ip| ip.parse().unwrap());
        assert_eq!(public_addresses("a.invalid", &known, dir.path(), true), known[1..]);
        assert_eq!(public_addresses("a.invalid", &[], dir.path(), true), known[1..]);
        assert!(public_addresses("b.invalid", &[], dir.path(), true).is_empty());
    }
}
