//! Chooses what a certificate covers, and how the CA validates that.

use std::{collections::BTreeSet, net::IpAddr};

use autoradio_machine::{Member, Setting};
use autoradio_placement::{
    ClusterView,
    nodes::{eligibility::is_alive, host::node_host, own_address::is_private},
    settings::default_of,
};
use futures_util::future::join_all;
use instant_acme::{ChallengeType, Identifier};

use super::{config::AcmeConfig, delegation};
use crate::{context::Context, details::CertificateDetails, error::Error, rules::DelegationCheck};

/// The content of an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    /// A delegated domain and its wildcard, by DNS-01.
    Zone(String),
    /// Names that point at the nodes, by HTTP-01.
    Names(Vec<String>),
    /// The nodes' addresses, by HTTP-01 (RFC 8738).
    Addresses(Vec<IpAddr>),
}

impl Subject {
    /// The names or addresses, as text.
    pub(super) fn names(&self) -> Vec<String> {
        match self {
            Self::Zone(domain) => vec![domain.clone(), format!("*.{domain}")],
            Self::Names(names) => names.clone(),
            Self::Addresses(addresses) => addresses.iter().map(IpAddr::to_string).collect(),
        }
    }

    pub(super) fn identifiers(&self) -> Vec<Identifier> {
        match self {
            Self::Zone(_) | Self::Names(_) => self.names().into_iter().map(Identifier::Dns).collect(),
            Self::Addresses(addresses) => addresses.iter().copied().map(Identifier::Ip).collect(),
        }
    }

    pub(super) fn challenge(&self) -> ChallengeType {
        if matches!(self, Self::Zone(_)) { ChallengeType::Dns01 } else { ChallengeType::Http01 }
    }

    /// Let's Encrypt certifies addresses only with this profile, which lasts 160 hours.
    pub(super) fn profile(&self) -> Option<&'static str> {
        matches!(self, Self::Addresses(_)).then_some("shortlived")
    }
}

/// The address by which a certificate covers a node. IPv4 comes first, because a node's IPv6 is more often broken.
pub(crate) fn certified_address(member: &Member) -> Option<IpAddr> {
    member.public.ips.iter().copied().min_by_key(|ip| (is_private(*ip), ip.is_ipv6()))
}

fn live_members(view: &ClusterView) -> impl Iterator<Item = &Member> {
    view.catalog.members.values().map(AsRef::as_ref).filter(|it| it.id == view.me || is_alive(view, it.id))
}

/// The addresses that a cluster without a domain needs in its certificate. A dead node would fail the whole order, and
/// so would a private address at Let's Encrypt.
pub(super) fn addresses(view: &ClusterView, directory: &str) -> Vec<IpAddr> {
    let is_allowed =
        |ip: &IpAddr| directory != default_of(Setting::AcmeDirectory) || !(is_private(*ip) || ip.is_loopback());
    BTreeSet::from_iter(live_members(view).filter_map(certified_address).filter(is_allowed)).into_iter().collect()
}

/// Checks that the CA would reach only nodes under a name. It may try any of the name's addresses.
fn check_addresses(name: &str, found: &[IpAddr], own: &BTreeSet<IpAddr>) -> Result<(), String> {
    match found.iter().find(|ip| !own.contains(ip)) {
        Some(other) => Err(format!("{name} has the address {other}, which is not that of a reachable node")),
        None if found.is_empty() => Err(format!("{name} has no address record")),
        None => Ok(()),
    }
}

fn own_addresses(view: &ClusterView) -> BTreeSet<IpAddr> {
    live_members(view).flat_map(|member| member.public.ips.iter().copied()).collect()
}

/// The domain, and those names of the nodes that point at them.
async fn names_for_http(view: &ClusterView, domain: &str) -> Vec<String> {
    let own = own_addresses(view);
    let hosts = Vec::from_iter(live_members(view).filter_map(|member| node_host(member, domain)));
    let found = join_all(hosts.iter().map(|host| delegation::addresses_of(host))).await;
    let pointing = hosts.into_iter().zip(found).filter(|(host, found)| check_addresses(host, found, &own).is_ok());
    [domain.to_owned()].into_iter().chain(pointing.map(|(host, _)| host)).collect()
}

