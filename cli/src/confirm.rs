//! Confirmation of commands that cannot be undone.
//!
//! On a terminal, radioctl prompts. An answer piped to standard input also counts. Without a terminal or a piped
//! answer, the command needs `--yes`.

use std::{
    io::{self, BufRead, IsTerminal, Read, Write},
    sync::mpsc,
    thread,
    time::Duration,
};

use autoradio_text::file::TextFile;

use crate::{
    args::Command,
    cluster_settings::ClusterCommand,
    dj::{DjCommand, SourceCommand},
    download::DownloadCommand,
    error::CliError,
    files::FileCommand,
    links::LinkSecretCommand,
    listeners::ListenerCommand,
    members_and_backups::NodeCommand,
    ops::OpsCommand,
    playlist::PlaylistCommand,
    sanitize,
    show::ShowCommand,
    users::UserCommand,
};

/// How long to wait for an answer on a terminal.
const TERMINAL_TIMEOUT: Duration = Duration::from_secs(120);

/// How long to wait for an answer on a pipe, which may come from a script or from a person (`ssh host radioctl …`).
const PIPE_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest answer that is read, in bytes.
const ANSWER_BYTES_MAX: u64 = 1_024;

/// The confirmation prompt for an irreversible command.
#[derive(Debug, PartialEq, Eq)]
struct Question {
    /// The command as typed, for error messages.
    what: String,
    text: String,
    /// Whether `--yes` was given.
    yes: bool,
}

