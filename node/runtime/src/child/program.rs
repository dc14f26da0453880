//! Where a program is, whom it runs as, and how it is started.

use std::{
    ffi::OsString,
    fs, io,
    os::unix::fs::{DirBuilderExt, PermissionsExt, chown},
    path::{Path, PathBuf},
    process::Stdio,
};

use tokio::process::Command;

/// Whom a root daemon runs a program as.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    name: String,
    pub uid: u32,
    pub gid: u32,
}

/// Where a program is that has one of these names, by the configuration; `None` where it is off or not installed.
pub fn find(mode: &ProgramMode, names: &[&str]) -> Option<PathBuf> {
    match mode {
        ProgramMode::Off => None,
        ProgramMode::Path(path) => Some(path.clone()),
        ProgramMode::Auto => {
            let paths = std::env::var_os("PATH").unwrap_or_default();
            // A daemon's PATH may be anything.
            let dirs = std::env::split_paths(&paths).chain(["/usr/bin", "/usr/local/bin"].map(PathBuf::from));
            let mut candidates = dirs.flat_map(|dir| names.iter().map(move |name| dir.join(name)));
            candidates.find(|path| is_program(path))
        }
    }
}

fn is_program(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o111 != 0)
}

/// A program's own folder, made if need be, for its user alone.
///
/// # Errors
/// It cannot be made, or given away.
pub fn folder(dir: &Path, user: Option<&User>) -> io::Result<()> {
    match fs::DirBuilder::new().mode(0o700).create(dir) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        other => other?,
    }
    user.map_or(Ok(()), |user| chown(dir, Some(user.uid), Some(user.gid)))
}

/// The command that runs a program in its folder, which is its working directory: those above it may be closed to its user.
pub fn command(path: &Path, arguments: &[&str], dir: &Path, user: Option<&User>) -> Command {
    let mut words: Vec<OsString> = Vec::new();
    if let Some(setpriv) = ["/usr/bin/setpriv", "/bin/setpriv"].map(Path::new).into_iter().find(|p| is_program(p)) {
        // A daemon that is killed takes its programs along, else they would go on without it.
        words.extend([setpriv.into(), "--pdeathsig".into(), "KILL".into()]);
        if let Some(user) = user {
            words.extend(["--reuid".into(), user.name.clone().into()]);
            words.extend(["--regid".into(), user.gid.to_string().into(), "--init-groups".into()]);
        }
        words.push("--".into());
    }
    words.push(path.into());
    words.extend(arguments.iter().map(OsString::from));
    let mut words = words.into_iter();
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words).current_dir(dir).kill_on_drop(true);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// The first of these users that there is, for a daemon that is root; `None`: the daemon's own.
pub fn user(names: &[&str]) -> Option<User> {
    if !rustix::process::geteuid().is_root() {
        return None;
    }
    let passwd = fs::read_to_string("/etc/passwd").ok()?;
    names.iter().find_map(|name| parse_user(&passwd, name))
}

fn parse_user(passwd: &str, name: &str) -> Option<User> {
    passwd.lines().find_map(|line| {
        let mut fields = line.split(':');
        if fields.next()? != name {
            return None;
        }
        let uid = fields.nth(1)?.parse().ok()?;
        Some(User { name: name.to_owned(), uid, gid: fields.next()?.parse().ok()? })
    })
}

/// Whether and how to run a program that is not ours.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ProgramMode {
    /// Where it is found on PATH.
    #[default]
    Auto,
    /// Never.
    Off,
    /// This program.
    Path(PathBuf),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_is_read_from_passwd() {
        let passwd = "root:x:0:0:root:/root:/bin/sh\nbroken\nicecast2:x:101:102::/usr/share/icecast2:/sbin/nologin\n";
        let user = User { name: "icecast2".into(), uid: 101, gid: 102 };
        assert_eq!(parse_user(passwd, "icecast2"), Some(user));
        assert_eq!(parse_user(passwd, "icecast"), None);
        assert_eq!(parse_user("icecast2:x:many:1::/:/x", "icecast2"), None);
    }

    #[test]
    fn off_is_off_and_a_path_is_taken_as_it_is() {
        assert_eq!(find(&ProgramMode::Off, &["sh"]), None);
        assert_eq!(find(&ProgramMode::Path("/opt/icecast".into()), &[]), Some("/opt/icecast".into()));
        assert!(find(&ProgramMode::Auto, &["no-such-program", "sh"]).is_some_and(|path| path.ends_with("sh")));
    }
}
