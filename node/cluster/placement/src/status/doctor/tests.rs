//! Starts from a healthy cluster and injects one fault at a time.

use std::{net::IpAddr, sync::Arc};

use super::*;
use crate::example::Example;

const NOW_S: i64 = 1_800_000_000;

fn ip(last: u8) -> IpAddr {
    [192, 0, 2, last].into()
}

/// The problems and their fixes after `fault` has changed host1's diagnostics or the delegation.
fn problems(fault: impl FnOnce(&mut Diagnostics, &mut Delegation)) -> Vec<String> {
    let mut view = Example::nodes(3).view;
    Arc::make_mut(&mut view.settings).domain = "radio.test".into();
    let now_ms = NOW_S.cast_unsigned() * 1_000;
    let valid_s = Some((NOW_S - 86_400, NOW_S + 89 * 86_400));
    let healthy = Diagnostics {
        clock_ms: (now_ms + 10, now_ms + 2_990),
        open_files_max: 9_000,
        open_files_wanted: 8_000,
        disk_available_bytes: 1 << 30,
        icecast: Some(Ok("Icecast 2.5.0".into())),
        certificates: vec![Certificate { name: "it".into(), valid_s, renewal: "Renew it.".into() }],
        ports: probes(&view).into_iter().map(|probe| (probe, None)).collect(),
        ..Diagnostics::default()
    };
    let servers = (1..=3).map(|n| (format!("host{n}.radio.test"), [ip(n)].into())).collect();
    let (mut first, mut found) =
        (healthy.clone(), Delegation { parent: "test".into(), servers, resolved: [ip(1)].into() });
    fault(&mut first, &mut found);
    let examined = |answer| DiagnosticsResult { request_times_ms: (now_ms, now_ms + 3_000), response: Ok(answer) };
    let nodes = (1..).zip([first, healthy.clone(), healthy].map(examined)).collect();
    let findings = diagnose(&view, &nodes, Some(&Ok(found))).into_iter();
    findings.filter(|it| it.severity == Severity::Problem).map(|it| format!("{} {}", it.text, it.fix)).collect()
}

#[track_caller]
fn assert_finds(text: &str, fault: impl FnOnce(&mut Diagnostics, &mut Delegation)) {
    let found = problems(fault);
    assert!(matches!(&found[..], [one] if one.contains(text)), "{found:?}");
}

#[test]
fn each_fault_of_a_machine_is_one_problem() {
    assert_eq!(problems(|_, _| {}), [""; 0]);
    assert_finds("host1: 9 s ahead", |it, _| it.clock_ms = (it.clock_ms.0 + 9_000, it.clock_ms.1 + 9_000));
    assert_finds("LimitNOFILE=8000", |it, _| it.open_files_max = 1_024);
    assert_finds("8900 files open, and the limit is 9000", |it, _| it.open_files = 8_900);
    assert_finds("100 MiB free", |it, _| it.disk_available_bytes = 100 << 20);
    assert_finds("Upgrade it to 2.4.4", |it, _| it.icecast = Some(Ok("Icecast 2.3.3-kh11".into())));
    assert_finds("expires in 2 days. Renew", |it, _| it.certificates[0].valid_s = Some((0, NOW_S + 200_000)));
    assert_finds("has expired", |it, _| it.certificates[0].valid_s = Some((0, NOW_S)));
    assert_finds("80/tcp of host2 (192.0.2.2) is not reachable from host1", |it, _| {
        it.ports[0].1 = Some("refused".into())
    });
}

#[test]
fn each_fault_of_the_delegation_is_one_problem() {
    let set = |it: &mut Delegation, host: &str, ips: &[IpAddr]| {
        it.servers.insert(host.into(), ips.iter().copied().collect());
    };
    assert_finds("\nradio.test. 3600 IN NS host2.radio.test.\nhost2.radio.test. 3600 IN A 192.0.2.2", |_, it| {
        it.servers.clear()
    });
    assert_finds("glue record of host2.radio.test is missing", |_, it| set(it, "host2.radio.test", &[]));
    assert_finds("glue record of host2.radio.test is 192.0.2.9", |_, it| set(it, "host2.radio.test", &[ip(9)]));
    assert_finds("delegates to old.radio.test", |_, it| set(it, "old.radio.test", &[ip(9)]));
    assert_finds("192.0.2.9, which is not the address of any node", |_, it| it.resolved = [ip(9)].into());
    assert_finds("does not resolve", |_, it| it.resolved.clear());
    assert_eq!(problems(|_, it| drop(it.servers.pop_last())), [""; 0], "two of three servers are enough");
}

#[test]
fn plain_records_are_no_problem_if_they_name_several_nodes_and_nothing_else() {
    let plain = |last_bytes: &'static [u8]| {
        move |_: &mut Diagnostics, it: &mut Delegation| {
            it.servers.clear();
            it.resolved = last_bytes.iter().copied().map(ip).collect();
        }
    };
    assert_eq!(problems(plain(&[1, 3])), [""; 0]);
    assert_finds("does not delegate", plain(&[1]));
    assert_finds("192.0.2.9, which is not the address of any node", plain(&[1, 2, 9]));
}

#[test]
fn served_ports_are_probed_in_shared_address_families() {
    let mut it = Example::nodes(2);
    it.member(1).public.ips.retain(IpAddr::is_ipv4);
    it.load(2).https.url = "https://host2.radio.test".into();
    let tried: Vec<_> = probes(&it.view).iter().map(|probe| probe.address.to_string()).collect();
    assert_eq!(tried, ["192.0.2.2:80", "192.0.2.2:443", "192.0.2.2:8000"]);
}

#[test]
fn neither_disabled_auth_nor_a_mount_fails_the_checks() {
    let (open, closed) = (check_authentication(false), check_authentication(true));
    assert!(open.text.contains("trusted networks"), "{open:?}");
    assert_eq!((open.severity, closed.severity), (Severity::Ok, Severity::Ok));
    let mut cluster = Example::nodes(1);
    cluster.load(1).mount_warnings = vec![(crate::example::name("/a"), "/a is silent".into())];
    let findings = diagnose(&cluster.view, &BTreeMap::new(), None);
    let about_mount = findings.iter().filter(|it| it.text.contains("/a is silent"));
    assert_eq!(about_mount.map(|it| it.severity).collect::<Vec<_>>(), [Severity::Note]);
}
