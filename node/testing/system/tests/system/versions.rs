//! Every kind of command leads to the same state on all members, whichever member is the leader and whichever receives
//! the command.
//!
//! `scripts/test upgrade` runs the same commands on clusters that include the latest release.

use autoradio_system::{
    Cluster,
    release::workload::{every_command, move_leader, wait_alike},
};

#[test]
#[ignore = "needs root and network namespaces"]
fn members_stay_alike_through_commands_restarts_and_leader_changes() {
    let mut cluster = Cluster::up(3);
    for n in 1..=2 {
        every_command(&cluster, n + 1, n);
        wait_alike(&cluster, 3);
        assert_eq!(cluster.terminate(n), 0);
        cluster.restart(n);
        wait_alike(&cluster, 3);
        move_leader(&cluster, 3, 3);
    }
}
