//! Authentication of peers and clients, tested with real processes and Debian's openssl, curl and etcdctl.

use std::time::Duration;

use autoradio_system::{Cluster, Host, OwnCa, TIMEOUT, own_etc, wait_until};

/// Runs a program on the client host. Returns its exit code and all of its output.
fn at_client(cluster: &Cluster, line: &[&str]) -> (i32, String) {
    let output = cluster.testbed.exec(Host::Client, line);
    let text = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    (output.status.code().unwrap_or(-1), text)
}

/// What `etcdctl member add` prints for the new member's environment.
fn member_add(cluster: &Cluster, n: usize) -> Vec<String> {
    let (name, url) = (format!("host{n}"), format!("--peer-urls=http://{}:2380", Host::Node(n).ip()));
    let (code, out, err) = cluster.exec(1, &["env", "ETCDCTL_API=3", "etcdctl", "member", "add", &name, &url]);
    assert_eq!(code, 0, "{out}{err}");
    let variables = out.lines().filter(|line| line.starts_with("ETCD_")).map(|line| line.replace('"', ""));
    std::iter::once("env".to_owned()).chain(variables).collect()
}

/// Three nodes, set up with etcd's variables and `etcdctl member add`. The last is added after `auth enable`.
fn cluster_by_etcd_steps() -> Cluster {
    let mut cluster = Cluster::idle(3, &["--icecast", "off", "--trusted-networks", "10.77.0.2"]);
    let first =
        ["env", "ETCD_INITIAL_CLUSTER=host1=http://10.77.0.1:2380", "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379"];
    cluster.set_command_prefix(1, first.map(str::to_owned).to_vec());
    cluster.restart(1);
    wait_until("a cluster of one", TIMEOUT, || (cluster.status(1)["quorum"] == true).then_some(()));
    for n in [2, 3] {
        if n == 3 {
            only_local_administrators_need_no_login(&cluster);
            let _ = cluster.radioctl_ok(1, &["auth", "enable"]);
        }
        let words = member_add(&cluster, n);
        cluster.set_command_prefix(n, words);
        cluster.restart(n);
        cluster.wait_voters(1, n);
    }
    cluster
}

