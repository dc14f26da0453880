//! Tests the cluster's zone, both through the `Zone` trait and with `dig`.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    process::Command,
    sync::Arc,
};

use autoradio_machine::{Member, PublicFace};
use autoradio_placement::{ClusterView, Load, LoadReport, settings::ClusterSettings};
use hickory_proto::{
    op::{self, Edns, Message},
    rr::{RData, rdata::opt::EdnsOption},
};
use tokio::sync::watch;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::*;
use crate::{
    Metrics,
    answer_cache::AnswerCache,
    handler::{self, SizeLimit},
    query::Query,
    responder::Responder,
    server::Server,
    sockets,
};

/// Three healthy nodes at 192.0.2.N and 2001:db8::N.
fn view() -> ClusterView {
    let mut view = ClusterView { me: 1, leader: Some(1), quorum: true, ..ClusterView::default() };
    view.catalog.revision = 41;
    view.settings = Arc::new(ClusterSettings { domain: "radio.test".into(), ..ClusterSettings::default() });
    let members = &mut view.catalog.members;
    for id in 1..=3_u8 {
        let ips = vec![IpAddr::from([192, 0, 2, id]), IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, u16::from(id)])];
        let public = PublicFace { ips, http_port: 80, ..PublicFace::default() };
        let member = Member { id: id.into(), name: format!("host{id}"), public, ..Member::default() };
        members.insert(id.into(), Arc::new(member));
        let load = Arc::new(Load { ready: true, ..Load::default() });
        view.loads.insert(id.into(), LoadReport { age_ms: 0, load });
    }
    view
}

fn server(views: watch::Receiver<Arc<ClusterView>>) -> Arc<Server<ClusterView>> {
    Server::new(views, None, 256, Metrics::default(), CancellationToken::new(), TaskTracker::new())
}

fn ask(name: &str, kind: RecordType) -> Reply {
    view().reply(&Name::from_ascii(name).unwrap(), kind, DNSClass::IN)
}

#[test]
fn apex_addresses_keep_the_letter_case_of_the_query() {
    let reply = ask("rAdIo.TeSt.", RecordType::A);
    assert_eq!((reply.code, reply.authoritative, reply.answers.len()), (ResponseCode::NoError, true, 3));
    for record in &reply.answers {
        assert_eq!(record.name.to_string(), "rAdIo.TeSt.");
        assert!(record.ttl <= 10 && matches!(record.data, RData::A(_)), "{record}");
    }
    assert_eq!(ask("radio.test.", RecordType::AAAA).answers.len(), 3);
    assert_eq!(ask("HOST2.radio.test.", RecordType::A).answers.len(), 1);
}

#[test]
fn name_servers_come_with_glue() {
    let reply = ask("radio.test.", RecordType::NS);
    assert_eq!((reply.answers.len(), reply.additionals.len()), (3, 6));
    let hosts: Vec<String> = reply.additionals.iter().map(|r| r.name.to_string()).collect();
    assert!(hosts.contains(&"host1.radio.test.".to_owned()), "{hosts:?}");
}

#[test]
fn negative_responses_carry_the_soa() {
    for (name, kind, code) in [
        ("nobody.radio.test.", RecordType::A, ResponseCode::NXDomain),
        ("radio.test.", RecordType::MX, ResponseCode::NoError),
        ("host1.radio.test.", RecordType::TXT, ResponseCode::NoError),
    ] {
        let reply = ask(name, kind);
        assert_eq!((reply.code, reply.answers.len()), (code, 0), "{name} {kind}");
        let [soa] = &reply.authorities[..] else { panic!("{name}: {:?}", reply.authorities) };
        let RData::SOA(data) = &soa.data else { panic!("{soa}") };
        assert_eq!((soa.name.to_string().as_str(), data.serial), ("radio.test.", 41));
    }
    let reply = ask("example.org.", RecordType::A);
    assert_eq!((reply.code, reply.authoritative), (ResponseCode::Refused, false));
}

#[test]
fn unusual_names_get_nxdomain_or_refused() {
    let raw = Name::from_labels([&b"\0\xff."[..], b"radio", b"test"]).unwrap();
    let texts =
        [".", "a\\.b.radio.test.", "xn--4ca.radio.test.", "*.radio.test."].map(|n| Name::from_ascii(n).unwrap());
    for name in texts.into_iter().chain([raw]) {
        let reply = view().reply(&name, RecordType::A, DNSClass::IN);
        assert!(matches!(reply.code, ResponseCode::NXDomain | ResponseCode::Refused), "{name}: {:?}", reply.code);
    }
    let chaos = view().reply(&Name::from_ascii("version.bind.").unwrap(), RecordType::TXT, DNSClass::CH);
    assert_eq!(chaos.code, ResponseCode::Refused);
}

/// Encodes a query. `is_modern` adds EDNS, a cookie and the flags that current resolvers set.
fn request(name: &str, kind: RecordType, is_modern: bool) -> Vec<u8> {
    let (mut request, mut edns) = (Message::query(), Edns::new());
    request.add_query(op::Query::query(Name::from_ascii(name).unwrap(), kind));
    edns.set_max_payload(4_096).set_dnssec_ok(true).options_mut().insert(EdnsOption::Unknown(10, vec![7; 8]));
    request.edns = is_modern.then_some(edns);
    let flags = &mut request.metadata;
    [flags.recursion_desired, flags.checking_disabled, flags.authentic_data] = [is_modern; 3];
    request.to_vec().unwrap()
}

