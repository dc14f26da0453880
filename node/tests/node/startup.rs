//! Starts the daemon while its predecessor is still exiting, while a port is in use, and while a cluster is being
//! recreated.

use std::{fs, net::TcpListener, os::unix::net::UnixStream, time::Instant};

use autoradio_launcher::LoopbackNode;
use rustix::process::Signal;

use crate::support::NODE;

/// Regression test: the exiting node removed its successor's socket, so radioctl reported that no node was running.
#[test]
fn new_process_waits_for_its_predecessor_and_keeps_its_socket() {
    let node = LoopbackNode::new(NODE, "one");
    let mut old = node.start("init");
    node.wait_log("created; this node: one");
    node.wait_healthy();
    for _ in 0..3 {
        old.signal(Signal::TERM);
        let new = node.start("run");
        assert!(old.wait_exit().success());
        node.wait_healthy();
        assert!(UnixStream::connect(node.dir.path().join("admin")).is_ok());
        old = new;
    }
}

/// Regression test: the node created the cluster before it failed, so the next `init` reported an existing cluster.
#[test]
fn port_in_use_is_reported_with_its_owner_before_anything_is_created() {
    let node = LoopbackNode::new(NODE, "one");
    for port in [node.http, node.clients, node.peers] {
        let taken = TcpListener::bind(port).unwrap();
        assert!(!node.start("init").wait_exit().success());
        let log = node.log();
        let last = log.lines().last().unwrap_or_default();
        assert!(
            last.contains(&port.to_string()) && last.contains(&format!("(process {})", std::process::id())),
            "{log}"
        );
        drop(taken);
    }
    let _process = node.start("init");
    node.wait_healthy();
    node.wait_log("created; this node: one");
}

/// Regression test: one node created a cluster and waited for the others, while they waited to be admitted to it.
#[test]
fn static_cluster_can_be_wiped_and_recreated_node_by_node() {
    let rounds = std::env::var("AUTORADIO_ROUNDS").map_or(2, |rounds| rounds.parse().unwrap());
    let nodes = LoopbackNode::cluster(NODE, 3);
    let mut processes: Vec<_> = nodes.iter().map(|node| node.start("run")).collect();
    nodes.iter().for_each(LoopbackNode::wait_healthy);
    for round in 0..rounds {
        let began = Instant::now();
        for (node, process) in nodes.iter().zip(&mut processes) {
            process.signal(if round % 2 == 0 { Signal::KILL } else { Signal::TERM });
            process.wait_exit();
            fs::remove_dir_all(node.dir.path().join("data")).unwrap();
            *process = node.start("run");
        }
        nodes.iter().for_each(LoopbackNode::wait_healthy);
        println!("round {round}: {:?}", began.elapsed());
    }
}
