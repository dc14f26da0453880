use std::sync::Arc;

use autoradio_placement::example::Example;

use super::*;

fn with_domain(it: &Example, domain: &str) -> ClusterView {
    let settings = ClusterSettings { domain: domain.into(), ..(*it.view.settings).clone() };
    ClusterView { settings: Arc::new(settings), ..it.view() }
}

fn query_with_seed(it: &Example, name: &str, kind: u16, seed: u64) -> Answer {
    answer(&with_domain(it, "radio.test"), &Question { name: name.into(), qtype: kind, qclass: CLASS_IN }, seed)
}

fn query(it: &Example, name: &str, kind: u16) -> Answer {
    query_with_seed(it, name, kind, 1)
}

fn ips(answer: &Answer) -> Vec<String> {
    let mut found: Vec<String> = answer
        .answers
        .iter()
        .map(|r| match &r.data {
            RecordData::A(ip) => ip.to_string(),
            RecordData::Aaaa(ip) => ip.to_string(),
            other => format!("{other:?}"),
        })
        .collect();
    found.sort();
    found
}

fn is_nodata(answer: &Answer) -> bool {
    answer.rcode == Rcode::NoError
        && answer.answers.is_empty()
        && matches!(answer.authority[..], [Record { data: RecordData::Soa(_), ttl_s, .. }] if ttl_s <= 10)
}

#[test]
fn a_node_that_misses_one_report_is_left_out_unless_all_do() {
    let mut it = Example::nodes(3);
    let counts = [(1, 1_300), (1, 1_500), (2, 1_500), (3, 1_500)].map(|(node, age_ms)| {
        it.report(node).age_ms = age_ms;
        ips(&query(&it, "radio.test", qtype::A)).len()
    });
    assert_eq!(counts, [3, 2, 1, 3]);
}

#[test]
fn apex_lists_eligible_nodes() {
    let mut it = Example::nodes(4);
    it.report(2).age_ms = 5_000;
    it.member(3).drained = true;
    let found = query(&it, "radio.test", qtype::A);
    assert!(found.authoritative && found.authority.is_empty() && found.additional.is_empty());
    assert_eq!(ips(&found), ["192.0.2.1", "192.0.2.4"]);
    assert!(found.answers.iter().all(|r| r.ttl_s <= 10 && r.name == "radio.test"));
    assert_eq!(ips(&query(&it, "RADIO.test.", qtype::AAAA)), ["2001:db8::1", "2001:db8::4"]);
}

#[test]
fn the_apex_is_never_empty() {
    let mut it = Example::nodes(3);
    for id in 1..=3 {
        it.report(id).age_ms = 60_000;
    }
    assert_eq!(query(&it, "radio.test", qtype::A).answers.len(), 3);
    // Even if all nodes of one address family are down, that family still gets addresses.
    let mut it = Example::nodes(2);
    it.member(1).public.ips.remove(0);
    it.report(2).age_ms = 60_000;
    assert_eq!(ips(&query(&it, "radio.test", qtype::A)), ["192.0.2.2"]);
    assert_eq!(ips(&query(&it, "radio.test", qtype::AAAA)), ["2001:db8::1"]);
}

