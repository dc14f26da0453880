//! Command-line definition. The doc comments on the clap types are the help text.

use std::{path::PathBuf, time::Duration};

use clap::{Parser, Subcommand, ValueEnum};

use crate::{
    alias::AliasCommand,
    api_tokens::ApiTokenCommand,
    bans::BanCommand,
    bin::{BinCommand, Purge},
    cert::CertCommand,
    cluster_settings::ClusterCommand,
    dj::{DjCommand, SourceCommand},
    dns::DnsCommand,
    download::DownloadCommand,
    duration,
    episode::EpisodeCommand,
    exit,
    files::FileCommand,
    full_backup::{BackupCommand, BucketOptions, RESTORE_HELP, RestoreChoice},
    library::LibraryCommand,
    links::LinkSecretCommand,
    listeners::ListenerCommand,
    members_and_backups::{NodeCommand, RaftCommand},
    ops::OpsCommand,
    options::{self, Settings, TranscodeArgs},
    playlist::PlaylistCommand,
    programme::ProgrammeArgs,
    queue::QueueArgs,
    route::RouteCommand,
    send::{self, SendArgs},
    show::ShowCommand,
    trust::TokenCommand,
    users::{AuthCommand, UserCommand},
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
    /// How long to wait for a response
    #[arg(long, global = true, help_heading = "Global options", value_name = "TIME", default_value = "10s", value_parser = duration::parse_limit)]
    pub(crate) timeout: Duration,
    /// The subcommand to run.
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// TLS options for connections made with `--server`.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct TlsArgs {
    /// CA certificate used to verify the server [env: AUTORADIO_CACERT] [default: /etc/autoradio/etcd_ca.pem, if it
    /// exists]
    #[arg(long, global = true, help_heading = "Global options", value_name = "FILE")]
    pub(crate) cacert: Option<PathBuf>,
    /// Client certificate [env: AUTORADIO_CERT] [default: /etc/autoradio/etcd_client.pem, if it exists]
    #[arg(long, global = true, help_heading = "Global options", value_name = "FILE")]
    pub(crate) cert: Option<PathBuf>,
    /// Private key of the client certificate [env: AUTORADIO_KEY] [default: /etc/autoradio/etcd_client.key, if it
    /// exists]
    #[arg(long, global = true, help_heading = "Global options", value_name = "FILE")]
    pub(crate) key: Option<PathBuf>,
}

/// Credentials for a cluster that has authentication enabled.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct LoginArgs {
    /// User to log in as with --server. The password comes from --password-file, AUTORADIO_PASSWORD or a prompt [env:
    /// AUTORADIO_USER]
    #[arg(long, global = true, help_heading = "Global options", value_name = "NAME", conflicts_with = "socket")]
    pub(crate) user: Option<String>,
    /// Read the password from the first line of this file
    #[arg(long, global = true, help_heading = "Global options", value_name = "FILE")]
    pub(crate) password_file: Option<PathBuf>,
}

/// Output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Output {
    /// Human-readable text
    #[default]
    Table,
    /// JSON for scripts
    Json,
    /// CSV for spreadsheets (stats, history, spots, timeline and report only)
    Csv,
}

