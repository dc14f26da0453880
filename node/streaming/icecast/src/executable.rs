//! The Icecast executable: its path, user, files and command line.

use std::{
    fs,
    io::{self, Read, Seek},
    os::unix::fs::OpenOptionsExt,
    path::PathBuf,
};

use autoradio_runtime::{
    atomic_file::{self, Options},
    child::{User, command, create_private_dir, user},
};
use tokio::process::Command;

use crate::rules::status_page;

/// The executable's name on Debian, and its name on other systems. On Debian, `icecast2` is also the name of Icecast's
/// user.
pub(super) const PROGRAMS: [&str; 2] = ["icecast2", "icecast"];
/// The generated configuration, in the child's directory.
const CONFIG_FILE: &str = "icecast.xml";
/// Icecast's error log, in the child's directory.
const LOG_FILE: &str = "error.log";
const ACCESS_LOG_FILE: &str = "access.log";
/// How many bytes are read from the end of the error log.
const MAX_LOG_TAIL: u64 = 4_096;
/// The maximum length of a quoted log line, in characters.
const MAX_LOG_LINE: usize = 400;

/// An installed Icecast.
#[derive(Clone, Debug)]
pub(super) struct Program {
    path: PathBuf,
    /// Holds the configuration and the logs. It is the child's working directory, so the child's user needs no access
    /// to the parent directories.
    dir: PathBuf,
    user: Option<User>,
}

impl Program {
    pub(super) fn new(path: PathBuf, dir: PathBuf) -> Self {
        // Look up an unprivileged user, because Icecast refuses to run as root.
        Self { path, dir, user: user(&[PROGRAMS[0]]) }
    }

    /// Writes the configuration, and the stylesheet that it refers to.
    pub(super) fn write_config(&self, text: &str) -> io::Result<()> {
        self.write_file(status_page::STYLESHEET_FILE, status_page::STYLESHEET)?;
        self.write_file(CONFIG_FILE, text)
    }

    /// Replaces a file in the child's directory atomically. Only the child's user can read the file.
    pub(super) fn write_file(&self, name: &str, text: &str) -> io::Result<()> {
        create_private_dir(&self.dir, self.user.as_ref())?;
        // Every start writes the files again, so they need no sync.
        let options = Options { mode: Some(0o600), owner: self.user.as_ref(), ..Options::UNSYNCED };
        atomic_file::replace(&self.dir.join(name), text.as_bytes(), options)
    }

    /// Replaces the logs of earlier runs by an empty error log. An access log stays only if `config` asks for one.
    pub(super) fn start_logs(&self, config: &str) -> io::Result<fs::File> {
        let unwanted = [ACCESS_LOG_FILE, "access.log.old"].into_iter().filter(|_| !config.contains(">access.log<"));
        for name in unwanted.chain([LOG_FILE, "error.log.old"]) {
            match fs::remove_file(self.dir.join(name)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        fs::File::options().write(true).create_new(true).mode(0o600).open(self.dir.join(LOG_FILE))
    }

    /// The last line of the error log, where Icecast records why it exited.
    pub(super) fn last_log_line(&self) -> Option<String> {
        let mut file = fs::File::open(self.dir.join(LOG_FILE)).ok()?;
        let length = file.metadata().ok()?.len();
        file.seek(io::SeekFrom::Start(length.saturating_sub(MAX_LOG_TAIL))).ok()?;
        let mut tail = Vec::new();
        file.take(MAX_LOG_TAIL).read_to_end(&mut tail).ok()?;
        let tail = String::from_utf8_lossy(&tail);
        let line = tail.lines().rev().find(|line| !line.trim().is_empty())?;
        Some(line.chars().filter(|c| !c.is_control()).take(MAX_LOG_LINE).collect())
    }

    /// The command that runs Icecast in the foreground.
    pub(super) fn command(&self) -> Command {
        let mut command = command(&self.path, &["-c", CONFIG_FILE], &self.dir, self.user.as_ref());
        // Disable HTTP proxies. Icecast sends passwords to the daemon through libcurl, which would otherwise route them
        // through the system's proxy.
        command.env("no_proxy", "*");
        command
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn only_the_child_can_read_the_configuration() {
        let dir = tempfile::tempdir().unwrap();
        let program = Program::new("/bin/true".into(), dir.path().join("icecast"));
        program.write_config("<one/>").unwrap();
        program.write_config("<two/>").unwrap();
        let file = dir.path().join("icecast/icecast.xml");
        assert_eq!(fs::read_to_string(&file).unwrap(), "<two/>");
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::metadata(dir.path().join("icecast")).unwrap().permissions().mode() & 0o777, 0o700);
    }
}