#[test]
fn orders_differ_and_are_bounded() {
    let it = Example::nodes(20);
    let mut firsts = std::collections::BTreeSet::new();
    for seed in 0..400 {
        let found = query_with_seed(&it, "radio.test", qtype::A, seed);
        assert_eq!(found.answers.len(), MAX_ADDRESSES);
        assert_eq!(found, query_with_seed(&it, "radio.test", qtype::A, seed));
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
            let ips = ips(&query_with_seed(&it, "radio.test", qtype::A, seed.into()));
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
    assert!((0..100).all(|seed| query_with_seed(&it, "radio.test", qtype::A, seed).answers.len() == 3));
    it.load(1).needed_bytes_per_s = Some(11_250_000);
    assert!(
        (0..100).all(|seed| ips(&query_with_seed(&it, "radio.test", qtype::A, seed)) == ["192.0.2.2", "192.0.2.3"])
    );
}

#[test]
fn a_much_smaller_node_is_the_second_address_of_a_large_one() {
    let it = with_bwlimits(&[10_000, 10]);
    for seed in 0..20 {
        let found: Vec<_> =
            query_with_seed(&it, "radio.test", qtype::A, seed).answers.into_iter().map(|it| it.data).collect();
        assert_eq!(found, [1, 2].map(|n| RecordData::A([192, 0, 2, n].into())));
    }
}

#[test]
fn every_member_has_a_name() {
    let mut it = Example::nodes(3);
    it.report(2).age_ms = 60_000;
    assert_eq!(ips(&query(&it, "host2.radio.test", qtype::A)), ["192.0.2.2"]);
    assert_eq!(ips(&query(&it, "host2.radio.test", qtype::AAAA)), ["2001:db8::2"]);
    assert!(is_nodata(&query(&it, "host2.radio.test", qtype::TXT)));
    assert!(is_nodata(&query(&it, "_acme-challenge.radio.test", qtype::TXT)));
    for none in ["host9.radio.test", "a.host2.radio.test", "_acme-challenge.host2.radio.test"] {
        let found = query(&it, none, qtype::A);
        assert_eq!((found.rcode, found.authoritative, found.authority.len()), (Rcode::NxDomain, true, 1), "{none}");
    }
    it.member(2).name = "a.b".into();
    assert_eq!(ips(&query(&it, "a.b.radio.test", qtype::A)), ["192.0.2.2"]);
    assert!(is_nodata(&query(&it, "b.radio.test", qtype::A)));
    it.member(2).public.ips.clear();
    assert!(is_nodata(&query(&it, "a.b.radio.test", qtype::A)));
}

#[test]
fn name_servers_have_glue() {
    let mut it = Example::nodes(5);
    let found = query(&it, "radio.test", qtype::NS);
    let names: Vec<_> = found.answers.iter().map(|r| r.data.clone()).collect();
    let ns = |n: &str| RecordData::Ns(n.to_owned());
    assert_eq!(names, [ns("host1.radio.test"), ns("host2.radio.test"), ns("host3.radio.test")]);
    assert_eq!(found.additional.len(), 6);
    assert!(found.additional.iter().all(|r| r.ttl_s <= 10));
    let nameservers = vec!["host5".into(), "ns.example.org".into()];
    it.view.settings = Arc::new(ClusterSettings { nameservers, dns_ns_ttl_s: 60, ..ClusterSettings::default() });
    let found = query(&it, "radio.test", qtype::NS);
    assert!(found.answers.iter().all(|r| r.ttl_s == 60));
    let names: Vec<_> = found.answers.iter().map(|r| r.data.clone()).collect();
    assert_eq!(names, [ns("host5.radio.test"), ns("ns.example.org")]);
    assert_eq!(found.additional.len(), 2);
}

#[test]
fn soa_has_revision_as_serial() {
    let mut it = Example::nodes(3);
    it.view.catalog.revision = (1 << 32) + 7;
    let found = query(&it, "radio.test", qtype::SOA);
    let [Record { data: RecordData::Soa(soa), .. }] = &found.answers[..] else { panic!("{found:?}") };
    assert_eq!((soa.serial, soa.mname.as_str(), soa.rname.as_str()), (7, "host1.radio.test", "hostmaster.radio.test"));
    assert!(soa.minimum_s <= 10);
}

#[test]
fn foreign_names_classes_and_transfers_are_refused() {
    let it = Example::nodes(3);
    let question = |name: &str, qtype, qclass| Question { name: name.into(), qtype, qclass };
    for q in [
        question("example.org", qtype::A, 1),
        question("test", qtype::A, 1),
        question("", qtype::NS, 1),
        question("xradio.test", qtype::A, 1),
        question("radio.test", qtype::A, 3),
        question("radio.test", qtype::AXFR, 1),
        question("radio.test", qtype::IXFR, 1),
    ] {
        let found = answer(&with_domain(&it, "radio.test"), &q, 0);
        assert_eq!((found.rcode, found.authoritative), (Rcode::Refused, false), "{q:?}");
        assert!(found.answers.is_empty() && found.authority.is_empty() && found.additional.is_empty());
    }
    assert_eq!(answer(&it.view(), &question("", qtype::A, 1), 0).rcode, Rcode::Refused);
}

#[test]
fn any_is_minimal() {
    let it = Example::nodes(3);
    for name in ["radio.test", "host1.radio.test"] {
        let found = query(&it, name, qtype::ANY);
        assert!(matches!(&found.answers[..], [Record { data: RecordData::Hinfo { cpu, .. }, .. }] if cpu == "RFC8482"));
    }
    assert_eq!(query(&it, "nobody.radio.test", qtype::ANY).rcode, Rcode::NxDomain);
}

#[test]
fn empty_cluster_still_responds() {
    let it = Example::nodes(0);
    assert!(is_nodata(&query(&it, "radio.test", qtype::A)));
    assert!(is_nodata(&query(&it, "radio.test", qtype::NS)));
    assert_eq!(query(&it, "host1.radio.test", qtype::A).rcode, Rcode::NxDomain);
}

proptest::proptest! {
    #[test]
    fn sections_match_the_response_code(name in "[a-z0-9._-]{0,30}", inside in proptest::bool::ANY, kind in 0u16..260, nodes in 0u8..9) {
        let name = if inside { format!("{name}.radio.test") } else { name };
        let found = query(&Example::nodes(nodes), &name, kind);
        match found.rcode {
            Rcode::NoError => proptest::prop_assert_ne!(found.answers.is_empty(), found.authority.is_empty()),
            Rcode::NxDomain => proptest::prop_assert!(found.answers.is_empty() && found.authority.len() == 1),
            Rcode::Refused => proptest::prop_assert!(found.answers.is_empty() && found.authority.is_empty()),
        }
    }
}
