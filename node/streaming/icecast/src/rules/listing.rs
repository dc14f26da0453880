//! Parses Icecast's lists of mounts (`/admin/listmounts`) and of listeners (`/admin/listclients`).

use std::{collections::BTreeMap, net::IpAddr};

use autoradio_machine::MountName;
use quick_xml::{Reader, escape::unescape, events::Event};

use super::layout::mount_at;

/// The user agent that Icecast lists for a listener that sent no `User-Agent` header.
const NO_USER_AGENT: &str = "Unknown";

/// A listener of Icecast.
#[derive(Debug, PartialEq, Eq)]
pub struct Listener {
    /// Icecast's id for the connection.
    pub id: String,
    /// The listener's address.
    pub from: IpAddr,
    /// The listener's `User-Agent`.
    pub agent: String,
    /// The age of the connection in seconds.
    pub connected_s: u64,
}

/// Counts each mount's listeners on Icecast. One listener per relay is subtracted, because the HTTP server already
/// counts the relay as a listener.
pub(crate) fn listener_counts(listing: &str) -> Result<BTreeMap<MountName, u32>, String> {
    let mut counts = BTreeMap::<_, u32>::new();
    for (path, listeners) in paths_with_listeners(listing)? {
        if let Some((name, is_relay)) = mount_at(&path).filter(|(_, is_relay)| listeners > u32::from(*is_relay)) {
            let sum = counts.entry(name).or_default();
            *sum = sum.saturating_add(listeners - u32::from(is_relay));
        }
    }
    Ok(counts)
}

/// Returns the path and listener count of each feed and relay that has listeners. Inlets (the Icecast paths that
/// encoders send to) are omitted, because only the daemon reads them.
pub(crate) fn paths_with_listeners(listing: &str) -> Result<Vec<(String, u32)>, String> {
    let mut paths = Vec::new();
    for mut source in records(listing, "source")? {
        let (Some(path), Some(count)) = (source.remove("mount"), source.get("listeners")) else { continue };
        let count = count.trim().parse().map_err(|_| "a listener count is not a number")?;
        if count > 0 && mount_at(&path).is_some() {
            paths.push((path, count));
        }
    }
    Ok(paths)
}

/// The mount that Icecast serves to listeners at `path`.
pub(crate) fn mount_of(path: &str) -> Option<MountName> {
    mount_at(path).map(|(mount, _)| mount)
}

/// The listeners of one path.
pub(crate) fn listeners(listing: &str) -> Result<Vec<Listener>, String> {
    let listener = |mut fields: BTreeMap<String, String>| {
        Some(Listener {
            id: fields.remove("id")?,
            from: fields.get("ip")?.parse::<IpAddr>().ok()?.to_canonical(),
            agent: fields.remove("useragent").filter(|agent| agent != NO_USER_AGENT).unwrap_or_default(),
            connected_s: fields.get("connected").and_then(|seconds| seconds.trim().parse().ok()).unwrap_or(0),
        })
    };
    Ok(records(listing, "listener")?.into_iter().filter_map(listener).collect())
}

/// Returns one map for each XML element named `element`. The map holds the text of each child element, and the `mount`
/// attribute. The keys are in lower case, because the case differs between versions of Icecast.
fn records(xml: &str, element: &str) -> Result<Vec<BTreeMap<String, String>>, String> {
    if !xml.contains("<icestats") {
        return Err("Icecast rejected the request".into());
    }
    let (mut reader, mut records) = (Reader::from_str(xml), Vec::<BTreeMap<String, String>>::new());
    let (mut child, mut text) = (None, String::new());
    loop {
        match reader.read_event().map_err(|error| error.to_string())? {
            Event::Start(start) if start.name().as_ref() == element => {
                let mount = start.try_get_attribute("mount").map_err(|error| error.to_string())?;
                let mount = mount.and_then(|mount| unescape(&mount.value).ok().map(String::from));
                records.push(mount.map(|mount| ("mount".to_owned(), mount)).into_iter().collect());
            }
            Event::Start(start) => (child, text) = (Some(start.name().as_ref().to_ascii_lowercase()), String::new()),
            Event::Text(part) => text.push_str(&part),
            Event::GeneralRef(entity) => text.push_str(&unescape(&format!("&{};", &*entity)).unwrap_or_default()),
            Event::End(_) => {
                if let Some((child, record)) = child.take().zip(records.last_mut()) {
                    record.insert(child, std::mem::take(&mut text));
                }
            }
            Event::Eof => return Ok(records),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The listing has the format of Icecast 2.4.4.
    #[test]
    fn each_listener_is_counted_once() {
        let source = |mount: &str, listeners: u32| {
            format!(
                r#"<source mount="{mount}"><fallback>/_stream{mount}</fallback><listeners>{listeners}</listeners><Connected>5</Connected></source>"#
            )
        };
        let sources = [
            source("/_stream/_stream/a.mp3", 3),
            source("/_stream/a.mp3", 4),
            source("/_stream/é&amp;b.ogg", 12),
            source("/_stream/idle", 0),
            source("/inlet", 1),
        ];
        let listing = format!("<?xml version=\"1.0\"?>\n<icestats>{}</icestats>\n", sources.concat());
        let counts: Vec<_> = listener_counts(&listing).unwrap().iter().map(|(name, n)| format!("{name} {n}")).collect();
        assert_eq!(counts, ["/a.mp3 6", "/é&b.ogg 12"]);
        assert!(listener_counts("<icestats/>").unwrap().is_empty());
        assert!(listener_counts("<icestats><source mount=\"/a\"></icestats>").is_err());
        assert!(listener_counts("You need to authenticate").is_err());
    }

    #[test]
    fn listeners_are_read_in_both_dialects() {
        let listing = "<icestats><source mount=\"/a\"><Listeners>2</Listeners>\
            <listener><IP>::ffff:192.0.2.1</IP><UserAgent>a &amp; &#xE9;</UserAgent><Connected>12</Connected><ID>7</ID></listener>\
            <listener id=\"8\"><id>8</id><ip>192.0.2.1</ip><useragent>Unknown</useragent></listener></source></icestats>";
        let listener = |id: &str, agent: &str, connected_s| Listener {
            id: id.into(),
            from: [192, 0, 2, 1].into(),
            agent: agent.into(),
            connected_s,
        };
        assert_eq!(listeners(listing).unwrap(), [listener("7", "a & é", 12), listener("8", "", 0)]);
    }
}
