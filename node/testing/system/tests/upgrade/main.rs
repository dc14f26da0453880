//! Runs the binaries of earlier releases together with the current build. `scripts/test upgrade` runs these tests as
//! root, and so does the long tier.

mod all_at_once;
mod broadcast;
mod rolling;

use std::path::{Path, PathBuf};

use autoradio_system::{
    Cluster,
    release::{Release, interface, wait_healthy},
};

/// Each release with the folder of its binaries. `AUTORADIO_EARLIER_BIN_DIRS` has one folder per line, in the order of
/// `scripts/releases.txt`.
fn releases() -> Vec<(Release, PathBuf)> {
    let folders = std::env::var("AUTORADIO_EARLIER_BIN_DIRS").expect("run these tests with scripts/test upgrade");
    let releases = Release::all();
    assert_eq!(folders.lines().count(), releases.len(), "one folder per release");
    releases.into_iter().zip(folders.lines().map(PathBuf::from)).collect()
}

/// A healthy cluster in which every node runs the given binaries under a service manager.
fn old_cluster(hosts: usize, binaries: &Path) -> Cluster {
    println!("{hosts} nodes of {}", binaries.display());
    let mut cluster = Cluster::idle(hosts, &["--icecast", "off"]);
    for n in 1..=hosts {
        cluster.install(n, Some(binaries.to_owned()));
        cluster.supervise(n);
    }
    cluster.form(hosts);
    (1..=hosts).for_each(|n| wait_healthy(&cluster, n));
    cluster
}

#[test]
#[ignore = "needs root, network namespaces and earlier releases"]
fn radioctl_of_each_release_works_with_a_current_node() {
    releases().iter().for_each(|(release, binaries)| interface::check_old_radioctl(release, binaries));
}
