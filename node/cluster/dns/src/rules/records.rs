//! Builds hickory's names and record data from the cluster's configuration.

use autoradio_machine::dns::{self, Data};
use autoradio_placement::{ClusterView, nodes::host::nameservers};
use hickory_proto::rr::{
    Name, RData, Record,
    rdata::{CAA, CNAME, HINFO, MX, NS, SOA, SRV, TXT},
};

/// The SOA timers for secondary servers. The zone has none, but registries and zone checkers expect the ranges of
/// RFC 1912 §2.2.
const REFRESH_S: i32 = 4 * 3_600;
const RETRY_S: i32 = 3_600;
const EXPIRE_S: i32 = 14 * 86_400;
/// The lowest usual value of the SOA's MINIMUM field. Resolvers cache a negative response for the lower of this field
/// and the SOA record's TTL (RFC 2308 §5), so `dns-negative-ttl` still applies through the TTL.
const MINIMUM_S: u32 = 300;
/// Maximum length of one string in a TXT record.
const TXT_STRING_BYTES_MAX: usize = 255;
/// The issuer-critical bit in a CAA record's flags.
const CAA_CRITICAL: u8 = 0x80;

/// Converts a full name without the trailing dot. Returns `None` if the name is too long for DNS.
pub(crate) fn full_name(text: &str) -> Option<Name> {
    let mut name = Name::from_labels(text.split_terminator('.').map(str::as_bytes)).ok()?;
    name.set_fqdn(true);
    Some(name)
}

/// A name in lower case, without the trailing dot. Bytes that no stored name contains become `?`, so that a dot inside
/// a label cannot be mistaken for a separator.
pub(super) fn name_text(name: &Name) -> String {
    let letter = |byte: &u8| match byte.to_ascii_lowercase() {
        byte @ (b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'*') => char::from(byte),
        _ => '?',
    };
    name.iter().map(|label| label.iter().map(letter).collect::<String>()).collect::<Vec<_>>().join(".")
}

pub(super) fn soa(view: &ClusterView) -> Option<RData> {
    let (domain, minimum_s) = (&view.settings.domain, view.settings.dns_negative_ttl_s.max(MINIMUM_S));
    let named = |text: Option<&String>| text.and_then(|text| full_name(text)).or_else(|| full_name(domain));
    let (primary, contact) = (named(nameservers(view).first())?, named(Some(&format!("hostmaster.{domain}")))?);
    // Every change of a record raises the store's revision. Serial numbers wrap around (RFC 1982).
    let serial = u32::try_from(view.catalog.revision.rem_euclid(1 << 32)).ok()?;
    Some(RData::SOA(SOA::new(primary, contact, serial, REFRESH_S, RETRY_S, EXPIRE_S, minimum_s)))
}

pub(super) fn ns(host: &str) -> Option<RData> {
    Some(RData::NS(NS(full_name(host)?)))
}

pub(super) fn txt(text: &str) -> Option<RData> {
    TXT::try_new(text.as_bytes().chunks(TXT_STRING_BYTES_MAX)).ok().map(RData::TXT)
}

/// The response to an ANY query (RFC 8482 §4.2).
pub(super) fn minimal_any(view: &ClusterView, name: &Name) -> Record {
    let data = RData::HINFO(HINFO::new("RFC8482".into(), String::new()));
    Record::from_rdata(name.clone(), view.settings.dns_ttl_s, data)
}

/// Converts one of the station's records.
pub(super) fn rdata(data: &Data, domain: &str) -> Option<RData> {
    let host = |target: &str| full_name(&dns::absolute(target, domain));
    Some(match data {
        Data::A(ip) => (*ip).into(),
        Data::Aaaa(ip) => (*ip).into(),
        Data::Cname(target) => RData::CNAME(CNAME(host(target)?)),
        Data::Mx(preference, target) => RData::MX(MX::new(*preference, host(target)?)),
        Data::Txt(text) => txt(text)?,
        Data::Srv([priority, weight, port], target) => RData::SRV(SRV::new(*priority, *weight, *port, host(target)?)),
        Data::Caa(flags, tag, value) => {
            // hickory has no constructor for an arbitrary tag.
            let mut caa = CAA::new_issue(flags & CAA_CRITICAL != 0, None, Vec::new());
            caa.reserved_flags = flags & !CAA_CRITICAL;
            caa.tag.clone_from(tag);
            caa.value = value.as_bytes().to_vec();
            RData::CAA(caa)
        }
    })
}
