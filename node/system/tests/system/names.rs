//! Queries the nodes' DNS servers with dig.

use std::time::Duration;

use autoradio_system::{Cluster, Host, wait_until};

#[test]
#[ignore = "needs root, network namespaces and dig"]
fn dig_returns_healthy_nodes_and_no_dead_one() {
    let mut cluster = Cluster::up(3);
    let dig = |cluster: &Cluster, line: &[&str]| {
        let output = cluster.testbed.exec(Host::Client, &[&["dig", "+time=1", "+tries=1"], line].concat());
        String::from_utf8_lossy(&output.stdout).into_owned()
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
            wait_until("all three in the apex", Duration::from_secs(5), || {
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
    let (_, took) = wait_until("the dead node leaves the apex", Duration::from_secs(10), || {
        (addresses(dig(&cluster, &["@10.77.0.1", "+short", "radio.test", "A"])) == ["10.77.0.1", "10.77.0.3"])
            .then_some(())
    });
    println!("a dead node left DNS after {took:?}");
    let went = "host2 is unreachable; other nodes take over";
    cluster.wait_log(1, went);
    cluster.restart(2);
    wait_until("a node that is only run serves the cluster's domain", Duration::from_secs(30), || {
        (addresses(dig(&cluster, &["@10.77.0.2", "+short", "radio.test", "A"])) == everyone).then_some(())
    });
    // Regression check: the leader used to log up to ten openraft lines per second while a node was down.
    cluster.wait_log(1, "host2 is reachable again after ");
    let log = cluster.log(1);
    let since: Vec<_> = log.lines().skip_while(|line| !line.contains(went)).collect();
    assert!(since.len() < 10 && !log.contains("openraft"), "{}", since.join("\n"));
    let apex = || addresses(dig(&cluster, &["@10.77.0.1", "+short", "radio.test", "A"]));
    wait_until("all three in the apex", Duration::from_secs(10), || (apex() == everyone).then_some(()));
    cluster.testbed.script(&["unplug", "3"]);
    let has_left = || (apex() == everyone[..2]).then_some(());
    let (_, took) = wait_until("the silent node leaves the apex", Duration::from_secs(10), has_left);
    println!("a node that lost its power left DNS after {took:?}");
}
