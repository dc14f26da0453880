//! `doctor --report`: one text file without secrets, for a bug report.
//!
//! A part that cannot be read is replaced by the reason, because the report matters most when the daemon is down.

mod scrub;
mod settings;

use std::{
    fs::{self, File},
    io::{self, Write},
    net::IpAddr,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use autoradio_proto::admin::{StatusReply, StatusRequest};
use autoradio_text::sanitize;
use jiff::Timestamp;
use serde_json::json;
use tokio::{process::Command, time::timeout};

use crate::{
    base::{
        error::{CliError, Effect},
        output::{Output, OutputStyle},
        session::{Admin, Outcome, Session},
    },
    cluster,
};

/// Enough for the last start and the hours after it, and small enough to read before it is sent.
const LOG_LINES_MAX: usize = 2_000;
/// journalctl can be slow on a large journal.
const JOURNAL_TIMEOUT: Duration = Duration::from_secs(20);

/// A part's heading, and its text or the reason why it is missing.
type Part = (&'static str, Result<String, String>);

impl Session {
    /// Writes the report to `file`, or to a new file in the current folder.
    pub(super) async fn bug_report(&self, file: Option<&Path>, resolver: Option<IpAddr>) -> Result<Outcome, CliError> {
        let now = Timestamp::now();
        let default_name = || PathBuf::from(format!("autoradio-report-{}.txt", now.strftime("%Y%m%d-%H%M%S")));
        let path = file.map_or_else(default_name, Path::to_path_buf);
        let parts = self.report_parts(resolver).await;
        write_new(&path, &compose(now, &parts))?;

        let missing = parts.iter().filter_map(|(heading, text)| Some((*heading, text.as_ref().err()?)));
        let missing: Vec<_> = missing.map(|(heading, reason)| (heading, scrub::text(reason))).collect();
        let name = path.to_string_lossy();
        let to_text = || {
            let notes =
                missing.iter().map(|(heading, reason)| format!("! The part \"{heading}\" is missing: {reason}\n"));
            format!(
                "{}Wrote {}.\nIt has no passwords, tokens or keys, but it names your domain, mounts and DJs.\n\
                 Read it before you attach it to a bug report.\n",
                notes.collect::<String>(),
                sanitize::line(&name)
            )
        };
        let headings: Vec<_> = missing.iter().map(|(heading, _)| heading).collect();
        Ok(self.format_outcome(to_text, || json!({"report": name, "missing": headings})))
    }

    async fn report_parts(&self, resolver: Option<IpAddr>) -> [Part; 6] {
        // A wrapped or truncated line could split a URL, so that the scrubber does not recognize its rest.
        let style = OutputStyle { width: None, colour: false };
        let plain = Self { output: Output::Table, style, ..self.clone() };
        let status = async |mut admin: Admin| admin.status(StatusRequest {}).await;
        let (checks, status, cluster, station, log) = tokio::join!(
            plain.doctor(resolver),
            plain.call("status", Effect::Reads, status),
            plain.settings(),
            plain.exported(),
            journal(),
        );
        // A rejection may name a person.
        let status = status.map(|reply| StatusReply { rejected_sources: Vec::new(), ..reply });
        let reason = |error: CliError| error.to_string();
        [
            ("This machine", Ok(machine())),
            ("Checks", checks.map(|outcome| outcome.text).map_err(reason)),
            ("Status", status.map(|reply| cluster::render::status(&reply, style, None)).map_err(reason)),
            ("Cluster settings", cluster.map(|outcome| outcome.text).map_err(reason)),
            ("Mounts, playlists and alerts", station.map(settings::without_free_text).map_err(reason)),
            ("Log of this machine", log),
        ]
    }
}

fn compose(now: Timestamp, parts: &[Part]) -> String {
    let mut report = format!("autoradio bug report, {}\n", now.strftime("%Y-%m-%d %H:%M:%S UTC"));
    for (heading, text) in parts {
        let text = text.clone().unwrap_or_else(|reason| format!("Missing: {reason}"));
        report += &format!("\n== {heading} ==\n{}\n", text.trim_end());
    }
    // One pass over the whole file gives an address the same number in every part.
    scrub::text(&report) + "\n"
}

fn machine() -> String {
    let read = |path| fs::read_to_string(path).unwrap_or_else(|error| format!("unknown ({error})"));
    let release = read("/etc/os-release");
    let system = release.lines().find_map(|line| line.strip_prefix("PRETTY_NAME=")).unwrap_or("unknown system");
    format!(
        "radioctl {}\n{} on {}, kernel {}",
        autoradio_version::DESCRIPTION,
        system.trim_matches('"'),
        std::env::consts::ARCH,
        read("/proc/sys/kernel/osrelease")
    )
}

async fn journal() -> Result<String, String> {
    let mut command = Command::new("journalctl");
    command.args(["--unit=autoradio-node", "--output=short-iso", "--utc", "--no-pager", "--quiet"]);
    command.arg(format!("--lines={LOG_LINES_MAX}")).stdin(Stdio::null()).kill_on_drop(true);
    let output = timeout(JOURNAL_TIMEOUT, command.output())
        .await
        .map_err(|_| format!("journalctl did not finish within {} s", JOURNAL_TIMEOUT.as_secs()))?
        .map_err(|error| format!("cannot run journalctl: {error}; attach the daemon's output yourself"))?;
    if !output.status.success() {
        return Err(format!("journalctl failed: {}", String::from_utf8_lossy(&output.stderr).trim()));
    }
    if output.stdout.is_empty() {
        return Err("the journal shows no lines of autoradio-node; run this command as root on a node".into());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Never replaces a file or follows a link, because root may run this in a folder that others can write to.
fn write_new(path: &Path, text: &str) -> Result<(), CliError> {
    let created = File::options().write(true).create_new(true).mode(0o600).open(path);
    created.and_then(|mut file| file.write_all(text.as_bytes())).map_err(|error| {
        let reason = match error.kind() {
            io::ErrorKind::AlreadyExists => "the file exists; delete it, or give --report another name".into(),
            _ => format!("cannot write the report: {error}; give --report a file in another folder"),
        };
        CliError::File { path: path.into(), reason }
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn reason_for_a_missing_part_is_scrubbed_too() {
        let parts = [("Status", Err("no response from 203.0.113.5".into())), ("Log", Ok("from=203.0.113.5\n".into()))];
        assert_eq!(
            compose(Timestamp::UNIX_EPOCH, &parts),
            "autoradio bug report, 1970-01-01 00:00:00 UTC\n\n\
             == Status ==\nMissing: no response from (IPv4 address 1)\n\n== Log ==\nfrom=(IPv4 address 1)\n"
        );
    }

    #[test]
    fn report_is_private_and_replaces_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("report.txt");
        write_new(&path, "first").unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o077, 0);
        assert!(write_new(&path, "second").unwrap_err().to_string().contains("the file exists"));
        assert_eq!(fs::read_to_string(&path).unwrap(), "first");
    }
}
