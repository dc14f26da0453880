//! Finds a program and its user, and builds the command that starts it.

use std::{
    ffi::OsString,
    fs, io,
    os::unix::fs::{DirBuilderExt, PermissionsExt, chown},
    path::{Path, PathBuf},
    process::Stdio,
};

use tokio::process::Command;

/// The user that a program runs as when the daemon is root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    name: String,
    /// The user id.
    pub uid: u32,
    /// The id of the user's primary group.
    pub gid: u32,
}

/// Finds the program's executable as `mode` specifies, trying each of `names`. Returns `None` if the program is turned
/// off or not installed.
pub fn find(mode: &ProgramMode, names: &[&str]) -> Option<PathBuf> {
    match mode {
        ProgramMode::Off => None,
        ProgramMode::Path(path) => Some(path.clone()),
        ProgramMode::Auto => {
            let paths = std::env::var_os("PATH").unwrap_or_default();
            // Also search the standard directories, because a daemon's PATH may lack them.
            let dirs = std::env::split_paths(&paths).chain(["/usr/bin", "/usr/local/bin"].map(PathBuf::from));
            let mut candidates = dirs.flat_map(|dir| names.iter().map(move |name| dir.join(name)));
            candidates.find(|path| is_program(path))
        }
    }
}

fn is_program(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o111 != 0)
}

/// Creates a program's directory if it is missing, with access for the program's user only.
///
/// # Errors
/// The directory cannot be created, or its owner cannot be changed.
pub fn create_private_dir(dir: &Path, user: Option<&User>) -> io::Result<()> {
    match fs::DirBuilder::new().mode(0o700).create(dir) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        other => other?,
    }
    user.map_or(Ok(()), |user| chown(dir, Some(user.uid), Some(user.gid)))
}

/// Builds the command that runs a program. `dir` becomes the working directory, because the program's user may have no
/// access to the parents of `dir`.
pub fn command(path: &Path, arguments: &[&str], dir: &Path, user: Option<&User>) -> Command {
    wrapped_command(path, arguments, dir, user, None)
}

/// Like [`command`], for a sandbox, where the lists of users and groups cannot be read. `limits` are options of
/// `prlimit`.
pub(super) fn confined_command(path: &Path, arguments: &[&str], user: Option<&User>, limits: &[String]) -> Command {
    wrapped_command(path, arguments, Path::new("/"), user, Some(limits))
}

pub(super) fn system_program(name: &str) -> Option<PathBuf> {
    ["/usr/bin", "/bin"].into_iter().map(|dir| Path::new(dir).join(name)).find(|path| is_program(path))
}

fn wrapped_command(
    path: &Path,
    arguments: &[&str],
    dir: &Path,
    user: Option<&User>,
    limits: Option<&[String]>,
) -> Command {
    let mut argv: Vec<OsString> = Vec::new();
    if let Some(setpriv) = system_program("setpriv") {
        // Kill the child when the daemon dies. It would otherwise keep running as an orphan.
        argv.extend([setpriv.into(), "--pdeathsig".into(), "KILL".into()]);
        if let Some(user) = user {
            let (name, groups) = match limits {
                Some(_) => (user.uid.to_string(), "--clear-groups"),
                None => (user.name.clone(), "--init-groups"),
            };
            argv.extend(["--reuid", &name, "--regid", &user.gid.to_string(), groups].map(OsString::from));
        }
        argv.push("--".into());
    }
    if let Some(limits) = limits.filter(|limits| !limits.is_empty())
        && let Some(prlimit) = system_program("prlimit")
    {
        argv.push(prlimit.into());
        argv.extend(limits.iter().map(OsString::from).chain(["--".into()]));
    }
    argv.push(path.into());
    argv.extend(arguments.iter().map(OsString::from));
    let mut argv = argv.into_iter();
    let mut command = Command::new(argv.next().unwrap_or_default());
    command.args(argv).current_dir(dir).kill_on_drop(true);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// The first of these users that exists, if the daemon is root. `None` means that the program runs as the daemon's
/// user.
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

/// Whether to run an external program, and where to find it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ProgramMode {
    /// Run the program if it is found on PATH.
    #[default]
    Auto,
    /// Never run the program.
    Off,
    /// Run the program at this path.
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
    fn find_follows_the_program_mode() {
        assert_eq!(find(&ProgramMode::Off, &["sh"]), None);
        assert_eq!(find(&ProgramMode::Path("/opt/icecast".into()), &[]), Some("/opt/icecast".into()));
        assert!(find(&ProgramMode::Auto, &["no-such-program", "sh"]).is_some_and(|path| path.ends_with("sh")));
    }
}
