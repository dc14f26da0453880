//! The testbed itself: its wide-area links, and its cleanup after a killed test.

use std::{
    io::{BufRead, BufReader, Read},
    net::{TcpListener, TcpStream, UdpSocket},
    os::unix::process::CommandExt,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use autoradio_system::{Host, Link, Testbed, wait_until};
use rustix::process::{Pid, Signal, kill_process_group};

/// The environment variable that marks the child copy of this test, which the parent kills.
const VICTIM: &str = "AUTORADIO_TEST_VICTIM";
const SOON: Duration = Duration::from_secs(30);

fn victim() {
    let testbed = Testbed::up(1);
    let job = testbed.spawn(Host::Node(1), "job.log", &["sh", "-c", "echo there; exec sleep 600"]);
    wait_until("it is on its host", SOON, || testbed.log("job.log").contains("there").then_some(()));
    println!("\njob {}", job.pid());
    std::io::stdin().read_to_end(&mut Vec::new()).expect("its input can be read");
}

/// Regression test: processes left by a test that timed out made all later tests time out.
#[test]
#[ignore = "needs root and network namespaces"]
fn what_a_killed_test_has_started_ends_with_it() {
    if std::env::var_os(VICTIM).is_some() {
        return victim();
    }
    let folder = tempfile::tempdir().unwrap();
    let mut line = Command::new(std::env::current_exe().unwrap());
    line.args(["--ignored", "--nocapture", "what_a_killed_test"]).env(VICTIM, "1").env("TMPDIR", folder.path());
    let mut test = line.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut said = BufReader::new(test.stdout.take().unwrap()).lines().map_while(Result::ok);
    let job = said.find_map(|line| line.strip_prefix("job ").map(str::to_owned)).expect("it has started its job");
    // An exited process has no `exe` link, even while it is a zombie.
    let runs = || Path::new(&format!("/proc/{job}/exe")).exists();
    let host = format!("/run/netns/autoradio-{}n0-switch", test.id());
    assert!(runs() && Path::new(&host).exists());

    kill_process_group(Pid::from_child(&test), Signal::KILL).unwrap();
    test.wait().unwrap();
    wait_until("its job and its testbed are gone", SOON, || (!runs() && !Path::new(&host).exists()).then_some(()));
}

/// A UDP socket on a host. The calling thread stays on that host.
fn socket_on(testbed: &Testbed, host: Host) -> UdpSocket {
    testbed.enter(host);
    UdpSocket::bind((host.ip(), 0)).expect("a free port")
}

/// The time that one datagram takes, or `None` if it does not arrive within `timeout`.
fn transit(from: &UdpSocket, to: &UdpSocket, timeout: Duration) -> Option<Duration> {
    let start = Instant::now();
    from.send_to(b"x", to.local_addr().expect("it is bound")).expect("a route to the host");
    to.set_read_timeout(Some(timeout)).expect("the timeout is not zero");
    to.recv(&mut [0]).ok().map(|_| start.elapsed())
}

/// The test checks only lower bounds on the delays, because a busy machine can add any delay.
#[test]
#[ignore = "needs root and network namespaces"]
fn links_are_delayed_and_stalled_and_stay_so_after_faults() {
    let testbed = Testbed::up(3);
    let hosts = [Host::Node(1), Host::Node(2), Host::Node(3), Host::Client];
    let [one, two, three, client] = hosts.map(|host| socket_on(&testbed, host));
    let link = Link { rtt_ms: 120, jitter_ms: 10, loss_percent: 0.0 };
    let least = Duration::from_millis(50);
    for host in [Host::Node(1), Host::Node(2), Host::Client] {
        testbed.delay(host, link);
    }
    for (from, to) in [(&one, &two), (&one, &three), (&three, &one), (&client, &three), (&one, &client)] {
        assert!(transit(from, to, SOON).unwrap() >= least, "{from:?} to {to:?}");
    }

    for fault in ["cut", "unplug"] {
        testbed.script(&[fault, "1"]);
        testbed.delay(Host::Node(1), link);
        assert_eq!(transit(&one, &two, 4 * least), None, "after {fault}");
        testbed.script(&["heal"]);
        assert!(transit(&one, &three, SOON).unwrap() >= least, "after {fault} and heal");
    }

    let (start, stall) = (Instant::now(), Duration::from_millis(500));
    testbed.stall(Host::Client, stall);
    transit(&client, &one, SOON).expect("a stall loses nothing");
    assert!(start.elapsed() >= stall);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn a_lossy_link_drops_its_share_and_keeps_the_order() {
    let testbed = Testbed::up(2);
    let [one, two] = [1, 2].map(|n| socket_on(&testbed, Host::Node(n)));
    transit(&one, &two, SOON).expect("ARP resolves the address");
    testbed.delay(Host::Node(1), Link { rtt_ms: 40, jitter_ms: 20, loss_percent: 50.0 });
    one.connect(two.local_addr().unwrap()).unwrap();
    (0..200).for_each(|n| assert_eq!(one.send(&[n]).unwrap(), 1));
    // Send many end markers, so that at least one arrives despite the packet loss.
    (0..40).for_each(|_| assert_eq!(one.send(&[u8::MAX]).unwrap(), 1));

    two.set_read_timeout(Some(SOON)).unwrap();
    let receive = || {
        let mut number = [0];
        two.recv(&mut number).unwrap();
        number[0]
    };
    let received: Vec<u8> = std::iter::repeat_with(receive).take_while(|&n| n != u8::MAX).collect();
    // The expected count is 100. Allow seven standard deviations on either side.
    assert!((50..=150).contains(&received.len()) && received.is_sorted(), "{received:?}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn forced_cubic_overrides_what_a_program_asks_for() {
    let testbed = Testbed::up(2);
    testbed.force_cubic();
    testbed.enter(Host::Node(1));
    let listener = TcpListener::bind((Host::Node(1).ip(), 0)).unwrap();
    for host in [Host::Node(2), Host::Client] {
        testbed.enter(host);
        let outgoing = TcpStream::connect_timeout(&listener.local_addr().unwrap(), SOON).unwrap();
        for stream in [outgoing, listener.accept().unwrap().0] {
            let socket = socket2::SockRef::from(&stream);
            assert!(socket.set_tcp_congestion(b"reno").is_err());
            assert!(socket.tcp_congestion().unwrap().starts_with(b"cubic"));
        }
    }
}