/// The top-level subcommands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the cluster's health, nodes and mounts
    Status {
        /// Refresh the output every 2 seconds
        #[arg(short, long)]
        watch: bool,
        /// Show all problems, nodes and mounts, even if they do not fit the terminal. Piped and JSON output are always
        /// complete
        #[arg(short, long)]
        all: bool,
    },
    #[command(flatten)]
    Ops(OpsCommand),
    /// Create a mount and print its credentials (the password is shown only once)
    CreateMount {
        /// The mount's path, such as /live.mp3
        name: String,
        /// User name that the encoder logs in with
        #[arg(long, default_value = "source")]
        username: String,
        #[command(flatten)]
        settings: Settings,
    },
    /// Create a mount that re-encodes another mount
    #[command(
        after_help = "Example: radioctl create-transcoding-mount /live.mp3 --source /live.ogg --codec mp3 --bitrate 64"
    )]
    CreateTranscodingMount {
        /// The new mount's path, such as /live.mp3
        name: String,
        #[command(flatten)]
        transcode: TranscodeArgs,
        #[command(flatten)]
        settings: Settings,
    },
    /// Replace a transcoding mount's encoding options; omitted options return to their defaults
    EditTranscodingMount {
        /// The mount's path
        name: String,
        #[command(flatten)]
        transcode: TranscodeArgs,
    },
    /// List all mounts
    #[command(visible_alias = "list")]
    ListMounts,
    /// Show a mount's state, settings and URLs
    ShowMount {
        /// The mount's path
        name: String,
    },
    /// Change a mount's settings; omitted settings keep their values
    EditMount {
        /// The mount's path
        name: String,
        /// User name that the encoder logs in with
        #[arg(long)]
        username: Option<String>,
        #[command(flatten)]
        settings: Settings,
        /// Reset a setting to its default (can be repeated)
        #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = options::clearable())]
        clear: Vec<String>,
    },
    /// Move a mount to the bin with its shows and episodes, and disconnect its source
    DeleteMount {
        /// The mount's path
        name: String,
        #[command(flatten)]
        purge: Purge,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Generate a new password for a mount (shown only once)
    ResetPassword {
        /// The mount's path
        name: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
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
    /// Manage the accounts with which listeners log in to a mount
    Listener {
        #[command(subcommand)]
        command: ListenerCommand,
    },
    /// Print signed, expiring links to a private mount
    Link {
        /// The mount's path
        mount: String,
        /// How long the links are valid
        #[arg(long, value_name = "TIME", default_value = "24h", value_parser = |text: &str| duration::parse_validity(text, duration::HOUR))]
        expires: Duration,
    },
    /// Show or replace the secret that signs links
    LinkSecret {
        #[command(subcommand)]
        command: LinkSecretCommand,
    },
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
    History(crate::history::HistoryCommand),
    /// List, download or reassign a mount's recordings
    #[command(subcommand)]
    Recording(crate::recording::RecordingCommand),
    /// Inspect how listeners are assigned to nodes
    Route {
        #[command(subcommand)]
        command: RouteCommand,
    },
    /// Stop sending new listeners and sources to a node
    Drain {
        /// The node's name or id
        node: String,
        /// Wait up to this long, such as 30m, for the node's listeners to leave
        #[arg(long, value_name = "TIME", value_parser = duration::parse_limit)]
        wait: Option<Duration>,
    },
    /// Let a drained node accept listeners and sources again
    Undrain {
        /// The node's name or id
        node: String,
    },
    /// List and remove cluster members
    #[command(subcommand)]
    Node(NodeCommand),
    /// Write a backup of the configuration to standard output, or a full backup with --to
    #[command(args_conflicts_with_subcommands = true)]
    Backup {
        #[command(subcommand)]
        command: Option<BackupCommand>,
        /// Save the configuration, files, music, history and recordings in this folder or at s3://BUCKET/PREFIX. Only what is new is copied
        #[arg(long, value_name = "PLACE")]
        to: Option<PathBuf>,
        /// Also read everything that the backup already has, and replace what is damaged
        #[arg(long, requires = "to")]
        verify: bool,
        #[command(flatten)]
        bucket: BucketOptions,
    },
    /// Create a new cluster from a backup, or add what a running cluster lacks from a full backup
    #[command(after_help = RESTORE_HELP)]
    Restore {
        /// A backup of the configuration, or - for standard input; run this on a node that is not in a cluster
        #[arg(required_unless_present = "from")]
        file: Option<PathBuf>,
        /// The folder or s3://BUCKET/PREFIX of a full backup
        #[arg(long, value_name = "PLACE", conflicts_with = "file")]
        from: Option<PathBuf>,
        #[command(flatten)]
        choice: RestoreChoice,
        #[command(flatten)]
        bucket: BucketOptions,
    },
    /// Delete expired recordings, episodes, history and items of the bin now, instead of 24 hours after a shorter retention time or a jump of the clock
    DeleteExpired {
        /// Delete the data; without this option, the command only lists it
        #[arg(long)]
        confirm: bool,
    },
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
    Audit {
        /// Number of entries to show; 0 shows all stored entries
        #[arg(short, long, value_name = "NUMBER", default_value_t = 20)]
        number: u32,
    },
    /// Print radioctl's version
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
            assert_eq!((args.output, args.timeout), (Output::Json, Duration::from_secs(1)));
        }
        assert!(parse("radioctl --socket /s --server host1 status").is_err());
        assert!(parse("radioctl --timeout 1:30 status").is_err());
    }

    #[test]
    fn options_are_parsed() {
        let args = parse("radioctl create-mount /a --burst 500ms --hold 2m --public --max-listeners 9").unwrap();
        let Command::CreateMount { name, username, settings } = args.command else { panic!("{args:?}") };
        assert_eq!((name.as_str(), username.as_str()), ("/a", "source"));
        let sent = settings.to_wire();
        assert_eq!((sent.burst_ms, sent.hold_ms, sent.public), (Some(500), Some(120_000), Some(true)));
        let args = parse("radioctl edit-mount /a --public=false --clear title,url").unwrap();
        let Command::EditMount { settings, clear, .. } = args.command else { panic!("{args:?}") };
        assert_eq!((settings.to_wire().public, clear.len()), (Some(false), 2));
    }
}
