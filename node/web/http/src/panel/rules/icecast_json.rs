//! Renders `/status-json.xsl`: the public part of Icecast's statistics, with totals for the cluster.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_placement::{
    ClusterView,
    mounts::visibility::{is_hidden, is_protected},
    replication::log_holders::LogHolders,
};
use serde_json::{Map, Value};

use super::{
    Station,
    icecast_fields::{Fields, Server, public_source_fields},
};

/// Placeholder for the requested host. It cannot occur elsewhere in the page, because control characters are removed
/// from all untrusted text.
const HOST: &str = "\u{1}\u{1}";

/// [`HOST`] after JSON escaping.
const HOST_IN_JSON: &str = r"\u0001\u0001";

/// The rendered parts of `/status-json.xsl`. One rendering serves requests for any host name and any mount.
#[derive(Clone, Debug)]
pub struct IcecastStatus {
    /// The server's JSON object, without its closing brace.
    server: String,
    /// The JSON object of each mount that has a source and is not hidden.
    sources: BTreeMap<String, String>,
    /// The mounts among these that only a request for that mount shows, for their player. They have no title.
    protected: BTreeSet<String>,
}

impl IcecastStatus {
    /// Renders the parts of Icecast's JSON status page from a cluster view.
    #[must_use]
    pub fn of(view: &ClusterView) -> Self {
        let (logs, server) = (LogHolders::of(view), Server::of(view, "http", HOST));
        let names = || view.catalog.origins.keys().filter(|name| !is_hidden(&view.catalog, name));
        let protected = names().filter(|name| is_protected(&view.catalog, name)).map(ToString::to_string).collect();
        // The page does not show connection times, so it needs no clock.
        let stations = names().filter_map(|name| Station::of(view, &logs, name, 0));
        let source = |station: Station<'_>| {
            let name = station.name.to_string();
            let mut fields = public_source_fields(&server, &station.into_public(&view.catalog));
            fields.retain(|_, value| value.as_str() != Some(""));
            // Icecast's own template ends each source with a `dummy` field, and some programs expect it.
            fields.insert("dummy", Value::Null);
            (name, object(fields))
        };
        let mut open_object = object(server.fields());
        open_object.pop();
        Self { server: open_object, sources: stations.map(source).collect(), protected }
    }

    /// Renders the page for a request to `host`, which may include a port. The caller must have validated `host`,
    /// because it is not escaped. As in Icecast, the JSON field `source` is an object if there is one mount, an array
    /// if there are several, and absent if there are none.
    #[must_use]
    pub fn page(&self, scheme: &str, host: &str, mount: Option<&str>) -> String {
        let selected: Vec<&str> = match mount {
            Some(mount) => self.sources.get(mount).map(String::as_str).into_iter().collect(),
            None => {
                self.sources.iter().filter(|(name, _)| !self.protected.contains(*name)).map(|(_, it)| &**it).collect()
            }
        };
        let source = match selected[..] {
            [] => String::new(),
            [only] => format!(",\"source\":{only}"),
            _ => format!(",\"source\":[{}]", selected.join(",")),
        };
        let page = ["{\"icestats\":", &self.server, &source, "}}"].concat();
        page.replace(&format!("http://{HOST_IN_JSON}"), &format!("{scheme}://{host}")).replace(HOST_IN_JSON, host)
    }
}

fn object(fields: Fields) -> String {
    Value::from(fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect::<Map<_, _>>()).to_string()
}

#[cfg(test)]
#[path = "icecast_json_tests.rs"]
mod tests;
