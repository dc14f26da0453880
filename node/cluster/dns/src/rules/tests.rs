use std::sync::Arc;

use autoradio_placement::{example::Example, settings::ClusterSettings};

use super::*;
use crate::test_zone::{add, view};

fn with_domain(it: &Example) -> ClusterView {
    let settings = ClusterSettings { domain: "radio.test".into(), ..(*it.view.settings).clone() };
    ClusterView { settings: Arc::new(settings), ..it.view() }
}

fn query_with_seed(it: &Example, name: &str, kind: RecordType, seed: u64) -> Answer {
    lookup(&with_domain(it), &full_name(name).unwrap(), kind, seed).unwrap()
}

fn query(it: &Example, name: &str, kind: RecordType) -> Answer {
    query_with_seed(it, name, kind, 1)
}

fn ips(answer: &Answer) -> Vec<String> {
    let mut found: Vec<String> = answer.answers.iter().map(|record| record.data.to_string()).collect();
    found.sort();
    found
}

/// Summarizes the response for a relative name as `NAME DATA, NAME DATA + ADDITIONAL`, with relative names.
fn summary(view: &ClusterView, name: &str, kind: RecordType) -> String {
    let Some(found) = lookup(view, &full_name(&dns::absolute(name, "radio.test")).unwrap(), kind, 1) else {
        return "NXDOMAIN".into();
    };
    let text = |records: &[Record]| records.iter().map(|it| format!("{} {}", it.name, it.data)).collect::<Vec<_>>();
    let all = [text(&found.answers).join(", "), text(&found.additionals).join(", ")].join(" + ");
    all.trim_end_matches(" + ").replace(".radio.test.", "").replace("radio.test.", "@")
}

#[test]
fn a_node_that_misses_one_report_is_left_out_unless_all_do() {
    let mut it = Example::nodes(3);
    let counts = [(1, 1_300), (1, 1_500), (2, 1_500), (3, 1_500)].map(|(node, age_ms)| {
        it.report(node).age_ms = age_ms;
        ips(&query(&it, "radio.test", RecordType::A)).len()
    });
    assert_eq!(counts, [3, 2, 1, 3]);
}

#[test]
fn apex_lists_eligible_nodes() {
    let mut it = Example::nodes(4);
    it.report(2).age_ms = 5_000;
    it.member(3).drained = true;
    let found = query(&it, "radio.test", RecordType::A);
    assert!(found.additionals.is_empty());
    assert_eq!(ips(&found), ["192.0.2.1", "192.0.2.4"]);
    assert!(found.answers.iter().all(|r| r.ttl <= 10 && r.name.to_string() == "radio.test."));
    assert_eq!(ips(&query(&it, "RADIO.test.", RecordType::AAAA)), ["2001:db8::1", "2001:db8::4"]);
}

#[test]
fn the_apex_is_never_empty() {
    let mut it = Example::nodes(3);
    for id in 1..=3 {
        it.report(id).age_ms = 60_000;
    }
    assert_eq!(query(&it, "radio.test", RecordType::A).answers.len(), 3);
    // Even if all nodes of one address family are down, that family still gets addresses.
    let mut it = Example::nodes(2);
    it.member(1).public.ips.remove(0);
    it.report(2).age_ms = 60_000;
    assert_eq!(ips(&query(&it, "radio.test", RecordType::A)), ["192.0.2.2"]);
    assert_eq!(ips(&query(&it, "radio.test", RecordType::AAAA)), ["2001:db8::1"]);
}

#[test]
fn orders_differ_and_are_bounded() {
    let it = Example::nodes(20);
    let mut firsts = std::collections::BTreeSet::new();
    for seed in 0..400 {
        let found = query_with_seed(&it, "radio.test", RecordType::A, seed);
        assert_eq!(found.answers.len(), MAX_ADDRESSES);
        assert_eq!(found, query_with_seed(&it, "radio.test", RecordType::A, seed));
        firsts.insert(format!("{:?}", found.answers[0].data));
    }
    assert_eq!(firsts.len(), 20);
}