/// The names of nodes that point at them, and that a certificate without a wildcard lacks. A node may have been down
/// during the order, or its record may be new.
pub(super) async fn uncovered_names(view: &ClusterView, domain: &str, current: &CertificateDetails) -> Vec<String> {
    let is_uncovered = |name: &String| !current.names.contains(name);
    let mut hosts = live_members(view).filter_map(|member| node_host(member, domain));
    if domain.is_empty() || has_wildcard(current) || !hosts.any(|host| is_uncovered(&host)) {
        return Vec::new();
    }
    if check_addresses(domain, &delegation::addresses_of(domain).await, &own_addresses(view)).is_err() {
        return Vec::new();
    }
    names_for_http(view, domain).await.into_iter().filter(is_uncovered).collect()
}

fn has_wildcard(certificate: &CertificateDetails) -> bool {
    certificate.names.iter().any(|name| name.starts_with("*."))
}

/// Whether a failed check of the delegation is waited out. A passing fault of DNS must not cost the wildcard, so that
/// gives way to single names only in the last tenth of its lifetime.
pub(super) fn keeps_wildcard(current: &CertificateDetails, now_s: i64) -> bool {
    has_wildcard(current) && now_s < current.lifetime.not_after_s - current.lifetime.length_s() / 10
}

/// Checks whether a validation can succeed, without involving the CA. A delegated domain is preferred, because only
/// that gives a wildcard.
pub(super) async fn choose(
    ctx: &Context,
    config: &AcmeConfig,
    needs_wildcard: bool,
) -> Result<(Subject, DelegationCheck), Error> {
    let (view, domain) = (ctx.view.now(), &config.domain);
    if domain.is_empty() {
        let addresses = addresses(&view, &config.directory);
        let check = if addresses.is_empty() {
            let fix = "set --public-ip, or the cluster setting domain";
            DelegationCheck::Failed(format!("the cluster has neither a domain nor a public address; {fix}"))
        } else {
            DelegationCheck::Passed
        };
        return Ok((Subject::Addresses(addresses), check));
    }
    let zone = Subject::Zone(domain.clone());
    if let Some(conflict) = delegation::caa_conflict(&view) {
        return Ok((zone, DelegationCheck::Failed(conflict)));
    }
    Ok(match delegation::check(ctx, domain).await? {
        DelegationCheck::Failed(reason) if !needs_wildcard => {
            let found = delegation::addresses_of(domain).await;
            let check = match check_addresses(domain, &found, &own_addresses(&view)) {
                Ok(()) => DelegationCheck::Passed,
                Err(other) => DelegationCheck::Failed(format!("{other}, and {reason}")),
            };
            // An order may go ahead despite the check. A domain with plain records can then pass only HTTP-01.
            (if found.is_empty() { zone } else { Subject::Names(names_for_http(&view, domain).await) }, check)
        }
        check => (zone, check),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forgotten_ipv6_record_is_named() {
        let [own, old]: [IpAddr; 2] = ["192.0.2.1", "2001:db8::9"].map(|ip| ip.parse().unwrap());
        let check = |found: &[IpAddr]| check_addresses("radio.test", found, &[own].into());
        assert_eq!(check(&[own]), Ok(()));
        assert!(check(&[own, old]).unwrap_err().contains("2001:db8::9"));
        assert!(check(&[]).unwrap_err().contains("no address record"));
    }

    #[test]
    fn wildcard_is_kept_until_it_is_about_to_expire() {
        let certificate = |name: &str| CertificateDetails {
            names: vec!["radio.test".into(), name.into()],
            lifetime: autoradio_placement::status::https::Lifetime { not_before_s: 0, not_after_s: 100 },
            issuer: String::new(),
            serial: String::new(),
            renewal_id: None,
        };
        assert_eq!([70, 89, 90].map(|now_s| keeps_wildcard(&certificate("*.radio.test"), now_s)), [true, true, false]);
        assert!(!keeps_wildcard(&certificate("n1.radio.test"), 70));
    }

    #[test]
    fn only_addresses_need_the_short_profile() {
        let ip = "192.0.2.1".parse().unwrap();
        let subjects =
            [Subject::Zone("a.test".into()), Subject::Names(vec!["a.test".into()]), Subject::Addresses(vec![ip])];
        assert_eq!(subjects.each_ref().map(Subject::profile), [None, None, Some("shortlived")]);
        assert_eq!(subjects.each_ref().map(|it| it.identifiers().len()), [2, 1, 1]);
    }
}