/// Returns the prompt for a command, or `None` if the command is reversible or destroys nothing.
///
/// The match is exhaustive so that the author of a new command has to decide whether it needs confirmation.
#[allow(clippy::too_many_lines, reason = "a table of all commands")]
fn question(command: &Command) -> Option<Question> {
    let (what, text, yes) = match command {
        Command::DeleteMount { name, purge, yes } => {
            let name = sanitize::line(name);
            let text = format!(
                "Delete {name} with its password, settings, shows and episodes, and disconnect its source?{}",
                purge.warning()
            );
            (format!("delete-mount {name}"), text, yes)
        }
        Command::Ops(OpsCommand::Apply { prune: true, dry_run: false, yes, .. }) => (
            "apply --prune".into(),
            "Delete all mounts that are not in the file, with their shows and episodes, and whatever its lists of DJs, shows, \
             playlists, downloads, alerts and aliases omit (--dry-run lists them)?".into(),
            yes,
        ),
        Command::ResetPassword { name, yes } => {
            let name = sanitize::line(name);
            let text = format!("Reset the password of {name}? Encoders cannot reconnect with the old password.");
            (format!("reset-password {name}"), text, yes)
        }
        Command::Node(NodeCommand::Remove { node, yes, .. }) => {
            let node = sanitize::line(node);
            let text = format!("Remove {node} from the cluster? The node can only rejoin with a new id.");
            (format!("node remove {node}"), text, yes)
        }
        Command::Node(NodeCommand::Leave { yes, .. }) => {
            let text = "Remove this node from its cluster? Its listeners will be disconnected. The node can only rejoin with a new id.";
            ("node leave".into(), text.into(), yes)
        }
        Command::User { command: UserCommand::Delete { name, yes, .. } } => {
            let name = sanitize::line(name);
            (format!("user delete {name}"), format!("Delete the user {name} and end all their sessions?"), yes)
        }
        Command::User { command: UserCommand::ResetPassword { name, yes } } => {
            let name = sanitize::line(name);
            let text = format!("Reset the password of {name} and end all their sessions?");
            (format!("user reset-password {name}"), text, yes)
        }
        Command::Dj { command: DjCommand::ResetPassword { mount, name, yes } } => {
            let (mount, name) = (sanitize::line(mount), sanitize::line(name));
            let text = format!("Reset the password of the DJ {name} on {mount} and disconnect them?");
            (format!("dj reset-password {mount} {name}"), text, yes)
        }
        Command::Dj { command: DjCommand::Delete { mount, name, purge, yes } } => {
            let (mount, name) = (sanitize::line(mount), sanitize::line(name));
            (
                format!("dj delete {mount} {name}"),
                format!(
                    "Delete the DJ {name} from {mount} and disconnect them? Files that they uploaded for shows still play.{}",
                    purge.warning()
                ),
                yes,
            )
        }
        Command::Listener { command: ListenerCommand::Delete { mount, name, yes } } => {
            let (mount, name) = (sanitize::line(mount), sanitize::line(name));
            (
                format!("listener delete {mount} {name}"),
                format!("Delete the listener account {name} from {mount}?"),
                yes,
            )
        }
        Command::LinkSecret { command: LinkSecretCommand::Replace { yes, .. } } => (
            "link-secret replace".into(),
            "Replace the secret that signs links? All existing links will stop working.".into(),
            yes,
        ),
        Command::File(FileCommand::Delete { name, yes }) => {
            (format!("delete-file {}", sanitize::line(name)), "Delete the file on all nodes?".into(), yes)
        }
        Command::Playlist(PlaylistCommand::Delete { name, purge, yes }) => {
            let name = sanitize::line(name);
            let text = format!("Delete the playlist {name}? Its tracks stay in the library.{}", purge.warning());
            (format!("playlist delete {name}"), text, yes)
        }
        Command::Download(DownloadCommand::Delete { download, yes }) => {
            let name = sanitize::line(download);
            let text = format!("Stop fetching {name}? Its last file stays in the library, and plays whatever its age.");
            (format!("download delete {name}"), text, yes)
        }
        Command::Show(ShowCommand::Delete { show, delete_episodes, purge, yes }) => {
            let (mount, name) = (sanitize::line(&show.mount), sanitize::line(&show.show));
            let audio = if *delete_episodes { ", with all its episodes and uploaded files" } else { "" };
            (
                format!("show delete {mount} {name}"),
                format!("Delete the show {name} from {mount}{audio}?{}", purge.warning()),
                yes,
            )
        }
        // `library delete`, `library sync` and `bin empty` call `ask` themselves, after the node has listed the items.
        Command::Library(_) | Command::Bin(_) => return None,
        Command::Source { command: SourceCommand::Kick { mount, yes } } => {
            let mount = sanitize::line(mount);
            (format!("source kick {mount}"), format!("Disconnect the source of {mount}?"), yes)
        }
        Command::Cluster { command: ClusterCommand::Secure { yes, .. } } => {
            let text = "Switch the connections between nodes to TLS? This cannot be undone.";
            ("cluster secure".into(), text.into(), yes)
        }
        // These commands need no prompt: `raft recover` and `delete-expired` do nothing without `--confirm`, `restore`
        // only adds to a cluster, and a revoked token or a lifted ban is easy to replace.
        Command::Raft(_)
        | Command::Restore { .. }
        | Command::Token { .. }
        | Command::ApiToken(_)
        | Command::Console
        | Command::Cluster { command: ClusterCommand::Show | ClusterCommand::Set { .. } }
        | Command::Cluster { command: ClusterCommand::Unset { .. } }
        | Command::Node(NodeCommand::List)
        | Command::User { command: UserCommand::Add { .. } | UserCommand::List }
        | Command::User { command: UserCommand::Invite { .. } | UserCommand::SetPassword { .. } }
        | Command::Status { .. }
        | Command::Ops(OpsCommand::Doctor { .. } | OpsCommand::Check { .. } | OpsCommand::Events { .. })
        | Command::Ops(
            OpsCommand::Apply { .. } | OpsCommand::Export | OpsCommand::Import { .. } | OpsCommand::Alert(_) | OpsCommand::Hook(_),
        )
        | Command::CreateMount { .. }
        | Command::CreateTranscodingMount { .. }
        | Command::Dj { .. }
        | Command::Listener {
            command: ListenerCommand::Add { .. } | ListenerCommand::List { .. } | ListenerCommand::Import { .. },
        }
        | Command::Link { .. }
        | Command::LinkSecret { command: LinkSecretCommand::Show }
        | Command::Ban { .. }
        | Command::Cert(_)
        | Command::Dns(_)
        | Command::Alias(_)
        | Command::Route { .. }
        | Command::Source { command: SourceCommand::Takeover { .. } }
        | Command::File(FileCommand::Put { .. } | FileCommand::List)
        | Command::Playlist(PlaylistCommand::Create { .. } | PlaylistCommand::Edit { .. })
        | Command::Playlist(PlaylistCommand::List | PlaylistCommand::Show { .. })
        | Command::Queue(_)
        | Command::Programme(_)
        | Command::Download(_)
        | Command::Show(_)
        | Command::Episode(_)
        | Command::ListMounts
        | Command::ShowMount { .. }
        | Command::EditMount { .. }
        | Command::EditTranscodingMount { .. }
        | Command::Drain { .. }
        | Command::Undrain { .. }
        | Command::Backup { .. }
        | Command::DeleteExpired { .. }
        | Command::History(_)
        | Command::Recording(_)
        | Command::Send(_)
        | Command::Auth { .. }
        | Command::Audit { .. }
        | Command::Version => return None,
    };
    Some(Question { what, text, yes: *yes })
}