fn with_bwlimits(limits: &[u32]) -> Example {
    let mut it = Example::nodes(u8::try_from(limits.len()).unwrap());
    (1..).zip(limits).for_each(|(id, limit)| it.member(id).public.bwlimit_mbit_per_s = *limit);
    it
}

#[test]
fn behind_rotating_resolvers_listeners_follow_free_capacity() {
    const RESPONSES: u32 = 2_000;
    let many: Vec<u32> = (0..50).map(|n| [1_000, 500, 100][n % 3]).collect();
    for limits in [&[100, 100, 10][..], &[1_000, 1_000, 1_000, 300, 100], &many] {
        let it = with_bwlimits(limits);
        let last = format!("192.0.2.{}", limits.len());
        let share_of_response = |seed: u32| {
            let ips = ips(&query_with_seed(&it, "radio.test", RecordType::A, seed.into()));
            assert!(ips.len() >= 2, "{ips:?}");
            if ips.contains(&last) { 1.0 / ips.len() as f64 } else { 0.0 }
        };
        let share = (0..RESPONSES).map(share_of_response).sum::<f64>() / f64::from(RESPONSES);
        let due = f64::from(limits[limits.len() - 1]) / f64::from(limits.iter().sum::<u32>());
        assert!((0.7..1.4).contains(&(share / due)), "{limits:?}: {share} instead of {due}");
    }
}

#[test]
fn nodes_of_about_one_size_are_in_every_response() {
    let mut it = with_bwlimits(&[100, 100, 100]);
    it.load(1).needed_bytes_per_s = Some(2_500_000);
    assert!((0..100).all(|seed| query_with_seed(&it, "radio.test", RecordType::A, seed).answers.len() == 3));
    it.load(1).needed_bytes_per_s = Some(11_250_000);
    assert!(
        (0..100)
            .all(|seed| ips(&query_with_seed(&it, "radio.test", RecordType::A, seed)) == ["192.0.2.2", "192.0.2.3"])
    );
}

#[test]
fn a_much_smaller_node_is_the_second_address_of_a_large_one() {
    let it = with_bwlimits(&[10_000, 10]);
    for seed in 0..20 {
        let found: Vec<_> =
            query_with_seed(&it, "radio.test", RecordType::A, seed).answers.into_iter().map(|it| it.data).collect();
        assert_eq!(found, [1, 2].map(|n| RData::from(IpAddr::from([192, 0, 2, n]))));
    }
}

#[test]
fn every_member_has_a_name() {
    let mut it = Example::nodes(3);
    it.report(2).age_ms = 60_000;
    it.member(3).name = "a.b".into();
    let view = with_domain(&it);
    for (name, kind, wanted) in [
        ("host2", RecordType::A, "host2 192.0.2.2"),
        ("host2", RecordType::AAAA, "host2 2001:db8::2"),
        ("host2", RecordType::TXT, ""),
        ("a.b", RecordType::A, "a.b 192.0.2.3"),
        ("b", RecordType::A, ""),
        ("_acme-challenge", RecordType::TXT, ""),
        ("host9", RecordType::A, "NXDOMAIN"),
        ("a.host2", RecordType::A, "NXDOMAIN"),
        ("_acme-challenge.host2", RecordType::TXT, "NXDOMAIN"),
        ("host9", RecordType::ANY, "NXDOMAIN"),
    ] {
        assert_eq!(summary(&view, name, kind), wanted, "{name} {kind}");
    }
    assert!(summary(&view, "host1", RecordType::ANY).contains("RFC8482"));
}

#[test]
fn name_servers_have_glue() {
    let found = query(&Example::nodes(5), "radio.test", RecordType::NS);
    assert_eq!(ips(&found), ["host1.radio.test.", "host2.radio.test.", "host3.radio.test."]);
    assert_eq!(found.additionals.len(), 6);
    let mut view = view();
    Arc::make_mut(&mut view.settings).nameservers = ["host3", "ns1", "ns.example.org"].map(String::from).into();
    add(&mut view, "ns1", "A", "192.0.2.1");
    assert_eq!(
        summary(&view, APEX, RecordType::NS),
        "@ host3, @ ns1, @ ns.example.org. + host3 192.0.2.3, host3 2001:db8::3, ns1 192.0.2.1"
    );
}

