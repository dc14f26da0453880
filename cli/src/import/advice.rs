//! What to use in place of a part of `icecast.xml` that is not imported. No IO.
//!
//! Write each command in full, beginning with `radioctl`, so that the tests find it and check it against the product.

use super::xml::Element;

const NO_EQUIVALENT: &str = "autoradio has no equivalent";

/// The advice for elements, options and attributes of Icecast 2.4, 2.5 and KH, keyed by their space-separated names. An
/// element without an entry gets its parent's advice.
const ADVICE: &[(&str, &str)] = &[
    (
        "burst-size burst-on-connect min-queue-size",
        "the burst is measured in seconds; set it with radioctl edit-mount MOUNT --burst TIME",
    ),
    (
        "on-connect on-disconnect event-bindings kartoffelsalat mount_add mount_remove",
        "use a webhook instead; see radioctl hook add",
    ),
    ("fallback-override", "listeners always return to the source when it reconnects"),
    ("http-headers", "the nodes send their own headers, including those for CORS"),
    ("fallback-when-full", "a mount that has reached its listener limit rejects new listeners"),
    (
        "master master-server master-server-port master-ssl-port master-update-interval master-username \
         master-password master-relay-auth master-bind",
        "relay each mount of the master server with radioctl create-mount MOUNT --relay URL",
    ),
    (
        "master-redirect max-redirect-slaves redirect",
        "the nodes of a cluster share the listeners by themselves; see radioctl cluster set lb-policy",
    ),
    (
        "relay-user relay-password",
        "there is no master relay; other servers can relay each mount by connecting as a listener",
    ),
    ("relay-shoutcast-metadata", "a relay always requests song titles"),
    ("include", "wrap the contents of each included file in an <icecast> element, then import that file separately"),
    ("clients", "use --max-clients on each node"),
    (
        "max-bandwidth",
        "use --bwlimit on each node; a single mount has only radioctl edit-mount MOUNT --max-listeners N",
    ),
    ("sources queue-size client-timeout header-timeout body-timeout", "the nodes have their own limits"),
    ("source-timeout", "it is 2 minutes by default; change it with radioctl edit-mount MOUNT --source-timeout TIME"),
    ("linger-for wait-time", "to keep listeners without a source, run radioctl edit-mount MOUNT --hold TIME"),
    ("dump-file", "record the mount with radioctl edit-mount MOUNT --record TIME; see also radioctl recording get"),
    ("hijack", "a DJ with a higher priority takes over the mount; see radioctl dj create"),
    ("accesslog", "use --access-log on each node"),
    ("loglevel level", "use --log-level on each node"),
    ("playlistlog", "the cluster keeps a play log; see radioctl history and radioctl report"),
    ("max-history", "recent songs are served at /api/nowplaying; see also radioctl history"),
    ("logging logdir", "the nodes log to standard error or the journal"),
    (
        "ssl-certificate tls-certificate ssl-private-key tls-key tls-context",
        "get a certificate with radioctl cluster set acme-email; to keep yours, use --https-cert-file and \
         --https-key-file on each node",
    ),
    ("ssl-allowed-ciphers tls-allowed-ciphers", "the nodes choose the ciphers themselves"),
    ("x-forwarded-for trusted-proxy", "list the reverse proxy's address in --trusted-proxies on each node"),
    (
        "admin-user admin-password",
        "control panels log in with a mount's password; for other logins, run radioctl user add and radioctl auth \
         enable; people use radioctl console",
    ),
    ("hostname", "set the cluster's domain with radioctl cluster set domain"),
    ("bind-address", "each node listens on the addresses that are set with its --http-listen option"),
    ("geoipdb", "copy the file to each node, and run radioctl cluster set country-database"),
    ("deny-agents", "ban each user agent with radioctl ban add --user-agent TEXT"),
    ("ban-client", "ban addresses with radioctl ban add"),
    ("webroot adminroot fileserve", "the nodes serve only their built-in pages and cannot serve static files"),
    (
        "alias resource",
        "to keep a second path for a stream, run radioctl alias add PATH MOUNT; for SHOUTcast's paths, \
         run radioctl edit-mount MOUNT --sid 1",
    ),
    ("basedir chroot changeowner pidfile", "the service manager sets the user and the sandbox"),
    ("bitrate type subtype", "the nodes read the format from the stream"),
    ("allow_duplicate_users connections-per-user", "an account can be used by several listeners at once"),
    ("stream_auth", "encoders log in with the mount's password, or with a DJ account (see radioctl dj create)"),
    (
        "listener_add listener_remove client_add client_remove auth_header timelimit_header header_prefix",
        "no imported mount has this URL authentication; see radioctl edit-mount MOUNT --auth-url URL --auth-remove-url URL",
    ),
    (
        "role authentication",
        "no imported mount uses it; to add logins, use radioctl dj create, radioctl listener add or radioctl user add",
    ),
    ("directory yp-directory", "a cluster uses only one stream directory, and that directory sets the update interval"),
];

/// The elements that the import normally uses. Their unknown children and attributes do not get their advice.
const IMPORTED: &str = "mount mount-name source-password username password stream-name stream-description stream-url \
    genre charset public hidden no-yp no-mount allow-direct-access intro fallback-mount max-listeners \
    max-listener-duration listen-socket port ssl tls shoutcast-mount shoutcast-compat relay relays-on-demand \
    on-demand local-mount server upstream uri allow-ip deny-ip";

/// The advice for an element that is not used at all.
pub(super) fn for_element(element: Element<'_>) -> &'static str {
    let socket = with_ancestors(element).find(|it| it.has_tag_name("listen-socket"));
    let name = match (element.name(), element.parent_element().map(Element::name)) {
        // A virtual socket describes a reverse proxy.
        _ if socket.is_some_and(|it| it.attribute("type") == Some("virtual")) => "trusted-proxy",
        ("max-listeners", Some("limits")) => "clients",
        ("option", _) => element.attribute("name").filter(|name| name.contains('_')).unwrap_or_default(),
        (name, _) if lists(IMPORTED, name) => {
            return "no imported mount uses this setting, or another setting overrides it";
        }
        (name, _) => name,
    };
    named(name).unwrap_or_else(|| inherited(element))
}

/// The advice for an unused attribute of an element that is used.
pub(super) fn for_attribute(element: Element<'_>, name: &str) -> &'static str {
    named(name).unwrap_or_else(|| inherited(element))
}

fn inherited(element: Element<'_>) -> &'static str {
    with_ancestors(element).find_map(|it| named(it.name())).unwrap_or(NO_EQUIVALENT)
}

fn with_ancestors(element: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    // Icecast's deepest element is four levels below the root.
    std::iter::successors(Some(element), |it| it.parent_element()).take(4)
}

fn named(name: &str) -> Option<&'static str> {
    ADVICE.iter().find(|(names, _)| lists(names, name)).map(|(_, advice)| *advice)
}

fn lists(names: &str, name: &str) -> bool {
    names.split(' ').any(|it| it == name)
}
