//! The ports that nodes open only while the configuration requires them: those in the settings `extra-http-ports`
//! and `rtmp-port`, and the ports of aliases and of SHOUTcast sources.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::{
    Member, Mount, MountName, SharedMap,
    alias::{self, Aliases},
};
use autoradio_text::{InvalidValue, invalid};
use url::Url;

use crate::{
    ClusterView,
    routing::{
        balance::base_url,
        shoutcast_mounts::{source_ports, title_ports},
    },
    settings::ClusterSettings,
};

const DNS_PORT: u16 = 53;
/// The default HTTPS port. It is reserved even while it is closed, because a node opens it only once it has a
/// certificate.
const HTTPS_PORT: u16 = 443;

/// The protocol that a node serves on an extra port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    /// Everything that the HTTP port serves, with or without TLS.
    Http,
    /// SHOUTcast v1 sources.
    Shoutcast,
    /// RTMP sources, with or without TLS.
    Rtmp,
}

/// A cache of the extra ports that the configuration requires. The cache exists because the cluster view changes
/// several times a second.
#[derive(Clone, Debug, Default)]
pub struct WantedPorts {
    mounts: SharedMap<MountName, Arc<Mount>>,
    aliases: Aliases,
    settings: Arc<ClusterSettings>,
    ports: BTreeMap<u16, Protocol>,
}

impl WantedPorts {
    /// The extra ports that the configuration in `view` requires.
    pub fn of(&mut self, view: &ClusterView) -> &BTreeMap<u16, Protocol> {
        let (mounts, aliases, settings) = (&view.catalog.mounts, &view.catalog.aliases, &view.settings);
        if !self.mounts.ptr_eq(mounts) || !self.aliases.ptr_eq(aliases) || self.settings != *settings {
            let ports = wanted(view);
            *self = Self { mounts: mounts.clone(), aliases: aliases.clone(), settings: settings.clone(), ports };
        }
        &self.ports
    }
}

/// Computes the extra ports. A SHOUTcast encoder sends its titles by HTTP to its source port minus 1, so that port is
/// included.
fn wanted(view: &ClusterView) -> BTreeMap<u16, Protocol> {
    let http = view.settings.extra_http_ports.iter().copied().chain(title_ports(&view.catalog));
    let http = http.chain(alias::ports(&view.catalog.aliases));
    // Add the source ports last, so that they replace HTTP ports with the same number. The SHOUTcast handler serves
    // HTTP requests too.
    let sources = source_ports(&view.catalog).into_iter().map(|port| (port, Protocol::Shoutcast));
    let rtmp = view.settings.rtmp_port.map(|port| (port, Protocol::Rtmp));
    http.map(|port| (port, Protocol::Http)).chain(rtmp).chain(sources).collect()
}

/// Checks that no node needs `port` for another service. The local Icecast's port counts as free, because the node
/// stops Icecast when it needs that port.
fn check_free(view: &ClusterView, port: u16) -> Result<(), InvalidValue> {
    check_services(view, port, false)
}

/// Checks that a mount's new port for SHOUTcast sources is free. `view` holds the mount as it was before the change.
pub fn check_source_port(view: &ClusterView, name: &MountName, mount: &Mount) -> Result<(), InvalidValue> {
    let before = view.catalog.mounts.get(name).and_then(|before| before.shoutcast_source_port());
    let Some(port) = mount.shoutcast_source_port().filter(|port| Some(*port) != before) else { return Ok(()) };
    if view.settings.extra_http_ports.contains(&port) {
        return Err(invalid!("port {port} is one of the extra HTTP ports; choose another SHOUTcast port"));
    }
    check_free(view, port)
}

/// Checks the port of an alias. It may be a port that serves HTTP already.
///
/// # Errors
/// A node needs the port for something else.
pub fn check_alias_port(view: &ClusterView, port: u16) -> Result<(), InvalidValue> {
    check_services(view, port, true)
}

fn check_services(view: &ClusterView, port: u16, may_share_http: bool) -> Result<(), InvalidValue> {
    let has_port = |url: &String| Url::parse(url).is_ok_and(|url| url.port_or_known_default() == Some(port));
    let has_rtmp = |member: &Member| view.loads.get(&member.id).is_some_and(|it| it.load.rtmp_port == Some(port));
    let conflict = |member: &Arc<Member>| {
        let https_url = view.loads.get(&member.id).map(|report| &report.load.https.url);
        let services = [
            (member.public.http_port == port && !may_share_http, "HTTP"),
            (port == HTTPS_PORT || https_url.is_some_and(has_port), "HTTPS"),
            (has_rtmp(member) || view.settings.rtmp_port == Some(port), "RTMP"),
            (port == DNS_PORT, "DNS"),
            (member.peer_urls.iter().any(has_port), "traffic between nodes"),
            (member.client_urls.iter().any(has_port), "radioctl and the etcd API"),
        ];
        let (_, service) = services.into_iter().find(|(is_used, _)| *is_used)?;
        Some(invalid!("{} already uses port {port} for {service}; choose another port", member.name))
    };
    view.catalog.members.values().find_map(conflict).map_or(Ok(()), Err)
}

/// Checks a port for the setting `extra-http-ports`.
///
/// # Errors
/// A node or a mount needs the port for something else.
pub fn check_http_port(view: &ClusterView, port: u16) -> Result<(), InvalidValue> {
    match view.catalog.mounts.iter().find(|(_, mount)| mount.shoutcast_source_port() == Some(port)) {
        Some((name, _)) => Err(invalid!("{name} accepts SHOUTcast sources on port {port}; choose another port")),
        None => check_free(view, port),
    }
}

