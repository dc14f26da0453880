//! Command-line definition. The doc comments on the clap types are the help text.

use std::{path::PathBuf, time::Duration};

use clap::{Parser, Subcommand};

use crate::{
    apply::ApplyCommand,
    base::{
        consent, duration, exit,
        output::Output,
        session::{login::LoginArgs, tls::TlsArgs},
    },
    cluster::{
        cert::CertCommand,
        dns::DnsCommand,
        drain::DrainCommand,
        full_backup::DataCommand,
        members_and_backups::{NodeCommand, RaftCommand},
        settings::ClusterCommand,
        status::StatusArgs,
        trust::TokenCommand,
    },
    import::ImportArgs,
    listeners::{
        accounts::ListenerCommand, alias::AliasCommand, bans::BanCommand, links::LinkCommand, route::RouteCommand,
    },
    monitoring::{DiagnosisCommand, NotificationCommand},
    people::{
        api_tokens::ApiTokenCommand,
        dj::DjCommand,
        users::{AuditArgs, AuthCommand, UserCommand},
    },
    programme::{
        day::ProgrammeArgs, download::DownloadCommand, episode::EpisodeCommand, library::LibraryCommand,
        playlist::PlaylistCommand, queue::QueueArgs, show::ShowCommand,
    },
    records::{history::HistoryCommand, recording::RecordingCommand},
    streams::{
        files::FileCommand,
        mounts::MountCommand,
        send::{self, SendArgs},
        source::SourceCommand,
    },
    undo::BinCommand,
};

/// Manage an autoradio cluster through any of its nodes.
#[derive(Debug, Parser)]
#[command(name = "radioctl", version = autoradio_version::DESCRIPTION, after_help = exit::HELP, max_term_width = 100)]
pub(crate) struct Args {
    /// Path of the local daemon's admin socket [env: AUTORADIO_ADMIN_SOCKET] [default: /run/autoradio/admin.sock]
    // `Target::choose` reads the variable, because clap would report it as conflicting with `--server`.
    #[arg(long, global = true, help_heading = "Global options", value_name = "PATH", conflicts_with = "server")]
    pub(crate) socket: Option<PathBuf>,
    /// Connect to a node's client port (default 2379) instead of the socket. A comma-separated list is tried in order.
    /// TLS is used with https:// or when a CA is configured [env: AUTORADIO_SERVER]
    #[arg(long, global = true, help_heading = "Global options", value_name = "HOST[:PORT]")]
    pub(crate) server: Option<String>,
    #[command(flatten)]
    pub(crate) tls: TlsArgs,
    #[command(flatten)]
    pub(crate) login: LoginArgs,
    /// Output format
    #[arg(short, long, global = true, help_heading = "Global options", value_enum, default_value_t)]
    pub(crate) output: Output,
    /// How long to wait for a response [default: 10s, or 1m for slow commands]
    #[arg(long, global = true, help_heading = "Global options", value_name = "TIME", value_parser = duration::parse_limit)]
    pub(crate) timeout: Option<Duration>,
    #[command(subcommand)]
    pub(crate) command: Command,
}

impl Args {
    pub(crate) fn names_node(&self) -> bool {
        self.socket.is_some() || self.server.is_some()
    }
}

