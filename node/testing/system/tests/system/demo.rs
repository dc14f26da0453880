//! Runs the demo without a terminal.

use std::collections::BTreeSet;

use autoradio_system::{Host, Testbed, program};

#[test]
#[ignore = "needs root and network namespaces"]
fn the_demo_ends_by_itself_and_says_what_a_kill_cost() {
    // The demo uses fixed ports, so it needs its own host.
    let testbed = Testbed::up(1);
    let binary = program("autoradio-node");
    let line = ["timeout", "150", binary.to_str().expect("a plain path"), "demo", "--seconds", "24"];
    let output = testbed.exec(Host::Node(1), &line);
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{}: {printed}{}", output.status, String::from_utf8_lossy(&output.stderr));
    let mut lines = printed.lines().rev();
    let (sum, last) = (lines.next().expect("a line"), lines.next().expect("a line before it"));
    println!("{last}\n{sum}");
    assert!(last.contains("killed node") && last.contains("no origin for "), "{last}");
    assert!(sum.starts_with("1 node died; "), "{sum}");
    // `k` killed the node that played the station, and the listener's buffer never ran empty.
    let station = sum.split("/radio.mp3 played ").nth(1).and_then(|rest| rest.split_once(" s without interruption"));
    assert!(station.is_some_and(|(played, _)| played.parse::<f64>().is_ok_and(|played| played > 20.0)), "{printed}");
    let titles: BTreeSet<_> =
        printed.split(['|', '\n']).filter_map(|part| part.split("now playing: ").nth(1)).collect();
    assert!(titles.iter().filter(|title| title.contains(" - ")).count() > 1, "{titles:?}");
    for mount in ["/demo.mp3", "/demo.opus"] {
        let of_mount = |part: &&str| part.trim_start().starts_with(mount);
        let heard = last.split('|').find(of_mount).unwrap_or_else(|| panic!("{mount}: {last}"));
        let seconds = |before: &str| -> f64 {
            let after = heard.split(before).nth(1).and_then(|rest| rest.split_whitespace().next());
            after.and_then(|n| n.parse().ok()).unwrap_or_else(|| panic!("{before}: {heard}"))
        };
        // The demo runs for 24 s. The killed node had less than a second of audio that it had not replicated.
        assert!(seconds("played ") > 10.0, "{heard}");
        assert!(seconds("lost ") <= 1.0, "{heard}");
        assert!(seconds("repeated ") < 0.01, "{heard}");
        assert!(heard.contains("reconnected 0x"), "{heard}");
    }
}