fn only_local_administrators_need_no_login(cluster: &Cluster) {
    let read = |host, prefix: &[&str], address: &str| {
        let url = format!("http://{address}:2379/v3/kv/range");
        let output =
            cluster.testbed.exec(host, &[prefix, &["curl", "--silent", "--data", r#"{"key":"YQ=="}"#, &url]].concat());
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    let nobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];
    for address in ["127.0.0.1", "10.77.0.1"] {
        assert!(read(Host::Node(1), &[], address).contains("revision"));
        assert!(read(Host::Node(1), &nobody, address).contains("trusted-networks"));
    }
    assert!(read(Host::Client, &[], "10.77.0.1").contains("trusted-networks"));
    assert!(read(Host::Node(2), &nobody, "10.77.0.1").contains("revision"), "that host is trusted");
}

/// Calls host1's peer service over TLS in host2's name, optionally with a certificate and key. Returns curl's exit code
/// and output.
fn call_peer(cluster: &Cluster, method: &str, pair: Option<(&str, &str)>) -> (i32, String) {
    let url = format!("https://{}:2380/autoradio.peer.v1.{method}", Host::Node(1).ip());
    let mut line = vec!["curl", "--silent", "--show-error", "--insecure", "--max-time", "3", "--http2", "--include"];
    line.extend(["--header", "content-type: application/grpc", "--header", "te: trailers"]);
    let status = cluster.status(2);
    let id = |name: &str| cluster.member(2, name)["id"].as_str().unwrap_or_default().to_owned();
    let identity_headers = [
        format!("autoradio-cluster: {}", status["cluster_id"].as_str().unwrap_or_default()),
        format!("autoradio-target: {}", id("host1")),
        format!("autoradio-sender: {}", id("host2")),
    ];
    line.extend(identity_headers.iter().flat_map(|header| ["--header", header.as_str()]));
    if let Some((cert, key)) = pair {
        line.extend(["--cert", cert, "--key", key]);
    }
    // Send no body. The node rejects a caller before it reads the body, and curl fails if the response arrives during
    // the upload.
    line.extend(["--request", "POST", &url]);
    at_client(cluster, &line)
}

/// A node's own certificate and key, as files.
fn pair_of(cluster: &Cluster, n: usize) -> (String, String) {
    let text = std::fs::read_to_string(cluster.data_dir(n).join("tls/node.json")).expect("the node has a certificate");
    let stored: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    let [cert, key] = ["certificate", "key"].map(|what| {
        let file = cluster.testbed.folder("pairs").join(format!("host{n}.{what}"));
        std::fs::write(&file, stored[what].as_str().expect("PEM")).expect("a file in the testbed's folder");
        file.display().to_string()
    });
    (cert, key)
}

/// The peer port rejects TLS 1.2, another CA's certificate and another node's certificate. Without a certificate, only
/// joining is allowed.
fn strangers_are_refused(cluster: &Cluster) {
    let peer = format!("{}:2380", Host::Node(1).ip());
    let (code, message) = at_client(cluster, &["timeout", "3", "openssl", "s_client", "-tls1_2", "-connect", &peer]);
    assert!(code != 0 && message.contains("alert protocol version"), "{code} {message}");
    let eve = OwnCa::make(&cluster.testbed.folder("eve"));
    eve.certify("eve", "DNS:host2");
    let (code, message) = call_peer(cluster, "Peer/Raft", Some((&eve.path("eve.pem"), &eve.path("eve.key"))));
    // curl may notice the rejection during the handshake, a write or a read.
    assert!([35, 55, 56].contains(&code) && !message.contains("grpc-status"), "another CA's: {code} {message}");
    let refused = |what: &str, message: &str| message.contains(what);
    let (code, message) = call_peer(cluster, "Peer/Raft", None);
    assert!(code == 0 && refused("grpc-status: 16", &message), "without a certificate: {code} {message}");
    for (n, other) in [(3, true), (2, false)] {
        let (cert, key) = pair_of(cluster, n);
        let (code, message) = call_peer(cluster, "Peer/Raft", Some((&cert, &key)));
        assert!(code == 0 && refused("grpc-status: 7", &message) == other, "host{n}'s certificate: {code} {message}");
        assert!(!refused("grpc-status: 16", &message), "{message}");
    }
    let (code, message) = call_peer(cluster, "Join/Join", None);
    assert!(code == 0 && !refused("grpc-status: 16", &message), "joining is asked without one: {code} {message}");
    cluster.wait_log(1, "rejected a connection to the peer port");
    cluster.wait_log(1, "has the certificate of");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn etcd_steps_end_in_a_cluster_that_rejects_strangers() {
    let mut cluster = cluster_by_etcd_steps();
    (1..=3).for_each(|n| assert!(!cluster.accepts_plaintext(n)));
    let message = cluster.radioctl_ok(2, &["cluster", "secure"]);
    assert!(message.contains("All 3 nodes now use TLS"), "{message}");

    strangers_are_refused(&cluster);
    // The node restarts with TLS, although its environment still has the plain URLs.
    assert_eq!(cluster.terminate(1), 0);
    cluster.restart(1);
    cluster.wait_healthy(1);
    assert!(!cluster.accepts_plaintext(1));
    let _ = cluster.token_file(3, "after");
}

/// Runs etcdctl over TLS on the client host, with the certificate for `name` if one is given.
fn etcdctl_tls(cluster: &Cluster, ca: &OwnCa, name: Option<&str>, words: &[&str]) -> (i32, String) {
    let cacert = ca.path("ca.pem");
    let mut line = vec!["env", "ETCDCTL_API=3", "etcdctl", "--endpoints=https://10.77.0.1:2379", "--cacert", &cacert];
    line.extend(["--command-timeout=3s", "--dial-timeout=2s"]);
    let files = name.map(|name| [ca.path(&format!("{name}.pem")), ca.path(&format!("{name}.key"))]);
    if let Some([cert, key]) = &files {
        line.extend(["--cert", cert, "--key", key]);
    }
    line.extend(words);
    at_client(cluster, &line)
}

/// The serial number of the client port's certificate.
fn serial_shown(cluster: &Cluster) -> String {
    let script = "openssl s_client -connect 10.77.0.1:2379 </dev/null 2>/dev/null | openssl x509 -noout -serial";
    at_client(cluster, &["timeout", "5", "bash", "-c", script]).1
}

#[test]
#[ignore = "needs root and network namespaces"]
fn private_ca_certificates_are_required_served_and_reloaded() {
    const REACHED_AT: &str = "DNS:localhost,DNS:host1,IP:127.0.0.1,IP:10.77.0.1";
    let mut cluster = Cluster::idle(1, &["--icecast", "off", "--listen-client-urls", "https://0.0.0.0:2379"]);
    let etc = cluster.testbed.folder("etc1");
    let (ca, eve) = (OwnCa::make(&cluster.testbed.folder("ca")), OwnCa::make(&cluster.testbed.folder("eve")));
    ca.certify("host1", REACHED_AT);
    ca.certify("anna", "DNS:anna");
    eve.certify("eve", "DNS:eve");
    std::fs::copy(eve.path("eve.pem"), ca.path("eve.pem")).expect("a copy");
    std::fs::copy(eve.path("eve.key"), ca.path("eve.key")).expect("a copy");
    ca.install("host1", &etc);
    cluster.set_command_prefix(1, own_etc(&etc, ""));
    cluster.init();

    let (code, message) = etcdctl_tls(&cluster, &ca, Some("anna"), &["put", "k", "v"]);
    assert!(code == 0 && message.contains("OK"), "{code} {message}");
    for stranger in [None, Some("eve")] {
        let (code, message) = etcdctl_tls(&cluster, &ca, stranger, &["put", "k", "w"]);
        assert!(code != 0 && !message.contains("OK"), "{stranger:?}: {code} {message}");
    }
    let (code, message) = at_client(&cluster, &["curl", "--silent", "--max-time", "3", "http://10.77.0.1:2379/health"]);
    assert!(code == 0 && message.contains("an HTTP request to an HTTPS server"), "no plain client: {code} {message}");
    // radioctl finds the same files by default. On the client host they are missing, so it has no certificate.
    let program = autoradio_system::program("radioctl").display().to_string();
    let line = [program.as_str(), "--server", "host1", "status"];
    let (code, out, err) = cluster.exec(1, &line);
    assert_eq!(code, 0, "{out}{err}");
    let cacert = ca.path("ca.pem");
    let (code, message) = at_client(&cluster, &[&line[..], &["--cacert", &cacert]].concat());
    assert!(code != 0, "radioctl without a certificate: {code} {message}");

    // New connections get a renewed certificate without a restart.
    let (before, pid) = (serial_shown(&cluster), cluster.pid(1));
    assert!(before.starts_with("serial="), "{before}");
    ca.certify("host1", REACHED_AT);
    ca.install("host1", &etc);
    let (_, took) = wait_until("the new certificate", TIMEOUT, || {
        let shown = serial_shown(&cluster);
        (shown != before && shown.starts_with("serial=")).then_some(())
    });
    println!("a certificate that was exchanged is shown after {took:?}");
    assert_eq!(cluster.pid(1), pid);
    let (code, message) = etcdctl_tls(&cluster, &ca, Some("anna"), &["get", "k", "--print-value-only"]);
    assert!(code == 0 && message.trim() == "v", "nobody else has written: {code} {message}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn token_admits_one_node_and_none_after_expiry_or_revocation() {
    let mut cluster = Cluster::idle(3, &["--icecast", "off"]);
    cluster.init();
    let token = cluster.token_file(1, "one");
    let join = ["join", "host1", "--token-file", token.to_str().expect("a plain path")];
    [2, 3].into_iter().for_each(|n| cluster.start(n, &join));
    let late = [2, 3].into_iter().find(|&n| {
        let settled = || {
            let message = cluster.log(n);
            if message.contains("joined in") { Some(false) } else { message.contains("token was used").then_some(true) }
        };
        wait_until("it is let in or not", TIMEOUT, settled).0
    });
    let late = late.expect("one of the two is refused");
    assert_eq!(cluster.wait_exit(late), 1, "{}", cluster.log(late));
    cluster.wait_voters(1, 2);
    let tokens = cluster.json(1, &["token", "list"]);
    assert_eq!(tokens.pointer("/tokens/0/state"), Some(&"used".into()), "{tokens}");

    // Try a revoked token, an expired token, and a token on the command line.
    let revoked = cluster.token_file(1, "revoked");
    let tokens = cluster.json(1, &["token", "list"]);
    let id = tokens.pointer("/tokens/1/id").and_then(serde_json::Value::as_str).expect("its number").to_owned();
    let _ = cluster.radioctl_ok(1, &["token", "revoke", &id]);
    let short = cluster.testbed.folder("tokens").join("short");
    std::fs::write(&short, cluster.radioctl_ok(1, &["token", "create", "--ttl", "1ms"])).expect("a token's file");
    // Tokens expire by the clock of most voters, which can shift by a few milliseconds when a voter joins.
    std::thread::sleep(Duration::from_secs(1));
    for (file, words) in [(revoked, "the join token was revoked"), (short, "the join token expired")] {
        cluster.start(late, &["join", "host1", "--token-file", file.to_str().expect("a plain path")]);
        assert_eq!(cluster.wait_exit(late), 1);
        assert!(cluster.log(late).contains(words), "{words}: {}", cluster.log(late));
    }
    let secret = std::fs::read_to_string(cluster.token_file(1, "argv")).expect("a token");
    cluster.start(late, &["join", "host1", secret.trim()]);
    assert_eq!(cluster.wait_exit(late), 1);
    assert!(cluster.log(late).contains("do not put a join token in the command line"), "{}", cluster.log(late));
    cluster.join(late);
    cluster.wait_voters(1, 3);
}
