//! Finds conflicts between a station's records and the records that the cluster manages itself.

use std::sync::Arc;

use super::{APEX, CNAME_CHAIN_MAX, Data, Kind, NAME_BYTES_MAX, Record, Records, absolute, caa, relative};
use crate::{Member, NodeId, SharedMap};

/// The relative name at which the cluster publishes its ACME challenges.
pub const CHALLENGE_NAME: &str = "_acme-challenge";

/// The parts of the cluster's configuration that a station's records can conflict with.
#[derive(Clone, Debug)]
pub struct OwnZone<'a> {
    /// The domain; empty for none.
    pub domain: &'a str,
    /// The members, whose names are in the zone.
    pub members: &'a SharedMap<NodeId, Arc<Member>>,
    /// The items of the setting `nameservers`.
    pub nameservers: Vec<&'a str>,
    /// The URL of the CA's directory, or an empty string for the default CA. `None` if no certificates are ordered.
    pub acme_directory: Option<&'a str>,
}

/// Why a record cannot be part of the zone.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Conflict {
    /// An address record at the apex.
    #[error("the domain's own addresses are those of the healthy nodes; use another name, such as www")]
    ApexAddress,
    /// A CNAME record at the apex.
    #[error(
        "the domain itself has SOA, NS and address records, so it cannot be an alias; use another name, such as www"
    )]
    ApexAlias,
    /// An address or CNAME record at a node's name.
    #[error("the name belongs to the node {0} and resolves to that node's addresses; use another name")]
    Node(String),
    /// A record at [`CHALLENGE_NAME`].
    #[error("the cluster uses this name to obtain its HTTPS certificates; use another name")]
    Challenge,
    /// A CNAME record at a name server's name (RFC 2181 §10.3).
    #[error("the name is one of the zone's name servers, which cannot be an alias; add A or AAAA records instead")]
    NameServerAlias,
    /// A change that removes a name server's last address.
    #[error(
        "the name is one of the zone's name servers and must keep an address; add the new address first, or change the \
         name servers with radioctl cluster set nameservers"
    )]
    NameServerAddress,
    /// The record's name or target is too long once the domain is appended.
    #[error("a name is longer than {NAME_BYTES_MAX} bytes with the domain appended; use a shorter name")]
    TooLong,
    /// A CNAME chain that resolvers cannot follow.
    #[error("the aliases would form a loop or a chain of more than {CNAME_CHAIN_MAX}; point to the final name instead")]
    AliasLoop,
    /// The domain's CAA records do not list the cluster's CA.
    #[error(
        "the domain's CAA records must allow the cluster's CA to renew the HTTPS certificate; allow it first with: \
         radioctl dns add @ CAA 0 {tag} {issuer}"
    )]
    CaNotAllowed {
        /// `issue` or `issuewild`.
        tag: String,
        /// The CA's name in CAA records.
        issuer: &'static str,
    },
    /// A critical CAA property that CAs do not know.
    #[error("the critical CAA tag {0} stops the cluster's CA from renewing the HTTPS certificate; use the flags 0")]
    CriticalTag(String),
}

impl OwnZone<'_> {
    /// The reason why a record cannot be served. The cluster's own records take precedence, also if they appear later.
    #[must_use]
    pub fn conflict(&self, name: &str, data: &Data) -> Option<Conflict> {
        let kind = data.kind();
        let is_too_long = |name: &str| absolute(name, self.domain).len() > NAME_BYTES_MAX;
        match kind {
            _ if name == CHALLENGE_NAME => Some(Conflict::Challenge),
            _ if is_too_long(name) || data.target().is_some_and(is_too_long) => Some(Conflict::TooLong),
            Kind::Mx | Kind::Txt | Kind::Srv | Kind::Caa => None,
            Kind::Cname if name == APEX => Some(Conflict::ApexAlias),
            _ if name == APEX => Some(Conflict::ApexAddress),
            Kind::Cname if self.is_nameserver(name) && self.node(name).is_none() => Some(Conflict::NameServerAlias),
            _ => self.node(name).map(|member| Conflict::Node(member.name.clone())),
        }
    }

    /// The reason why the apex's records prevent the cluster from obtaining certificates.
    #[must_use]
    pub fn caa_conflict(&self, apex_records: &[Record]) -> Option<Conflict> {
        let issuer = caa::issuer_of(self.acme_directory?);
        Some(match caa::forbidding_tag(apex_records, issuer)? {
            tag @ ("issue" | "issuewild") => {
                Conflict::CaNotAllowed { tag: tag.to_owned(), issuer: issuer.unwrap_or("CA-DOMAIN") }
            }
            tag => Conflict::CriticalTag(tag.to_owned()),
        })
    }

    /// Checks that `records` can replace a name's records. Existing conflicts are accepted, so that users can remove
    /// them one by one.
    ///
    /// # Errors
    /// The first new conflict.
    pub fn check_change(&self, all: &Records, name: &str, records: &[Record]) -> Result<(), Conflict> {
        let before = all.get(name).map_or(&[][..], |records| &records[..]);
        for added in records.iter().filter(|new| !before.iter().any(|old| old.data == new.data)) {
            self.conflict(name, &added.data).map_or(Ok(()), Err)?;
            if let Data::Cname(target) = &added.data {
                self.check_chain(all, name, target)?;
            }
        }
        if name == APEX && self.caa_conflict(before).is_none() {
            self.caa_conflict(records).map_or(Ok(()), Err)?;
        }
        let has_address = |records: &[Record]| records.iter().any(|record| record.data.address().is_some());
        if self.is_nameserver(name) && self.node(name).is_none() && has_address(before) && !has_address(records) {
            return Err(Conflict::NameServerAddress);
        }
        Ok(())
    }

    fn check_chain(&self, all: &Records, name: &str, target: &str) -> Result<(), Conflict> {
        let mut full = absolute(target, self.domain);
        for _ in 0..CNAME_CHAIN_MAX {
            let Some(next) = relative(&full, self.domain) else { return Ok(()) };
            if next == name {
                break;
            }
            match all.get(next).and_then(|records| records.first()) {
                Some(Record { data: Data::Cname(target), .. }) => full = absolute(target, self.domain),
                _ => return Ok(()),
            }
        }
        Err(Conflict::AliasLoop)
    }

    /// The member with this relative name. A member's name may already end with the domain.
    fn node(&self, name: &str) -> Option<&Arc<Member>> {
        let full = absolute(name, self.domain);
        self.members.values().find(|member| {
            let own = member.name.trim_end_matches('.');
            own.eq_ignore_ascii_case(name) || own.eq_ignore_ascii_case(&full)
        })
    }

    fn is_nameserver(&self, name: &str) -> bool {
        let names =
            |host: &&str| if host.contains('.') { relative(host, self.domain) == Some(name) } else { *host == name };
        self.nameservers.iter().any(names)
    }
}
