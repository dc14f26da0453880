//! Queries the nodes' DNS servers with dig, directly and through unbound.

use std::{fs, time::Duration};

use autoradio_system::{Cluster, Host, TIMEOUT, raise_priority, record_time, wait_until};

#[test]
#[ignore = "needs root, network namespaces and dig"]
fn dig_returns_healthy_nodes_and_no_dead_one() {
    /// The goal for the time until DNS omits a dead node.
    const LEAVES_MAX: Duration = Duration::from_secs(10);
    raise_priority();
    let mut cluster = Cluster::up(3);
    let dig = |cluster: &Cluster, line: &[&str]| {
        cluster.testbed.client_output(&[&["dig", "+time=10", "+tries=1"], line].concat())
    };
    let addresses = |text: String| {
        let mut all: Vec<_> = text.lines().filter(|l| l.starts_with("10.77.0.")).map(str::to_owned).collect();
        all.sort();
        all
    };
    let everyone = vec!["10.77.0.1".to_owned(), "10.77.0.2".into(), "10.77.0.3".into()];
    for n in 1..=3 {
        let server = format!("@10.77.0.{n}");
        // A node that has just started needs up to a second to learn which nodes are healthy.
        for transport in ["+notcp", "+tcp"] {
            wait_until("all three in the apex", TIMEOUT, || {
                let apex = dig(&cluster, &[&server, "+short", transport, "radio.test", "A"]);
                (addresses(apex) == everyone).then_some(())
            });
        }
        assert_eq!(addresses(dig(&cluster, &[&server, "+short", "host2.radio.test", "A"])), ["10.77.0.2"]);
        let ns = dig(&cluster, &[&server, "radio.test", "NS"]);
        assert!(
            ns.contains("status: NOERROR") && ns.contains("flags: qr aa") && ns.contains("host1.radio.test."),
            "{ns}"
        );
        assert!(ns.contains("ADDITIONAL SECTION") && ns.contains("10.77.0.1"), "glue: {ns}");
        assert!(dig(&cluster, &[&server, "nothing.radio.test", "A"]).contains("status: NXDOMAIN"));
        let nodata = dig(&cluster, &[&server, "host1.radio.test", "MX"]);
        assert!(nodata.contains("status: NOERROR") && nodata.contains("SOA"), "{nodata}");
        assert!(dig(&cluster, &[&server, "example.org", "A"]).contains("status: REFUSED"));
        assert!(dig(&cluster, &[&server, "RaDiO.tEsT", "A"]).contains("RaDiO.tEsT."));
    }
    cluster.kill(2);
    let (_, took) = wait_until("the dead node leaves the apex", TIMEOUT, || {
        (addresses(dig(&cluster, &["@10.77.0.1", "+short", "radio.test", "A"])) == ["10.77.0.1", "10.77.0.3"])
            .then_some(())
    });
    record_time("a killed node leaves DNS", took, LEAVES_MAX);
    let went = "host2 is unreachable; other nodes take over";
    cluster.wait_log(1, went);
    cluster.restart(2);
    wait_until("a node that is only run serves the cluster's domain", TIMEOUT, || {
        (addresses(dig(&cluster, &["@10.77.0.2", "+short", "radio.test", "A"])) == everyone).then_some(())
    });
    // Regression check: the leader used to log up to ten openraft lines per second while a node was down.
    cluster.wait_log(1, "host2 is reachable again after ");
    let log = cluster.log(1);
    let since: Vec<_> = log.lines().skip_while(|line| !line.contains(went)).collect();
    assert!(since.len() < 10 && !log.contains("openraft"), "{}", since.join("\n"));
    let apex = || addresses(dig(&cluster, &["@10.77.0.1", "+short", "radio.test", "A"]));
    wait_until("all three in the apex", TIMEOUT, || (apex() == everyone).then_some(()));
    cluster.testbed.script(&["unplug", "3"]);
    let has_left = || (apex() == everyone[..2]).then_some(());
    let (_, took) = wait_until("the silent node leaves the apex", TIMEOUT, has_left);
    record_time("a node that lost its power leaves DNS", took, LEAVES_MAX);
}

