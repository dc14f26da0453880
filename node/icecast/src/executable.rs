//! Where the program is, whom it runs as, and how it is started.

use std::{
    fs,
    io::{self, Read, Seek, Write},
    os::unix::fs::{OpenOptionsExt, chown},
    path::PathBuf,
};

use autoradio_runtime::child::{User, command, folder, user};
use tokio::process::Command;

/// Debian's name of the program, and of the user that its package makes; and the program's elsewhere.
pub(super) const PROGRAMS: [&str; 2] = ["icecast2", "icecast"];
/// The generated configuration, in the child's folder.
const CONFIG_FILE: &str = "icecast.xml";
/// Where it writes what goes wrong, in the same folder.
const LOG_FILE: &str = "error.log";
/// How much of the log's end is looked at, in bytes.
const MAX_LOG_TAIL: u64 = 4_096;
/// The longest line repeated, in characters.
const MAX_LOG_LINE: usize = 400;

/// An Icecast that can be started.
#[derive(Clone, Debug)]
pub(super) struct Program {
    path: PathBuf,
    /// The child's own folder: its configuration and its log. It is the child's working directory, so that the
    /// folders above it may be closed to the child's user.
    dir: PathBuf,
    user: Option<User>,
}

impl Program {
    pub(super) fn new(path: PathBuf, dir: PathBuf) -> Self {
        // Icecast refuses root.
        Self { path, dir, user: user(&[PROGRAMS[0]]) }
    }

    /// Writes the configuration, readable by the child alone, and whole or not at all.
    pub(super) fn write_config(&self, text: &str) -> io::Result<()> {
        folder(&self.dir, self.user.as_ref())?;
        let temporary = self.dir.join("icecast.xml.new");
        match fs::remove_file(&temporary) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            other => other?,
        }
        let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        if let Some(user) = &self.user {
            chown(&temporary, Some(user.uid), Some(user.gid))?;
        }
        fs::rename(&temporary, self.dir.join(CONFIG_FILE))
    }

    /// The end of its error log, which is where Icecast says why it gave up.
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

    /// The command that runs it in the foreground.
    pub(super) fn command(&self) -> Command {
        let mut command = command(&self.path, &["-c", CONFIG_FILE], &self.dir, self.user.as_ref());
        // It asks the daemon about passwords by libcurl, which would send them to the machine's proxy.
        command.env("no_proxy", "*");
        command
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn the_configuration_is_for_the_child_alone() {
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
