//! The Dns service: editing rules, roles, the audit log and etcd clients.

use autoradio_proto::{
    admin::{
        AddDnsRecordRequest, DeleteDnsRecordsRequest, ListDnsRecordsRequest, SetAuthRequest, SetSettingRequest,
        admin_client::AdminClient, dns_client::DnsClient,
    },
    etcd::etcdserverpb::{PutRequest, kv_client::KvClient},
};
use tonic::Code;

use crate::{
    people::{Station, code, with},
    support::eventually,
};

fn add(name: &str, kind: &str, value: &str, ttl_s: Option<u32>) -> AddDnsRecordRequest {
    AddDnsRecordRequest { name: name.into(), r#type: kind.into(), value: value.into(), ttl_s }
}

fn delete(name: &str, value: Option<&str>, all: bool) -> DeleteDnsRecordsRequest {
    DeleteDnsRecordsRequest { name: name.into(), r#type: None, value: value.map(Into::into), all }
}

fn set(name: &str, value: &str) -> SetSettingRequest {
    SetSettingRequest { name: name.into(), value: value.into() }
}

async fn list(station: &Station) -> Vec<String> {
    let reply = DnsClient::new(station.by_socket()).list_dns_records(ListDnsRecordsRequest {}).await;
    let records = reply.expect("owners may list").into_inner().records;
    records.iter().map(|it| format!("{} {} {}", it.name, it.ttl_s, it.value)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn records_are_edited_by_owners_and_follow_the_domain() {
    let station = Station::start().await;
    let (mut dns, mut admin) = (DnsClient::new(station.by_socket()), AdminClient::new(station.by_socket()));
    assert!(dns.add_dns_record(add("@", "MX", "10 mail", None)).await.unwrap_err().message().contains("no domain"));
    admin.set_setting(set("domain", "radio.test")).await.unwrap();
    eventually("the record is added", async || dns.add_dns_record(add("@", "MX", "10 mail", None)).await.ok()).await;
    assert!(!dns.add_dns_record(add("radio.test", "mx", "10 MAIL.radio.test.", None)).await.unwrap().get_ref().changed);
    dns.add_dns_record(add("@", "MX", "20 mx.example.net", Some(60))).await.unwrap();
    assert_eq!(code(dns.add_dns_record(add("www", "A", "192.0.2.7", Some(0))).await), Code::InvalidArgument);
    assert_eq!(code(dns.add_dns_record(add("ns1.radio", "A", "192.0.2.7", None)).await), Code::InvalidArgument);
    assert_eq!(code(admin.set_setting(set("nameservers", "ns1.radio,ns2.radio")).await), Code::InvalidArgument);
    admin.set_setting(set("domain", "new.test")).await.unwrap();
    assert_eq!(list(&station).await, ["new.test 60 10 mail.new.test.", "new.test 60 20 mx.example.net."]);

    assert!(dns.delete_dns_records(delete("@", None, false)).await.unwrap_err().message().contains("--all"));
    assert_eq!(code(dns.delete_dns_records(delete("@", Some("30 mail"), false)).await), Code::NotFound);
    dns.delete_dns_records(delete("@", None, true)).await.unwrap();
    assert_eq!(list(&station).await, [""; 0]);
    assert_eq!(station.audit(1).await[0].action, "DNS records deleted");

    assert_eq!(code(admin.set_setting(set("nameservers", "ns1,ns2")).await), Code::FailedPrecondition);
    let put = |name: &str| PutRequest {
        key: format!("autoradio/cluster/dns/{name}").into(),
        value: r#"{"version":1,"records":[{"type":"A","value":"127.0.0.1","ttl_s":300}]}"#.into(),
        ..PutRequest::default()
    };
    let mut etcd = KvClient::new(station.by_port());
    assert!(etcd.put(put("n0")).await.unwrap_err().message().contains("the node n0"));
    etcd.put(put("ns1")).await.unwrap();
    admin.set_setting(set("nameservers", "ns1,ns2")).await.unwrap();
    assert_eq!(code(dns.delete_dns_records(delete("ns1", None, false)).await), Code::FailedPrecondition);

    for (target, has_warning) in [("www", true), ("ns1", false), ("@", false), ("pages.example.net", false)] {
        let added = dns.add_dns_record(add("*", "CNAME", target, None)).await.unwrap().into_inner().record.unwrap();
        assert_eq!(added.problem.contains("does not exist"), has_warning, "{target}");
        dns.delete_dns_records(delete("*", None, false)).await.unwrap();
    }

    station.people().set_auth(SetAuthRequest { enabled: true }).await.unwrap();
    let (operator, mut port) = (station.person("dj", "operator", "/").await, DnsClient::new(station.by_port()));
    assert_eq!(code(port.list_dns_records(ListDnsRecordsRequest {}).await), Code::Unauthenticated);
    assert_eq!(code(port.list_dns_records(with(&operator, ListDnsRecordsRequest {})).await), Code::Ok);
    assert_eq!(code(port.add_dns_record(with(&operator, add("a", "TXT", "b", None))).await), Code::PermissionDenied);
    assert_eq!(code(port.delete_dns_records(with(&operator, delete("ns1", None, true))).await), Code::PermissionDenied);
    station.stop().await;
}