/// Checks a port for the setting `rtmp-port`.
///
/// # Errors
/// A node or a mount needs the port for something else.
pub fn check_rtmp_port(view: &ClusterView, port: u16) -> Result<(), InvalidValue> {
    match wanted(view).get(&port) {
        Some(Protocol::Rtmp) => Ok(()),
        Some(_) if alias::ports(&view.catalog.aliases).contains(&port) => {
            Err(invalid!("port {port} is used by an alias; choose another port"))
        }
        Some(_) => Err(invalid!("port {port} is used by extra-http-ports or a SHOUTcast source; choose another port")),
        None if view.loads.values().any(|report| report.load.rtmp_port == Some(port)) => Ok(()),
        None => check_free(view, port),
    }
}

/// A node's base URL for a client. An HTTPS client is never sent to HTTP, which browsers would block. A client that
/// connected to `extra_port` stays on that port if the node has it open, because a firewall may block the other ports.
#[must_use]
pub fn base_url_for(view: &ClusterView, member: &Member, is_secure: bool, extra_port: Option<u16>) -> Option<String> {
    let load = view.loads.get(&member.id).map(|report| &report.load);
    let base = if is_secure {
        Some(load?.https.url.clone()).filter(|base| !base.is_empty())?
    } else {
        base_url(member, &view.settings.domain, member.public.http_port)?
    };
    let Some(port) = extra_port.filter(|port| load.is_some_and(|load| load.extra_ports.contains(port))) else {
        return Some(base);
    };
    let url = Url::parse(&base).ok()?;
    Some(format!("{}://{}:{port}", url.scheme(), url.host_str()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    #[test]
    fn new_source_port_must_not_be_an_http_port() {
        let (mut view, name) = (ClusterView::default(), "/a".parse().unwrap());
        Arc::make_mut(&mut view.settings).extra_http_ports = vec![8_000];
        let on = |port| Mount { shoutcast: true, shoutcast_port: Some(port), ..Mount::default() };
        assert!(check_source_port(&view, &name, &on(8_001)).is_ok());
        assert!(check_source_port(&view, &name, &on(8_000)).is_err());
        view.catalog.mounts.insert(name.clone(), on(8_000).into());
        assert!(check_source_port(&view, &name, &on(8_000)).is_ok(), "a stored port does not block other changes");
    }

    #[test]
    fn shoutcast_mount_opens_its_port_and_the_port_below() {
        let (mut it, mut wanted) = (Example::nodes(1), WantedPorts::default());
        it.mount("/off").shoutcast_port = Some(7_001);
        assert!(wanted.of(&it.view).is_empty());
        Arc::make_mut(&mut it.view.settings).extra_http_ports = vec![8_001, 8_080];
        assert_eq!(wanted.of(&it.view).len(), 2);
        it.mount("/a").shoutcast = true;
        let expected = [(8_000, Protocol::Http), (8_001, Protocol::Shoutcast), (8_080, Protocol::Http)];
        assert_eq!(*wanted.of(&it.view), expected.into());
    }

    #[test]
    fn alias_opens_its_port_unless_another_service_has_it() {
        let (mut it, mut wanted) = (Example::nodes(1), WantedPorts::default());
        assert!(wanted.of(&it.view).is_empty());
        let target = alias::Alias { mount: MountName::parse("/a").unwrap(), kind: alias::Kind::Stream, show: None };
        for address in ["/old", ":8005/"] {
            it.view.catalog.aliases.insert(address.parse().unwrap(), target.clone().into());
        }
        assert_eq!(*wanted.of(&it.view), [(8_005, Protocol::Http)].into());
        assert!(check_rtmp_port(&it.view, 8_005).unwrap_err().to_string().contains("an alias"));
        assert_eq!([80, 443, 2_380].map(|port| check_alias_port(&it.view, port).is_ok()), [true, false, false]);
    }

    #[test]
    fn ports_of_other_services_are_rejected() {
        let mut it = Example::nodes(2);
        it.load(2).https.url = "https://host2.radio.test:8443".into();
        it.mount("/a").shoutcast = true;
        for (port, reason) in [
            (80, "host1 already uses port 80 for HTTP;"),
            (443, "for HTTPS"),
            (8_443, "host2 already uses port 8443 for HTTPS"),
            (53, "for DNS"),
            (2_379, "the etcd API"),
            (2_380, "between nodes"),
            (8_001, "/a accepts SHOUTcast sources"),
        ] {
            let error = check_http_port(&it.view, port).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
        assert_eq!(check_http_port(&it.view, 8_000), Ok(()));
    }

    #[test]
    fn client_keeps_its_port_where_that_port_is_open() {
        let mut it = Example::nodes(2);
        it.load(1).extra_ports = vec![8_000];
        it.load(1).https.url = "https://host1.radio.test:8443".into();
        let url = |id: u64, is_secure, port| base_url_for(&it.view, &it.view.catalog.members[&id], is_secure, port);
        assert_eq!(url(1, false, Some(8_000)).unwrap(), "http://192.0.2.1:8000");
        assert_eq!(url(1, true, Some(8_000)).unwrap(), "https://host1.radio.test:8000");
        assert_eq!(url(1, false, None).unwrap(), "http://192.0.2.1");
        assert_eq!(url(2, false, Some(8_000)).unwrap(), "http://192.0.2.2");
        assert_eq!(url(2, true, Some(8_000)), None);
    }
}
