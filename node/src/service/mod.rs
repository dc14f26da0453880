//! The system service features of `autoradio-node run`: reporting its status and applying changed configuration files.

mod addresses;
mod files;
mod idle_ports;
mod mistakes;
mod status;

use std::{os::unix::fs::MetadataExt, path::Path};

pub(crate) use status::waiting;

use crate::daemon::Daemon;

/// The service's `StateDirectory=`.
const DATA_DIR: &str = "/var/lib/autoradio";

/// Starts the service's background tasks. They run until the daemon stops.
pub(crate) fn start(daemon: &Daemon) {
    daemon.supervisor().supervise("service tasks", daemon.clone(), |daemon, stop| {
        Box::pin(async move {
            let all = async {
                tokio::join!(
                    files::follow(daemon, files::Mode::Apply),
                    addresses::follow(daemon),
                    status::show(daemon),
                    idle_ports::refuse(daemon)
                )
            };
            stop.run_until_cancelled(all).await;
        })
    });
}

/// Starts only the tasks that watch the configuration files and the machine's address. Used when the daemon was started
/// by `init` or `join`.
pub(crate) fn report_mistakes(daemon: &Daemon) {
    daemon.supervisor().supervise("configuration check", daemon.clone(), |daemon, stop| {
        Box::pin(async move {
            let both = async { tokio::join!(files::follow(daemon, files::Mode::Report), addresses::follow(daemon)) };
            stop.run_until_cancelled(both).await;
        })
    });
}

/// Prevents root from running the daemon in the service's directory. The service could not read the files that root
/// creates.
pub(crate) fn refuse_root(data_dir: &Path) -> anyhow::Result<()> {
    let is_the_services = data_dir == Path::new(DATA_DIR) && data_dir.metadata().is_ok_and(|dir| dir.uid() != 0);
    anyhow::ensure!(
        !(is_the_services && rustix::process::geteuid().is_root()),
        "{DATA_DIR} belongs to the systemd service, which cannot read files created by root. Start the service \
         first: systemctl start autoradio-node"
    );
    Ok(())
}
