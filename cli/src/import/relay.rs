//! Converts a `<relay>`. Icecast 2.4 has the server directly in the element, and 2.5 has it in `<upstream>` children.

use autoradio_proto::admin::RelaySettings;
use url::{Host, Url};

use super::xml::{Element, children, is_default, is_true, take, take_text, text};

/// Maximum `<upstream>` elements in a relay. This bounds the work of combining each upstream with every default
/// upstream. A node accepts only eight URLs per relay.
const UPSTREAMS_MAX: usize = 16;

/// The local mount that the relay feeds.
pub(super) fn local_mount(relay: Element<'_>) -> Option<&str> {
    let of_mount = || text(relay.parent_element().filter(|it| it.has_tag_name("mount"))?, "mount-name");
    let remote = || std::iter::once(relay).chain(children(relay, "upstream")).find_map(|it| text(it, "mount"));
    text(relay, "local-mount").or_else(of_mount).or_else(remote)
}

pub(super) fn settings(relay: Element<'_>, on_demand_by_default: bool) -> Result<RelaySettings, String> {
    relay.mark_used(&[]);
    take(relay, "local-mount");
    let (defaults, mut upstreams): (Vec<_>, Vec<_>) = children(relay, "upstream").partition(is_default);
    if defaults.len() + upstreams.len() > UPSTREAMS_MAX {
        return Err(format!("the relay has more than {UPSTREAMS_MAX} upstreams"));
    }
    for element in defaults.iter().chain(&upstreams).chain([&relay]) {
        element.mark_used(&["type"]);
        // A node always requests song titles.
        if text(*element, "relay-shoutcast-metadata").is_some_and(is_true) {
            take(*element, "relay-shoutcast-metadata");
        }
    }
    if upstreams.is_empty() {
        upstreams.push(relay);
    }
    let urls = upstreams.into_iter().map(|upstream| url(&[&[upstream], &defaults[..], &[relay]].concat()));
    let urls: Vec<Url> = urls.collect::<Option<_>>().ok_or("the relay's server and port do not form a valid URL")?;
    let on_demand = take_text(relay, "on-demand").map_or(on_demand_by_default, is_true);
    let allow_private = urls.iter().any(is_private);
    Ok(RelaySettings { urls: urls.into_iter().map(Into::into).collect(), on_demand, allow_private })
}

/// Builds a URL, taking each part from the first element that has it.
fn url(elements: &[Element<'_>]) -> Option<Url> {
    let part = |name| elements.iter().find_map(|element| take_text(*element, name));
    let (server, port) = (part("server").unwrap_or("127.0.0.1"), part("port").unwrap_or("8000"));
    let server = if server.contains(':') { format!("[{server}]") } else { server.to_owned() };
    let of_parts = format!("http://{server}:{port}/{}", part("mount").unwrap_or_default().trim_start_matches('/'));
    let mut url = Url::parse(part("uri").unwrap_or(&of_parts)).ok()?;
    if let (Some(user), Some(password)) = (part("username"), part("password")) {
        set_login(&mut url, user, password)?;
    }
    Some(url)
}

/// Puts a login into a URL. Returns `None` if the URL has no host.
pub(super) fn set_login(url: &mut Url, user: &str, password: &str) -> Option<()> {
    url.set_username(&user.replace('%', "%25")).ok()?;
    url.set_password(Some(&password.replace('%', "%25"))).ok()
}

fn is_private(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(ip)) => ip.is_private() || ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_unique_local() || ip.is_loopback(),
        Some(Host::Domain(name)) => !name.trim_end_matches('.').contains('.'),
        None => false,
    }
}
