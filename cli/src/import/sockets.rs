//! Converts Icecast's listening sockets to HTTP ports and SHOUTcast source ports. No IO.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Remarks,
    config::path,
    xml::{Element, Value, children, is_true, take, take_text, text},
};

/// The port of a `<listen-socket>` without a `<port>`.
const DEFAULT_PORT: u16 = 8_000;
/// The mount for SHOUTcast sources if `icecast.xml` does not name one.
const DEFAULT_SHOUTCAST_MOUNT: &str = "/stream";
/// The ports that every node already serves, so they need no extra port.
const WEB_PORTS: [u16; 2] = [80, 443];
/// Every node uses these ports for DNS, the admin API and its peers.
const RESERVED_PORTS: [u16; 3] = [53, 2_379, 2_380];

/// The ports on which Icecast accepts connections.
#[derive(Debug, Default)]
pub(super) struct Sockets {
    pub(super) http_ports: BTreeSet<u16>,
    /// The port on which each mount accepts SHOUTcast sources.
    pub(super) shoutcast_ports: BTreeMap<String, u16>,
}

impl Sockets {
    pub(super) fn read(root: Element<'_>, remarks: &mut Remarks) -> Self {
        let mut sockets = Self::default();
        let shared_mount = take_text(root, "shoutcast-mount").unwrap_or(DEFAULT_SHOUTCAST_MOUNT);
        // Icecast ignores the older <port> if there is a <listen-socket>.
        if children(root, "listen-socket").next().is_none() {
            sockets.http_ports.extend(take(root, "port").and_then(|port| parse_port(port, remarks)));
        }
        // Skip virtual sockets, because they only describe the address of a reverse proxy.
        for socket in children(root, "listen-socket").filter(|it| it.attribute("type") != Some("virtual")) {
            socket.mark_used(&["type"]);
            let Some(port) = take(socket, "port").map_or(Some(DEFAULT_PORT), |port| parse_port(port, remarks)) else {
                continue;
            };
            let mount = take_text(socket, "shoutcast-mount");
            if take_text(socket, "shoutcast-compat").is_some_and(is_true) {
                sockets.add_shoutcast(mount.unwrap_or(shared_mount), port, remarks);
                continue;
            }
            sockets.http_ports.insert(port);
            if let Some((mount, next)) = mount.zip(port.checked_add(1)) {
                sockets.add_shoutcast(mount, next, remarks);
            }
            note_address_and_tls(socket, port, remarks);
        }
        let source_ports: BTreeSet<_> = sockets.shoutcast_ports.values().copied().collect();
        sockets.http_ports.retain(|port| {
            let is_taken = RESERVED_PORTS.contains(port) || source_ports.contains(port);
            if is_taken {
                remarks.lost_port(*port, "the nodes use it for another protocol");
            }
            !is_taken && !WEB_PORTS.contains(port)
        });
        sockets
    }

    fn add_shoutcast(&mut self, mount: &str, port: u16, remarks: &mut Remarks) {
        let first = *self.shoutcast_ports.entry(path(mount)).or_insert(port);
        if first != port {
            remarks.must_change.push(format!(
                "{}: SHOUTcast encoders that are set to port {} must use port {}, because a mount has one SHOUTcast port.",
                path(mount),
                port - 1,
                first - 1
            ));
        }
    }
}

fn parse_port(value: Value<'_>, remarks: &mut Remarks) -> Option<u16> {
    let port = value.text.parse().ok().filter(|port| *port > 0);
    if port.is_none() {
        remarks.not_imported(value.element, "it is not a number from 1 to 65535");
    }
    port
}

fn note_address_and_tls(socket: Element<'_>, port: u16, remarks: &mut Remarks) {
    if text(socket, "bind-address").is_some_and(|address| ["0.0.0.0", "::"].contains(&address)) {
        take(socket, "bind-address");
    }
    let modes = ["ssl", "tls"].map(|name| take_text(socket, name));
    if modes.into_iter().flatten().any(|mode| is_true(mode) || mode.starts_with("rfc") || mode == "auto_no_plain") {
        remarks.notes.push(format!(
            "Port {port} serves plain HTTP as well as HTTPS. HTTPS needs the nodes' certificate; check it with radioctl doctor."
        ));
    }
}