/// Asks for confirmation if the command needs it. Returns `Ok` if the command may run.
///
/// # Errors
/// [`CliError::NotConfirmed`] or [`CliError::ConfirmationRequired`].
pub(crate) fn confirm(command: &Command) -> Result<(), CliError> {
    let Some(Question { what, text, yes }) = question(command) else { return Ok(()) };
    ask(what, &text, yes)
}

/// Asks the question `text` about the command `what`, unless `--yes` was given. Fails as [`confirm`] does.
pub(crate) fn ask(what: String, text: &str, yes: bool) -> Result<(), CliError> {
    let (stdin, stderr) = (io::stdin().is_terminal(), io::stderr().is_terminal());
    let can_prompt = stdin && stderr;
    let answer = match (yes, stdin, stderr) {
        (true, ..) => None,
        (false, true, true) => prompt(text, TERMINAL_TIMEOUT)?,
        // Do not prompt: standard error is redirected, so the user would not see the question.
        (false, true, false) => None,
        (false, false, _) => prompt(text, PIPE_TIMEOUT)?,
    };
    decide(yes, can_prompt, answer.as_deref(), what)
}

/// Decides from `--yes`, the presence of a terminal and the answer, if any, whether the command is confirmed.
fn decide(yes: bool, terminal: bool, answer: Option<&str>, what: String) -> Result<(), CliError> {
    let answer = answer.map(|answer| answer.trim().to_ascii_lowercase()).unwrap_or_default();
    match answer.as_str() {
        _ if yes => Ok(()),
        "y" | "yes" => Ok(()),
        "" if !terminal => Err(CliError::ConfirmationRequired(what)),
        _ => Err(CliError::NotConfirmed(what)),
    }
}

/// Prints the prompt and reads one line. Returns `None` on a timeout or a read error.
fn prompt(question: &str, timeout: Duration) -> Result<Option<String>, CliError> {
    let mut stderr = io::stderr();
    let asked = write!(stderr, "{question} [y/N] ");
    asked.and_then(|()| stderr.flush()).map_err(CliError::Output)?;
    let (sender, receiver) = mpsc::channel();
    // A read from standard input cannot time out, so a separate thread reads. That thread ends with the process.
    thread::spawn(move || {
        let mut line = Vec::new();
        let read = io::stdin().lock().take(ANSWER_BYTES_MAX).read_until(b'\n', &mut line);
        // Ignore a failed send: after a timeout, the receiver has been dropped.
        let _ = sender.send(read.is_ok().then(|| TextFile::decode(&line).text().to_owned()));
    });
    let answer = receiver.recv_timeout(timeout).ok().flatten();
    if !answer.as_ref().is_some_and(|line| line.ends_with('\n') && io::stdin().is_terminal()) {
        // The terminal echoed no newline, so end the prompt's line here. A failed write is harmless.
        let _ = writeln!(stderr);
    }
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::{args::Args, exit::Exit};

    fn exit(yes: bool, terminal: bool, answer: Option<&str>) -> Exit {
        decide(yes, terminal, answer, "source kick /a".into()).map_or_else(|error| error.exit(), |()| Exit::Ok)
    }

    #[test]
    fn missing_terminal_does_not_confirm() {
        for terminal in [true, false] {
            assert_eq!(exit(true, terminal, None), Exit::Ok);
            for yes in ["y\n", " Yes", "YES\r\n"] {
                assert_eq!(exit(false, terminal, Some(yes)), Exit::Ok);
            }
            for no in ["n\n", "no", "yikes\n", "delete"] {
                assert_eq!(exit(false, terminal, Some(no)), Exit::Failed);
            }
        }
        for nothing in [None, Some(""), Some("\n")] {
            assert_eq!(exit(false, true, nothing), Exit::Failed);
            assert_eq!(exit(false, false, nothing), Exit::Usage);
        }
        assert!(CliError::ConfirmationRequired("source kick /a".into()).to_string().contains("--yes"));
    }

    #[test]
    fn irreversible_commands_prompt_and_accept_yes_flag() {
        for line in [
            "delete-mount /a",
            "reset-password /a",
            "node remove host3",
            "node leave",
            "user delete anna",
            "user reset-password anna",
            "cluster secure",
            "playlist delete night",
        ] {
            let parse =
                |line: &str| Args::try_parse_from(["radioctl"].into_iter().chain(line.split(' '))).unwrap().command;
            let asked = question(&parse(line)).unwrap();
            assert_eq!((asked.what.as_str(), asked.yes), (line, false));
            assert!(question(&parse(&format!("{line} --yes"))).unwrap().yes);
            assert!(question(&parse(&format!("{line} -y"))).unwrap().yes);
        }
    }
}
