//! Parses Icecast's mount list (`/admin/listmounts`).

use std::collections::BTreeMap;

use autoradio_icy::paths::STREAM_PREFIX;
use autoradio_machine::MountName;
use quick_xml::{Reader, events::Event};

use super::Layout;

/// Counts each mount's listeners on Icecast. The daemon's own connections are excluded. One listener per relay is
/// subtracted, because the HTTP server already counts the relay as a listener.
///
/// # Errors
/// The list is malformed.
pub fn listeners(listing: &str, layout: Layout) -> Result<BTreeMap<MountName, u32>, String> {
    let (mut reader, mut counts) = (Reader::from_str(listing), BTreeMap::<_, u32>::new());
    let (mut mount, mut in_listeners) = (None, false);
    loop {
        match reader.read_event().map_err(|error| error.to_string())? {
            Event::Start(start) if start.name().as_ref() == "source" => {
                let name = start.try_get_attribute("mount").map_err(|error| error.to_string())?;
                let name = name.and_then(|name| quick_xml::escape::unescape(&name.value).ok().map(String::from));
                let relayed = |path: &str| Some((layout.mount_of_feed(path.strip_prefix(STREAM_PREFIX)?)?, 1));
                mount =
                    name.and_then(|path| layout.mount_of_feed(&path).map(|name| (name, 0)).or_else(|| relayed(&path)));
            }
            Event::Start(start) => in_listeners = start.name().as_ref() == "listeners",
            Event::Text(text) if in_listeners => {
                let count: u32 = text.trim().parse().map_err(|_| "a listener count is not a number")?;
                if let Some((name, counted)) = mount.take().filter(|(_, counted)| count > *counted) {
                    let sum = counts.entry(name).or_default();
                    *sum = sum.saturating_add(count - counted);
                }
            }
            Event::End(_) => in_listeners = false,
            Event::Eof => return Ok(counts),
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
        let sources = [source("/_stream/a.mp3", 3), source("/a.mp3", 0), source("/é&amp;b.ogg", 12), source("/c", 1)];
        let listing = format!("<?xml version=\"1.0\"?>\n<icestats>{}</icestats>\n", sources.concat());
        let counts = |layout| {
            listeners(&listing, layout).unwrap().iter().map(|(name, n)| format!("{name} {n}")).collect::<Vec<_>>()
        };
        assert_eq!(counts(Layout::ListenersOnly), ["/a.mp3 2", "/c 1", "/é&b.ogg 12"]);
        assert_eq!(
            counts(Layout::WithSources),
            ["/a.mp3 3"],
            "the other paths are inlets, which only the daemon reads"
        );
        assert!(listeners("<icestats/>", Layout::ListenersOnly).unwrap().is_empty());
        assert!(listeners("<icestats><source mount=\"/a\"></icestats>", Layout::ListenersOnly).is_err());
    }
}