#[test]
#[ignore = "needs root, network namespaces, unbound and dig"]
fn unbound_resolves_the_stations_records() {
    let mut cluster = Cluster::idle(2, &["--icecast", "off"]);
    cluster.init();
    let dkim = format!("v=DKIM1; p={}", "k".repeat(1_500));
    wait_until("a record can be added", TIMEOUT, || {
        (cluster.radioctl(1, &["dns", "add", "host2", "A", "192.0.2.9"]).0 == 0).then_some(())
    });
    cluster.join(2);
    for record in [
        &["mail", "A", "192.0.2.25"][..],
        &["mail.radio.test.", "aaaa", "2001:db8::25"],
        &["@", "MX", "10", "mail", "--ttl", "1h"],
        &["www", "CNAME", "mail"],
        &["s1._domainkey", "TXT", &dkim],
        &["_sip._udp", "SRV", "1 2 5060 host1"],
        &["@", "CAA", "0", "issue", "letsencrypt.org"],
        &["*.shows", "A", "192.0.2.80"],
    ] {
        let (code, _, error) = cluster.radioctl(2, &[&["dns", "add"], record].concat());
        assert_eq!(code, 0, "{record:?}: {error}");
    }
    let (code, _, error) = cluster.radioctl(2, &["dns", "add", "host1", "CNAME", "example.net"]);
    assert!(code != 0 && error.contains("the node host1"), "{error}");
    let listed = cluster.json(1, &["dns", "list"]);
    let hidden: Vec<_> = listed["records"].as_array().unwrap().iter().filter(|it| it["served"] == false).collect();
    assert!(matches!(hidden[..], [one] if one["name"] == "host2.radio.test"), "{listed}");
    assert!(cluster.json(1, &["status"])["problems"].to_string().contains("radioctl dns delete 'host2' A"));

    let config = cluster.testbed.folder("files").join("unbound.conf");
    let text = "server:\ninterface: 127.0.0.1\nusername: \"\"\nchroot: \"\"\npidfile: \"\"\nuse-syslog: no\n\
                module-config: iterator\nlocal-zone: test. nodefault\ncache-max-ttl: 0\nuse-caps-for-id: yes\n\
                qname-minimisation-strict: yes\nstub-zone:\nname: radio.test\nstub-addr: 10.77.0.1\nstub-addr: 10.77.0.2\n";
    fs::write(&config, text).unwrap();
    let command = ["/usr/sbin/unbound", "-d", "-c", config.to_str().unwrap()];
    let _resolver = cluster.testbed.spawn(Host::Client, "unbound", &command);
    let resolves = |name: &str, kind: &str, wanted: &str| {
        wait_until(wanted, TIMEOUT, || {
            cluster
                .testbed
                .client_output(&["dig", "+time=2", "+tries=1", "@127.0.0.1", name, kind])
                .replace("\" \"", "")
                .contains(wanted)
                .then_some(())
        });
    };
    resolves("radio.test", "MX", "10 mail.radio.test.");
    resolves("www.radio.test", "AAAA", "2001:db8::25");
    resolves("s1._domainkey.radio.test", "TXT", &dkim);
    resolves("_sip._udp.radio.test", "SRV", "1 2 5060 host1.radio.test.");
    resolves("radio.test", "CAA", "0 issue \"letsencrypt.org\"");
    resolves("jazz.shows.radio.test", "A", "192.0.2.80");
    resolves("host2.radio.test", "A", "10.77.0.2");
    assert_eq!(cluster.radioctl(1, &["dns", "delete", "www"]).0, 0);
    resolves("www.radio.test", "AAAA", "NXDOMAIN");
}