#[test]
fn soa_has_the_revision_as_serial_and_the_negative_ttl() {
    let mut it = Example::nodes(3);
    it.view.catalog.revision = (1 << 32) + 7;
    let found = query(&it, "radio.test", RecordType::SOA);
    assert_eq!(ips(&found), ["host1.radio.test. hostmaster.radio.test. 7 14400 3600 1209600 300"]);
    assert_eq!(found.answers[0].ttl, 10);
}

#[test]
fn empty_cluster_still_responds() {
    let view = with_domain(&Example::nodes(0));
    assert_eq!([RecordType::A, RecordType::NS].map(|kind| summary(&view, APEX, kind)), ["", ""]);
}

#[test]
fn station_records_are_served_with_their_hosts_addresses() {
    let view = view();
    assert_eq!(
        summary(&view, APEX, RecordType::MX),
        "@ 10 mail, @ 20 backup.example.net. + mail 198.51.100.25, mail 2001:db8:1::25"
    );
    assert_eq!(
        summary(&view, "_sip._udp", RecordType::SRV),
        "_sip._udp 1 2 5060 host2 + host2 192.0.2.2, host2 2001:db8::2"
    );
    assert_eq!(summary(&view, "_udp", RecordType::SRV), "");
}

#[test]
fn aliases_are_followed_inside_the_zone() {
    let mut view = view();
    for (name, target) in [("a", "b"), ("b", "a"), ("dangling", "nobody"), ("show", "x.shows.radio.test")] {
        add(&mut view, name, "CNAME", target);
    }
    for (name, kind, wanted) in [
        ("www", RecordType::A, "www web, web mail, mail 198.51.100.25"),
        ("www", RecordType::CNAME, "www web"),
        ("www", RecordType::ANY, "www web"),
        ("www", RecordType::TXT, "www web, web mail"),
        ("shop", RecordType::A, "shop shops.example.net."),
        ("a", RecordType::A, "a b, b a"),
        ("dangling", RecordType::A, "dangling nobody"),
        ("show", RecordType::A, "show x.shows, x.shows 198.51.100.80"),
    ] {
        assert_eq!(summary(&view, name, kind), wanted, "{name} {kind}");
    }
    assert_eq!(summary(&view, "listen", RecordType::A).matches("@ 192.0.2.").count(), 3);
}

#[test]
fn wildcard_covers_only_names_that_do_not_exist() {
    let mut view = view();
    add(&mut view, "*", "TXT", "any");
    view.catalog.acme_challenge = Some("one\ntwo".into());
    for (name, kind, wanted) in [
        ("a.b.shows", RecordType::A, "a.b.shows 198.51.100.80"),
        ("a.shows", RecordType::TXT, ""),
        ("shows", RecordType::A, ""),
        ("daily.shows", RecordType::A, ""),
        ("a.daily.shows", RecordType::A, "NXDOMAIN"),
        ("nobody", RecordType::TXT, "nobody any"),
        ("host1", RecordType::TXT, ""),
        ("a.host1", RecordType::TXT, "NXDOMAIN"),
        ("_acme-challenge", RecordType::TXT, "_acme-challenge one, _acme-challenge two"),
    ] {
        assert_eq!(summary(&view, name, kind), wanted, "{name} {kind}");
    }
}

#[test]
fn node_overrides_a_record_that_was_added_before_it_joined() {
    let mut view = view();
    add(&mut view, "host1", "CNAME", "example.net");
    add(&mut view, "host2", "A", "198.51.100.2");
    assert_eq!(summary(&view, "host1", RecordType::A), "host1 192.0.2.1");
    assert_eq!(summary(&view, "host2", RecordType::A), "host2 192.0.2.2");
}

#[test]
fn unusual_labels_match_no_name() {
    for label in [&b"\0\xff"[..], b"a.shows", b"@", b"*"] {
        let name = Name::from_labels([label, b"radio", b"test"]).unwrap();
        assert_eq!(lookup(&view(), &name, RecordType::A, 1), None, "{name}");
    }
}
