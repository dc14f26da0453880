//! Finds out whether the daemon's next start would fail, without changing anything.

use std::{
    ffi::OsString,
    io::ErrorKind,
    net::SocketAddr,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use autoradio_cluster::server;
use autoradio_runtime::socket_unit;
use autoradio_text::sanitize;
use tokio::{process::Command, task::spawn_blocking, time::timeout};

use crate::{
    config::{self, Config, ProgramMode},
    context::Context,
    daemon::identity,
    entry::USAGE_ERROR,
};

/// It covers three lookups of the host name, and stays below the time that systemd grants for each attempt.
const CHECK_TIMEOUT: Duration = Duration::from_secs(20);
/// The reason goes into every load report.
const REASON_CHARS_MAX: usize = 500;

/// The file from which this process was started.
pub(crate) struct Program(Option<(PathBuf, u64)>);

fn inode(path: &Path) -> Option<u64> {
    path.metadata().ok().map(|metadata| metadata.ino())
}

impl Program {
    /// Call this at the start, before an upgrade can replace the file.
    pub(crate) fn running() -> Self {
        Self(std::env::current_exe().ok().and_then(|path| Some((path.clone(), inode(&path)?))))
    }

    fn replacement(&self) -> Option<&Path> {
        self.0.as_ref().filter(|(path, started)| inode(path) != Some(*started)).map(|(path, _)| path.as_path())
    }
}

/// Why the next start would fail, if that is known.
pub(crate) async fn failure(program: &Program, context: &Context) -> Option<String> {
    let (running, own_ports) = (context.config.clone(), own_ports(context));
    let check = async {
        let replacement = program.replacement();
        if let Some(path) = replacement {
            ask(path).await?;
        }
        match (spawn_blocking(config::reload).await, replacement) {
            (Ok(Ok(next)), _) => {
                spawn_blocking(move || check_after(&next, &running, &own_ports)).await.unwrap_or(Ok(()))
            }
            (Ok(Err(reason)), None) => Err(reason),
            // Another version has other options, so only its own verdict counts.
            (Ok(Err(_)), Some(_)) | (Err(_), _) => Ok(()),
        }
    };
    let checked = timeout(CHECK_TIMEOUT, check).await;
    let reason = checked.unwrap_or_else(|_| Err(format!("the check took longer than {CHECK_TIMEOUT:?}"))).err()?;
    Some(sanitize::line(&reason).chars().take(REASON_CHARS_MAX).collect())
}

/// Lets a newly installed program check the configuration. That also shows whether it can run at all.
async fn ask(program: &Path) -> Result<(), String> {
    let words: Vec<OsString> = std::env::args_os().skip(1).collect();
    let options = words.split_first().filter(|(command, _)| *command == "run").map(|(_, options)| options);
    let mut command = Command::new(program);
    command.args(["check-config", "--"]).args(options.unwrap_or_default()).stdin(Stdio::null()).kill_on_drop(true);
    for name in ["NOTIFY_SOCKET", "WATCHDOG_USEC", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES"] {
        command.env_remove(name);
    }
    let output = command.output().await.map_err(|error| format!("cannot run {}: {error}", program.display()))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    // A downgrade installs a program that lacks the command.
    let is_unknown = output.status.code() == Some(USAGE_ERROR.into()) && errors.contains("'check-config'");
    if output.status.success() || is_unknown {
        return Ok(());
    }
    let reason = errors.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("no message");
    Err(format!(
        "the new {} fails ({}): {}",
        program.display(),
        output.status,
        reason.trim_start_matches("autoradio-node: ")
    ))
}

/// Checks what only the running node can know: that the next one finds its data, and gets its new ports.
fn check_after(next: &Config, running: &Config, own_ports: &[u16]) -> Result<(), String> {
    config::check_machine(next)?;
    if next.data_dir != running.data_dir && !matches!(identity::on_disk(next), Ok(Some(_))) {
        let (new, old) = (next.data_dir.display(), running.data_dir.display());
        return Err(format!("data-dir {new} does not hold this node's data; stop the node, and move {old} there"));
    }
    for (option, address) in next.required_addresses().filter(|(_, address)| !own_ports.contains(&address.port())) {
        try_port(address).map_err(|error| format!("--{option}: cannot listen on {address}: {error}"))?;
    }
    Ok(())
}

/// The ports that become free when this process and its Icecast exit.
fn own_ports(context: &Context) -> Vec<u16> {
    let (config, extra) = (&context.config, context.http.extra_ports.ports());
    let icecast = (config.icecast != ProgramMode::Off).then_some(config.icecast_listen);
    let required = config.required_addresses().map(|(_, address)| address);
    let own = required.chain(socket_unit::addresses()).chain(config.https.listen.iter().copied()).chain(icecast);
    own.map(|address| address.port()).chain(extra).collect()
}

fn try_port(address: SocketAddr) -> std::io::Result<()> {
    match server::bind(address) {
        Err(error) if matches!(error.kind(), ErrorKind::AddrInUse | ErrorKind::PermissionDenied) => Err(error),
        _ => Ok(()),
    }
}
