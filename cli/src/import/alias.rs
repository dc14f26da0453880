//! Reports what the links to one of Icecast's aliases need. No IO.

use std::collections::BTreeSet;

use autoradio_icy::route::table::{Handler, find};
use autoradio_machine::alias::Address;
use autoradio_text::shell::quote;

use super::xml::{Element, children};

/// An alias in Icecast's configuration.
#[derive(Debug)]
pub(super) struct Alias {
    source: String,
    destination: String,
    line: usize,
}

/// The aliases of the file. They stay unmarked, so they are also reported as not imported.
pub(super) fn read(root: Element<'_>) -> Vec<Alias> {
    let elements = children(root, "paths").flat_map(Element::children);
    let read_one = |alias: Element<'_>| {
        match (alias.attribute("source")?, alias.attribute("destination").or(alias.attribute("dest"))?) {
            // A node serves its status page at the same path.
            ("/", "/status.xsl") => {
                alias.mark_used(&["source", "destination", "dest"]);
                None
            }
            (source, destination) if source == destination => None,
            (source, destination) => {
                Some(Alias { source: source.into(), destination: destination.into(), line: alias.line() })
            }
        }
    };
    elements.filter(|it| matches!(it.name(), "alias" | "resource")).filter_map(read_one).collect()
}

impl Alias {
    /// The change that the alias's links need in a cluster with these mounts. It recommends the destination only if the
    /// nodes serve it.
    pub(super) fn required_change(&self, mounts: &BTreeSet<&str>) -> String {
        let Self { source, destination, line } = self;
        let links = format!("Links to the alias {source} (line {line})");
        let is_free = source.parse::<Address>().is_ok() && !is_served(source, mounts);
        if is_free && mounts.contains(destination.as_str()) {
            return format!("{links} work after: radioctl alias add {} {}", quote(source), quote(destination));
        }
        if is_served(destination, mounts) {
            return format!("{links} must use {destination} instead.");
        }
        let effect = if is_served(source, mounts) { "get what the nodes serve at that path" } else { "stop working" };
        format!(
            "{links} {effect}, because {destination} is neither a mount nor a public page of the nodes. If it is a \
             stream, import again with --mount. If it is a file, move it to a web server."
        )
    }
}

fn is_served(target: &str, mounts: &BTreeSet<&str>) -> bool {
    let path = target.split('?').next().unwrap_or_default();
    match find("GET", path) {
        Some(Handler::Page(_) | Handler::PanelPage | Handler::Console) => true,
        Some(Handler::Playlist(_)) => path.rsplit_once('.').is_some_and(|(mount, _)| mounts.contains(mount)),
        _ => mounts.contains(path.strip_suffix(".m3u8").unwrap_or(path)),
    }
}