/// The commands, in the order of the reference.
#[derive(Debug, Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process has only one command")]
pub(crate) enum Command {
    /// Show the cluster's health, nodes and mounts
    Status(StatusArgs),
    #[command(flatten)]
    Diagnosis(DiagnosisCommand),
    #[command(flatten)]
    Apply(ApplyCommand),
    /// Import a station from a backup of AzuraCast, or from the configuration of Icecast 2.4 or 2.5
    #[command(arg = consent::yes())]
    Import(ImportArgs),
    #[command(flatten)]
    Notification(NotificationCommand),
    #[command(flatten)]
    Mount(MountCommand),
    /// Stream to a mount; if the node fails, switch to another node without losing audio
    #[command(after_help = send::HELP)]
    Send(SendArgs),
    /// Upload and manage the music that playlists play
    #[command(subcommand)]
    Library(LibraryCommand),
    /// Manage the playlists that mounts play while they have no other source
    #[command(subcommand)]
    Playlist(PlaylistCommand),
    /// Show what a mount's playlists play now and next, or skip, add, remove, move and pin tracks
    Queue(QueueArgs),
    /// Show what a mount will play on a day, and the problems of that plan
    Programme(ProgrammeArgs),
    /// Manage the tracks that the cluster fetches from URLs and podcast feeds, such as the news
    #[command(subcommand)]
    Download(DownloadCommand),
    /// Manage the schedule: shows with DJs, playlists, relays and repeats
    #[command(subcommand, after_help = "To see a mount's settings, run radioctl show-mount.")]
    Show(ShowCommand),
    /// Manage the episodes of shows, and upload files for coming broadcasts
    #[command(subcommand)]
    Episode(EpisodeCommand),
    /// List, bring back or delete for good the deleted tracks, playlists, shows, episodes, DJs and mounts
    #[command(subcommand)]
    Bin(BinCommand),
    /// Manage DJs, who stream to a mount with their own passwords
    Dj {
        #[command(subcommand)]
        command: DjCommand,
    },
    /// Switch or disconnect a mount's source
    Source {
        #[command(subcommand)]
        command: SourceCommand,
    },
    /// See who is listening, and manage the accounts with which listeners log in
    Listener {
        #[command(subcommand)]
        command: ListenerCommand,
    },
    #[command(flatten)]
    Link(LinkCommand),
    /// Manage your own DNS records in the cluster's domain, such as those for mail and a website
    #[command(subcommand)]
    Dns(DnsCommand),
    /// Keep old addresses working: links, ports, pages and feeds from a previous server
    #[command(subcommand)]
    Alias(AliasCommand),
    /// Ban listeners by address, network or user agent
    Ban {
        #[command(subcommand)]
        command: BanCommand,
    },
    #[command(flatten)]
    File(FileCommand),
    #[command(flatten)]
    History(HistoryCommand),
    /// List, download or reassign a mount's recordings
    #[command(subcommand)]
    Recording(RecordingCommand),
    /// Inspect how listeners are assigned to nodes
    Route {
        #[command(subcommand)]
        command: RouteCommand,
    },
    #[command(flatten)]
    Drain(DrainCommand),
    /// List, find and remove cluster members; to add one, see token create
    #[command(subcommand)]
    Node(NodeCommand),
    #[command(flatten)]
    Data(DataCommand),
    /// Recover a cluster that has permanently lost its majority
    #[command(subcommand)]
    Raft(RaftCommand),
    /// Show or renew the HTTPS certificate
    #[command(subcommand)]
    Cert(CertCommand),
    /// Manage the tokens that let new nodes join
    Token {
        #[command(subcommand)]
        command: TokenCommand,
    },
    /// Manage cluster-wide settings and TLS between nodes
    Cluster {
        #[command(subcommand)]
        command: ClusterCommand,
    },
    /// Manage users and their roles (owner, operator or viewer)
    User {
        #[command(subcommand)]
        command: UserCommand,
    },
    /// Print a link that logs in to the web console once, as an owner
    #[command(after_help = "Example: radioctl console")]
    Console,
    /// Manage the tokens with which programs use the HTTP API
    #[command(subcommand, after_help = "Example: radioctl api-token create --role operator --prefix /dj/")]
    ApiToken(ApiTokenCommand),
    /// Enable or disable authentication on the client port (2379)
    Auth {
        #[command(subcommand)]
        command: AuthCommand,
    },
    /// Show the audit log of configuration changes, newest first
    Audit(AuditArgs),
    /// Print radioctl's version; with --server or --socket, also that node's
    Version,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn parse(line: &str) -> Result<Args, clap::Error> {
        Args::try_parse_from(line.split(' '))
    }

    #[test]
    fn clap_definition_is_valid() {
        Args::command().debug_assert();
    }

    #[test]
    fn global_options_work_before_and_after_the_subcommand() {
        for line in ["radioctl -o json --timeout 1s status", "radioctl status -o json --timeout 1s"] {
            let args = parse(line).unwrap();
            assert_eq!((args.output, args.timeout), (Output::Json, Some(Duration::from_secs(1))));
        }
        assert!(parse("radioctl --socket /s --server host1 status").is_err());
        assert!(parse("radioctl --timeout 1:30 status").is_err());
    }

    #[test]
    fn options_are_parsed() {
        let args = parse("radioctl create-mount /a --burst 500ms --hold 2m --public --max-listeners 9").unwrap();
        let Command::Mount(MountCommand::CreateMount { name, username, settings, .. }) = args.command else {
            panic!("{args:?}")
        };
        assert_eq!((name.as_str(), username.as_str()), ("/a", "source"));
        let sent = settings.to_wire();
        assert_eq!((sent.burst_ms, sent.hold_ms, sent.public), (Some(500), Some(120_000), Some(true)));
        let args = parse("radioctl edit-mount /a --public=false --clear title,url").unwrap();
        let Command::Mount(MountCommand::EditMount { settings, clear, .. }) = args.command else { panic!("{args:?}") };
        assert_eq!((settings.to_wire().public, clear.len()), (Some(false), 2));
    }
}
