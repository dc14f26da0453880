//! Implements [`Zone`] for the cluster view, converting between hickory's types and those of the pure DNS rules.

use autoradio_placement::ClusterView;
use hickory_proto::{
    op::ResponseCode,
    rr::{
        DNSClass, Name, RData, Record, RecordType,
        rdata::{A, AAAA, HINFO, NS, SOA, TXT},
    },
};

use super::handler::{Reply, Zone};
use crate::rules::{self as dns, Answer, Question, Rcode, RecordData};

impl Zone for ClusterView {
    fn names(&self) -> Vec<Name> {
        dns::names(self).iter().filter_map(|text| name(text)).collect()
    }

    fn reply(&self, qname: &Name, kind: RecordType, class: DNSClass) -> Reply {
        let lower = qname.to_lowercase();
        let question = Question {
            name: lower.to_ascii().trim_end_matches('.').to_owned(),
            qtype: kind.into(),
            qclass: class.into(),
        };
        reply_of(qname, &lower, dns::answer(self, &question, seed()))
    }
}

/// A random seed for the choice and order of addresses. If the system has no randomness, all responses are the same.
pub(super) fn seed() -> u64 {
    getrandom::u64().unwrap_or_default()
}

fn reply_of(qname: &Name, lower: &Name, answer: Answer) -> Reply {
    let records = |section: Vec<dns::Record>| section.iter().map(|r| record(qname, lower, r)).collect::<Option<_>>();
    let all = (records(answer.answers), records(answer.authority), records(answer.additional));
    let (Some(answers), Some(authorities), Some(additionals)) = all else {
        tracing::warn!(name = %qname, "cannot encode a name in the DNS zone; check radioctl cluster show");
        return Reply::error(ResponseCode::ServFail);
    };
    let code = match answer.rcode {
        Rcode::NoError => ResponseCode::NoError,
        Rcode::NxDomain => ResponseCode::NXDomain,
        Rcode::Refused => ResponseCode::Refused,
    };
    Reply { code, authoritative: answer.authoritative, answers, authorities, additionals }
}

fn record(qname: &Name, lower: &Name, record: &dns::Record) -> Option<Record> {
    let owner = name(&record.name)?;
    // The owner name keeps the letter case of the query, for resolvers that use 0x20 randomization.
    let owner = if owner == *lower { qname.clone() } else { owner };
    let data = match &record.data {
        RecordData::A(ip) => RData::A(A(*ip)),
        RecordData::Aaaa(ip) => RData::AAAA(AAAA(*ip)),
        RecordData::Ns(host) => RData::NS(NS(name(host)?)),
        RecordData::Txt(text) => RData::TXT(TXT::new(text.as_bytes().chunks(255).map(text_chunk).collect())),
        RecordData::Hinfo { cpu, os } => RData::HINFO(HINFO::new(cpu.clone(), os.clone())),
        RecordData::Soa(soa) => RData::SOA(SOA::new(
            name(&soa.mname)?,
            name(&soa.rname)?,
            soa.serial,
            seconds(soa.refresh_s),
            seconds(soa.retry_s),
            seconds(soa.expire_s),
            soa.minimum_s,
        )),
    };
    Some(Record::from_rdata(owner, record.ttl_s, data))
}

/// Converts one character string of a TXT record, which holds at most 255 bytes, into text.
fn text_chunk(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn seconds(value: u32) -> i32 {
    i32::try_from(value).unwrap_or(i32::MAX)
}

fn name(text: &str) -> Option<Name> {
    let mut name = Name::from_ascii(text).ok()?;
    name.set_fqdn(true);
    Some(name)
}

#[cfg(test)]
#[path = "zone_tests.rs"]
mod tests;
