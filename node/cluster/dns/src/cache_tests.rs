//! Tests that the answer cache changes no response.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
};

use autoradio_placement::ClusterView;
use hickory_proto::{
    op::{self, Edns, Message},
    rr::{Name, RecordType, rdata::opt::EdnsOption},
    serialize::binary::NameEncoding,
};
use hickory_server::net::xfer::Protocol;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    answer_cache::AnswerCache,
    exchange::exchange,
    handler::{Handler, RetryOverTcp},
    query::Query,
    responder::Responder,
    shared::Shared,
    test_zone::{add, context, view},
};

const CLIENT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 5_353);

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

fn responder(views: watch::Receiver<Arc<ClusterView>>) -> Responder {
    Responder::new(Shared::new(&context(views), CancellationToken::new()))
}

fn respond(responder: &mut Responder, request: &[u8]) -> Message {
    let mut bytes = Vec::new();
    assert!(responder.respond(request, CLIENT, &mut bytes));
    Message::from_vec(&bytes).unwrap()
}

#[test]
fn cached_responses_equal_the_handlers_responses() {
    use RecordType::{A, AAAA, CAA, CNAME, MX, NS, SOA, SRV, TXT};
    let mut view = view();
    Arc::make_mut(view.catalog.members.get_mut(&3).unwrap()).name = "host3.east.radio.test".into();
    let view = Arc::new(view);
    let (handler, mut responder) = (Handler::new(view.clone()), responder(watch::channel(view).1));
    let sorted = |mut message: Message| {
        message.answers.sort_by_key(|record| record.to_string().to_lowercase());
        message
    };
    let names = "nobody. HOST1. host3.east. east. host3. _acme-challenge. a.much.longer.host1. www. listen. shop. \
        _udp. _sip._udp. shows. *.shows. a.shows. a.b.shows. daily.shows. a.daily.shows. long. huge.";
    for below in names.split(' ').chain([""]) {
        for kind in [A, AAAA, NS, SOA, TXT, MX, CNAME, SRV, CAA] {
            for (domain, is_modern) in [("radio.test.", false), ("rAdIo.TeSt.", true)] {
                let request = request(&format!("{below}{domain}"), kind, is_modern);
                let direct = exchange(&handler, &request, CLIENT, Protocol::Udp, NameEncoding::Compressed).unwrap();
                let direct = sorted(Message::from_vec(&direct).unwrap());
                assert_eq!(sorted(respond(&mut responder, &request)), direct, "{below}{domain} {kind}");
                assert!((0..request.len()).all(|cut| Query::parse(&request[..cut]).is_none()));
            }
        }
    }
}

#[test]
fn common_queries_are_cached() {
    let cache = AnswerCache::new(Arc::new(view()));
    let is_cached = |name| cache.find(&Query::parse(&request(name, RecordType::A, true)).unwrap(), 0).is_some();
    assert!(["radio.test.", "WWW.radio.test.", "nobody.radio.test."].into_iter().all(is_cached));
    assert!(![".", "test.", "xradio.test.", "a.shows.radio.test."].into_iter().any(is_cached));
    let (request, mut copied) = (request("www.radio.test.", RecordType::MX, true), Vec::new());
    Query::parse(&request).unwrap().write_response(cache.retry_over_tcp().unwrap(), &mut copied);
    assert_eq!(Some(copied), exchange(&RetryOverTcp, &request, CLIENT, Protocol::Udp, NameEncoding::Compressed));
}

#[test]
fn healthy_nodes_rotate_and_a_new_view_applies_at_once() {
    let (views, seen) = watch::channel(Arc::new(view()));
    let mut responder = responder(seen);
    let mut firsts = |view: ClusterView, name: &str| {
        let first = |_| {
            views.send_replace(Arc::new(view.clone()));
            let response = respond(&mut responder, &request(name, RecordType::A, false));
            response.answers.first().map(|record| record.data.to_string())
        };
        Vec::from_iter((0..100).filter_map(first).collect::<BTreeSet<_>>())
    };
    assert_eq!(firsts(view(), "radio.test."), ["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    assert_eq!(firsts(view(), "new.radio.test."), [""; 0]);
    let mut changed = view();
    changed.loads.remove(&2);
    add(&mut changed, "new", "A", "198.51.100.1");
    assert_eq!(firsts(changed.clone(), "new.radio.test."), ["198.51.100.1"]);
    assert_eq!(firsts(changed, "radio.test."), ["192.0.2.1", "192.0.2.3"]);
}
