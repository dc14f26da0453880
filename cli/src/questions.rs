//! Which commands ask for confirmation before they run, and what they ask.

use autoradio_text::sanitize;

use crate::{
    apply::ApplyCommand,
    args::Command,
    base::{confirm::ask, error::CliError},
    cluster::{full_backup::DataCommand, members_and_backups::NodeCommand, settings::ClusterCommand},
    listeners::{
        accounts::ListenerCommand,
        links::{LinkCommand, LinkSecretCommand},
    },
    people::{dj::DjCommand, users::UserCommand},
    programme::{download::DownloadCommand, playlist::PlaylistCommand, show::ShowCommand},
    records::history::ERASURE_LOSSES,
    streams::{files::FileCommand, mounts::MountCommand, source::SourceCommand},
};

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
        Command::Mount(MountCommand::DeleteMount { name, purge, yes }) => {
            let name = sanitize::line(name);
            let text = format!(
                "Delete {name} with its password, settings, shows and episodes, and disconnect its source?{}",
                purge.warning()
            );
            (format!("delete-mount {name}"), text, yes)
        }
        Command::Apply(ApplyCommand::Apply { prune: true, dry_run: false, yes, .. }) => (
            "apply --prune".into(),
            "Delete all mounts that are not in the file, with their shows and episodes, and whatever its other lists omit, \
             such as DJs, playlists and users (--dry-run lists them)?".into(),
            yes,
        ),
        Command::Mount(MountCommand::ResetPassword { name, yes, .. }) => {
            let name = sanitize::line(name);
            let text = format!("Reset the password of {name}? Encoders cannot reconnect with the old password.");
            (format!("reset-password {name}"), text, yes)
        }
        Command::Node(NodeCommand::Remove { node, yes, .. }) => {
            let node = sanitize::line(node);
            let text = format!("Remove {node} from the cluster? It will erase its keys, its settings and its folder backups, and can only rejoin with a new id.");
            (format!("node remove {node}"), text, yes)
        }
        Command::Node(NodeCommand::Leave { yes, .. }) => {
            let text = "Remove this node from its cluster? Its listeners will be disconnected. It will erase its keys, its settings and its folder backups, and can only rejoin with a new id.";
            ("node leave".into(), text.into(), yes)
        }
        Command::User { command: UserCommand::Delete { name, keep_tokens, yes, .. } } => {
            let name = sanitize::line(name);
            (format!("user delete {name}"), format!("Delete the user {name} and end all their {}?", ended(*keep_tokens)), yes)
        }
        Command::User { command: UserCommand::ResetPassword { name, keep_tokens, yes, .. } } => {
            let name = sanitize::line(name);
            let text = format!("Reset the password of {name} and end all their {}?", ended(*keep_tokens));
            (format!("user reset-password {name}"), text, yes)
        }
        Command::Dj { command: DjCommand::ResetPassword { mount, name, yes, .. } } => {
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
        Command::Link(LinkCommand::LinkSecret { command: LinkSecretCommand::Replace { yes, .. } }) => (
            "link-secret replace".into(),
            "Replace the secret that signs links? All existing links will stop working.".into(),
            yes,
        ),
        Command::Data(DataCommand::EraseSessions { yes }) => {
            ("erase-sessions".into(), format!("{ERASURE_LOSSES} Erase all listener sessions?"), yes)
        }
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
        // These commands need no prompt: `raft recover` and `delete-expired` do nothing without `--confirm`, `restore`
        // only adds to a cluster, and a revoked token or a lifted ban is easy to replace.
        Command::Raft(_)
        | Command::Data(DataCommand::Restore { .. })
        | Command::Token { .. }
        | Command::ApiToken(_)
        | Command::Console
        | Command::Cluster { command: ClusterCommand::Show | ClusterCommand::Set { .. } }
        | Command::Cluster { command: ClusterCommand::Unset { .. } | ClusterCommand::Secure { .. } }
        | Command::Node(NodeCommand::List | NodeCommand::RestartNow | NodeCommand::Find { .. })
        | Command::User { command: UserCommand::Add { .. } | UserCommand::Edit { .. } | UserCommand::List }
        | Command::User { command: UserCommand::Invite { .. } | UserCommand::SetPassword { .. } }
        | Command::Status(_)
        | Command::Diagnosis(_)
        | Command::Apply(ApplyCommand::Apply { .. } | ApplyCommand::Export)
        | Command::Import(_)
        | Command::Notification(_)
        | Command::Mount(MountCommand::CreateMount { .. })
        | Command::Mount(MountCommand::CreateTranscodingMount { .. })
        | Command::Dj { .. }
        | Command::Listener {
            command: ListenerCommand::Add { .. } | ListenerCommand::List { .. } | ListenerCommand::Connected { .. } | ListenerCommand::Import { .. },
        }
        | Command::Link(LinkCommand::Link { .. })
        | Command::Link(LinkCommand::LinkSecret { command: LinkSecretCommand::Show })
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
        | Command::Mount(MountCommand::ListMounts)
        | Command::Mount(MountCommand::ShowMount { .. })
        | Command::Mount(MountCommand::EditMount { .. })
        | Command::Mount(MountCommand::EditTranscodingMount { .. })
        | Command::Drain(_)
        | Command::Data(DataCommand::Backup { .. })
        | Command::Data(DataCommand::DeleteExpired { .. })
        | Command::History(_)
        | Command::Recording(_)
        | Command::Send(_)
        | Command::Auth { .. }
        | Command::Audit(_)
        | Command::Version => return None,
    };
    Some(Question { what, text, yes: *yes })
}

/// Asks for confirmation if the command needs it. Returns `Ok` if the command may run.
pub(crate) fn confirm(command: &Command) -> Result<(), CliError> {
    let Some(Question { what, text, yes }) = question(command) else { return Ok(()) };
    ask(what, &text, yes)
}

fn ended(keep_tokens: bool) -> &'static str {
    if keep_tokens { "sessions" } else { "sessions, API tokens and signed links" }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::args::Args;

    #[test]
    fn irreversible_commands_prompt_and_accept_yes_flag() {
        for line in [
            "delete-mount /a",
            "reset-password /a",
            "node remove host3",
            "node leave",
            "user delete anna",
            "user reset-password anna",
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
