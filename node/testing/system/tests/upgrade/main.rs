//! Runs the binaries of the latest release together with the current build. `scripts/test upgrade` runs these tests as
//! root, and so does the long tier.

mod all_at_once;
mod broadcast;
mod rolling;

use std::path::PathBuf;

use autoradio_system::{Cluster, release::wait_healthy};

/// The folder of the release's binaries.
fn old_binaries() -> PathBuf {
    std::env::var_os("AUTORADIO_EARLIER_BIN_DIR").expect("run these tests with scripts/test upgrade").into()
}

/// A healthy cluster in which every node runs the release under a service manager.
fn old_cluster(hosts: usize) -> Cluster {
    let mut cluster = Cluster::idle(hosts, &["--icecast", "off"]);
    for n in 1..=hosts {
        cluster.install(n, Some(old_binaries()));
        cluster.supervise(n);
    }
    cluster.form(hosts);
    (1..=hosts).for_each(|n| wait_healthy(&cluster, n));
    cluster
}
