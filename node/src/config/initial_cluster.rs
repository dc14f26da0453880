//! Parses `--initial-cluster` and finds this node in it. The errors use etcd's wording (see `VerifyBootstrap` in its
//! `etcdserver/config.go`), followed by a hint.

use super::{
    ConfigError, HostFacts,
    args::Options,
    resolve::invalid_option,
    urls::{Scheme, url},
};

const OPTION: &str = "initial-cluster";

/// Parses each member's name and peer URL. The name is empty for a member that was added but has not started, as in the
/// output of `etcdctl member add`.
pub(super) fn initial_cluster(text: &str) -> Result<Vec<(String, String)>, ConfigError> {
    let mut list: Vec<(String, String)> = Vec::new();
    for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let (name, at) =
            part.split_once('=').ok_or_else(|| invalid_option(OPTION, part, "give name=http://host:2380"))?;
        let at = url(OPTION, at, &[Scheme::Https, Scheme::Http])?;
        if list.iter().any(|(known, known_at)| (known == name && !name.is_empty()) || *known_at == at) {
            return Err(invalid_option(OPTION, part, "each name and each URL may appear only once"));
        }
        list.push((name.into(), at));
    }
    Ok(list)
}

/// Determines this node's name and peer URLs. It tries the options first, then `--initial-cluster`, then the host name
/// and the default URL. The node's entry in `--initial-cluster` is found by peer URL, because etcd environment files
/// often lack `ETCD_NAME`.
pub(super) fn find_self(
    options: &Options,
    facts: &HostFacts,
    list: &[(String, String)],
    given_urls: Vec<String>,
    default_urls: Vec<String>,
) -> Result<(String, Vec<String>), ConfigError> {
    let known_urls = if given_urls.is_empty() { &default_urls } else { &given_urls };
    let by_url = list.iter().find(|(_, url)| known_urls.contains(url));
    let by_url_name = by_url.map(|(name, _)| name.clone()).filter(|name| !name.is_empty());
    let short = || facts.host_name.split('.').next().unwrap_or_default().to_owned();
    let name = options.name.clone().filter(|name| !name.is_empty()).or(by_url_name).unwrap_or_else(short);
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if name.is_empty() || name.len() > 63 || !name.chars().all(plain) {
        return Err(invalid_option(
            "name",
            &name,
            "use 1 to 63 letters, digits, dashes or dots, because the name is used in DNS",
        ));
    }
    autoradio_machine::check_addressable(&name).map_err(|reason| invalid_option("name", &name, reason))?;
    let by_name = list.iter().find(|(known, _)| *known == name);
    let urls = match (by_name, by_url) {
        // This node's entry, or an entry that has no name yet.
        (Some((_, url)), _) if known_urls.contains(url) => known_urls.clone(),
        (None, Some((unnamed, _))) if unnamed.is_empty() => known_urls.clone(),
        (None, None) if list.is_empty() => known_urls.clone(),
        (Some((_, url)), _) if given_urls.is_empty() => vec![url.clone()],
        (Some((_, url)), _) => {
            let given = given_urls.join(",");
            let reason = format!("--initial-cluster has {url} but missing from --initial-advertise-peer-urls={given}");
            return Err(invalid_option(OPTION, &format!("{name}={url}"), reason));
        }
        (None, _) => {
            let reason = format!(
                "couldn't find local name \"{name}\" in the initial cluster configuration: this node is not in \
                 --initial-cluster. Set --name to a listed name, or add this node with its peer URL {}",
                known_urls.join(", ")
            );
            return Err(invalid_option("name", &name, reason));
        }
    };
    Ok((name, urls))
}

#[cfg(test)]
#[path = "initial_cluster_tests.rs"]
mod tests;