#[test]
fn cached_responses_equal_uncached_responses() {
    let mut view = view();
    Arc::make_mut(view.catalog.members.get_mut(&3).unwrap()).name = "host3.east.radio.test".into();
    let prepared = AnswerCache::new(Arc::new(view));
    let read = |bytes: &[u8]| {
        let mut message = Message::from_vec(bytes).unwrap();
        message.answers.sort();
        message
    };
    for below in ["nobody.", "", "HOST1.", "host3.east.", "east.", "host3.", "_acme-challenge.", "a.much.longer.host1."]
    {
        for kind in [RecordType::A, RecordType::AAAA, RecordType::NS, RecordType::SOA, RecordType::TXT] {
            for (domain, is_modern) in [("radio.test.", false), ("rAdIo.TeSt.", true)] {
                let (request, mut copied) = (request(&format!("{below}{domain}"), kind, is_modern), Vec::new());
                let query = Query::parse(&request).unwrap();
                query.write_response(prepared.find(&query, 0).expect(below), &mut copied);
                assert_eq!(
                    read(&copied),
                    read(&handler::respond(&*prepared.zone, &request, SizeLimit::Stream).unwrap())
                );
                assert!((0..request.len()).all(|cut| Query::parse(&request[..cut]).is_none()));
            }
        }
    }
    for outside in [".", "test.", "xradio.test."] {
        assert!(prepared.find(&Query::parse(&request(outside, RecordType::A, false)).unwrap(), 0).is_none());
    }
}

#[test]
fn healthy_nodes_rotate_and_a_new_view_applies_at_once() {
    let (views, seen) = watch::channel(Arc::new(view()));
    let mut responder = Responder::new(server(seen));
    let mut firsts = |view: ClusterView| {
        let first = |_| {
            let mut bytes = Vec::new();
            views.send_replace(Arc::new(view.clone()));
            assert!(responder.over_tcp(&request("radio.test.", RecordType::A, false), &mut bytes));
            Message::from_vec(&bytes).unwrap().answers[0].data.to_string()
        };
        Vec::from_iter((0..200).map(first).collect::<BTreeSet<_>>())
    };
    assert_eq!(firsts(view()), ["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    let mut without = view();
    without.loads.remove(&2);
    assert_eq!(firsts(without), ["192.0.2.1", "192.0.2.3"]);
}

fn dig(server: SocketAddr, question: &[&str]) -> String {
    let mut dig = Command::new("dig");
    dig.args([&format!("@{}", server.ip()), "-p", &server.port().to_string(), "+norecurse", "+time=2", "+tries=1"]);
    let output = dig.args(question).output().expect("dig is installed");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dig_accepts_the_responses() {
    if !autoradio_skip::require_program("dig") {
        return;
    }
    let sockets = sockets::bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
    let (address, server) = (sockets.address, server(watch::channel(Arc::new(view())).1));
    server.serve(sockets);
    for (question, wanted) in [
        (
            &["radio.test", "A"][..],
            &["status: NOERROR", "flags: qr aa;", "ANSWER: 3", "192.0.2.2", "EDNS: version: 0"][..],
        ),
        (&["radio.test", "AAAA"], &["ANSWER: 3", "2001:db8::3"]),
        (&["RaDiO.tEsT", "A"], &["RaDiO.tEsT.\t\t10\tIN\tA\t192.0.2.1"]),
        (&["host3.radio.test", "A"], &["ANSWER: 1", "192.0.2.3"]),
        (&["radio.test", "NS"], &["ANSWER: 3", "host2.radio.test.", "ADDITIONAL: 7", "192.0.2.2"]),
        (&["radio.test", "SOA"], &["hostmaster.radio.test. 41 "]),
        (&["nobody.radio.test", "A"], &["status: NXDOMAIN", "IN\tSOA"]),
        (&["radio.test", "MX"], &["status: NOERROR", "ANSWER: 0", "IN\tSOA"]),
        (&["example.org", "A"], &["status: REFUSED"]),
        (&["radio.test", "AXFR", "+tcp"], &["Transfer failed"]),
        (&["radio.test", "A", "+tcp"], &["ANSWER: 3"]),
        (&["radio.test", "A", "+noedns"], &["ANSWER: 3"]),
        (&["radio.test", "A", "+edns=7", "+noednsneg"], &["status: BADVERS"]),
        (&["radio.test", "A", "+dnssec"], &["flags: do; udp: 1232"]),
        (&["radio.test", "ANY", "+notcp"], &["RFC8482"]),
        (&["radio.test", "A", "+opcode=NOTIFY"], &["status: NOTIMP"]),
    ] {
        let output = tokio::task::spawn_blocking(move || dig(address, question)).await.unwrap();
        for part in wanted {
            assert!(output.contains(part), "{question:?}: {part:?} is missing in\n{output}");
        }
        assert!(!output.contains("Warning") && !output.contains("malformed"), "{question:?}:\n{output}");
    }
    server.stop.cancel();
    server.tasks.close();
    server.tasks.wait().await;
}
