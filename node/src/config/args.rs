//! The command line. Every option is also read from the environment (see `environment.rs`).

use std::{net::IpAddr, path::PathBuf};

use autoradio_text::{
    duration::{self, DurationError, MILLISECOND, SECOND},
    size::{self, SizeError},
};
use clap::{Args, Parser, Subcommand, ValueEnum};

/// The autoradio daemon: one node of a clustered streaming server.
#[derive(Debug, Parser)]
#[command(name = "autoradio-node", version = autoradio_version::DESCRIPTION, disable_help_subcommand = true)]
#[command(after_help = "Every option can also be set in the environment: AUTORADIO_MAX_CLIENTS sets --max-clients.\n\
etcd's options also accept etcd's variables: ETCD_NAME, ETCD_INITIAL_CLUSTER, and so on.\n\
Unset variables are looked up in /etc/default/autoradio and /etc/default/etcd.\n\
/etc/autoradio/autoradio.toml has the lowest precedence. Example: max-clients = 5000.")]
pub struct Cli {
    /// The subcommand to run.
    #[command(subcommand)]
    pub command: CliCommand,
}

/// The subcommands of `autoradio-node`.
#[derive(Debug, Subcommand)]
pub enum CliCommand {
    /// Run the node. If it is not a cluster member yet, wait for `init` or `join`.
    Run(Options),
    /// Create a cluster with this node as its first member.
    Init(Options),
    /// Join the cluster that HOST is a member of.
    Join {
        /// Peer address of any member, as host or host:port (default port 2380).
        host: String,
        /// File with the join token, or `-` for standard input [default: the systemd credential join-token, or a
        /// prompt].
        #[arg(long, value_name = "FILE")]
        token_file: Option<PathBuf>,
        /// This option is always rejected, because other users of the machine could read the token from the command
        /// line.
        #[arg(long, hide = true)]
        token: Option<String>,
        /// Catches a token passed as a positional argument, which is also rejected.
        #[arg(hide = true)]
        extra: Option<String>,
        /// The daemon's options.
        #[command(flatten)]
        options: Options,
    },
    /// Check the configuration that run would use, and change nothing.
    CheckConfig {
        /// A file to check in place of /etc/autoradio/autoradio.toml, or of /etc/default/autoradio if it sets variables.
        file: Option<PathBuf>,
        /// Options of run, after --.
        #[arg(last = true, value_name = "OPTION")]
        options: Vec<String>,
    },
    /// Run three nodes in one process on loopback addresses, with a stream to listen to.
    Demo {
        /// Exit after this many seconds and print the measurements.
        #[arg(long, value_parser = |text: &str| text.parse::<u64>().or_else(|_| duration::parse(text).map(|it| it.as_secs())))]
        seconds: Option<u64>,
    },
    /// Print the version.
    Version,
    /// Write manual pages, shell completions and autoradio.toml for packaging.
    #[command(hide = true)]
    Generate {
        /// Output directory.
        dir: PathBuf,
    },
}

/// `--initial-cluster-state`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum StateArg {
    /// Create a new cluster.
    New,
    /// Join an existing cluster.
    Existing,
}

/// `--transcoder`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum TranscoderArg {
    /// liquidsoap if it is installed, and otherwise ffmpeg.
    #[default]
    Auto,
    /// ffmpeg, even if liquidsoap is installed.
    Ffmpeg,
}

/// `--log-format`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Human-readable text.
    #[default]
    Text,
    /// Text without timestamps, because the systemd journal adds its own.
    Journal,
    /// One JSON object per line, for log collectors.
    Json,
}

/// The options shared by `run`, `init` and `join`.
#[derive(Clone, Debug, Default, Args)]
pub struct Options {
    /// Name of this node [default: the host name].
    #[arg(long)]
    pub name: Option<String>,
    /// Directory for the Raft log, snapshots and node identity.
    #[arg(long, default_value = "/var/lib/autoradio")]
    pub data_dir: PathBuf,
    /// Domain that the cluster serves in DNS and uses in URLs. Cluster-wide: set by init, changed with radioctl cluster
    /// set.
    #[arg(long)]
    pub domain: Option<String>,
    /// ADDR:PORT for sources and listeners; may be repeated [default: port 80 on all addresses].
    #[arg(long, value_delimiter = ',')]
    pub http_listen: Vec<String>,
    /// Contact email for ACME. Setting this option accepts the CA's terms and makes the cluster request HTTPS
    /// certificates, for the domain or else for the nodes' addresses. Cluster-wide.
    #[arg(long)]
    pub acme_email: Option<String>,
    /// URL of the ACME directory. Cluster-wide [default: Let's Encrypt].
    #[arg(long)]
    pub acme_directory: Option<String>,
    /// How long browsers must use only HTTPS (HSTS max-age), such as 180d. Cluster-wide [default: off].
    #[arg(long)]
    pub hsts: Option<String>,
    /// Your own HTTPS certificate with its chain (PEM). Reloaded when the file changes.
    #[arg(long)]
    pub https_cert_file: Option<PathBuf>,
    /// Private key for --https-cert-file (PEM).
    #[arg(long)]
    pub https_key_file: Option<PathBuf>,
    /// ADDR:PORT for HTTPS, or none; may be repeated. It has a self-signed certificate until there is a real one
    /// [default: port 443 on the HTTP addresses, once a real certificate exists].
    #[arg(long, value_delimiter = ',')]
    pub https_listen: Vec<String>,
    /// ADDR:PORT for RTMP encoders such as OBS, usually 0.0.0.0:1935; may be repeated [default: none].
    #[arg(long, value_delimiter = ',')]
    pub rtmp_listen: Vec<String>,
    /// ADDR:PORT for DNS, or none; may be repeated [default: port 53 on the public addresses].
    #[arg(long, value_delimiter = ',')]
    pub dns_listen: Vec<String>,
    /// Maximum UDP DNS responses per second for each client network (IPv4 /24 or IPv6 /56). 0 disables the limit,
    /// which allows reflection attacks.
    #[arg(long, value_name = "NUMBER", default_value_t = autoradio_dns::DEFAULT_RATE_PER_S)]
    pub dns_rate_limit: u32,
    /// Icecast program to run on this node: auto, off, or an absolute path.
    #[arg(long, default_value = "auto")]
    pub icecast: String,
    /// liquidsoap program to use for transcoding: auto, off, or an absolute path. With off, this node transcodes only
    /// if --transcoder is ffmpeg.
    #[arg(long, default_value = "auto")]
    pub liquidsoap: String,
    /// Program that produces transcoding mounts on this node.
    #[arg(long, value_enum, default_value_t)]
    pub transcoder: TranscoderArg,
    /// Port of the local Icecast.
    #[arg(long, default_value_t = 8000)]
    pub icecast_port: u16,
    /// Unix socket for radioctl, or `none`.
    #[arg(long, default_value = "/run/autoradio/admin.sock")]
    pub admin_socket: PathBuf,
    /// Where to listen for peers [default: port 2380 on all addresses, or on --peer-ip].
    #[arg(long, value_delimiter = ',')]
    pub listen_peer_urls: Vec<String>,
    /// Address on which to accept etcd clients and radioctl --server: http://ADDR:PORT or https://ADDR:PORT; may be
    /// repeated [default: http://127.0.0.1:2379].
    #[arg(long, value_delimiter = ',')]
    pub listen_client_urls: Vec<String>,
    /// Peer URLs advertised to the other nodes. The nodes use TLS whichever scheme these have
    /// [default: https://PEER-IP:2380].
    #[arg(long, value_delimiter = ',')]
    pub initial_advertise_peer_urls: Vec<String>,
    /// Client URLs advertised to clients [default: --listen-client-urls].
    #[arg(long, value_delimiter = ',')]
    pub advertise_client_urls: Vec<String>,
    /// Certificate for https:// client URLs (PEM). Reloaded when the file changes.
    #[arg(long)]
    pub cert_file: Option<PathBuf>,
    /// Private key for --cert-file (PEM).
    #[arg(long)]
    pub key_file: Option<PathBuf>,
    /// CA certificates (PEM) used to verify client certificates on https:// client URLs.
    #[arg(long)]
    pub trusted_ca_file: Option<PathBuf>,
    /// Require client certificates. Needs --trusted-ca-file, which also turns this on.
    #[arg(long, action = clap::ArgAction::Set, num_args = 0..=1, default_value = "false", default_missing_value = "true",
        value_parser = clap::builder::BoolishValueParser::new())]
    pub client_cert_auth: bool,
    /// Initial members of the cluster: name=http://host:2380,…
    #[arg(long)]
    pub initial_cluster: Option<String>,
    /// Whether --initial-cluster describes a new or an existing cluster.
    #[arg(long, value_enum, default_value = "new")]
    pub initial_cluster_state: Option<StateArg>,
    /// Token from which the cluster id is derived. Use different tokens for clusters that have the same
    /// --initial-cluster.
    #[arg(long, default_value = "etcd-cluster")]
    pub initial_cluster_token: String,
    /// Milliseconds between the leader's heartbeats [default: 100].
    #[arg(long, value_name = "MILLISECONDS", value_parser = milliseconds)]
    pub heartbeat_interval: Option<u32>,
    /// Minimum time without a heartbeat before an election starts, in milliseconds (500 to 50000) [default: 500 plus
    /// two round trips].
    #[arg(long, value_name = "MILLISECONDS", value_parser = milliseconds)]
    pub election_timeout: Option<u32>,
    /// Seconds after which an unused etcd auth token expires.
    #[arg(long, default_value_t = 300, value_parser = positive_seconds)]
    pub auth_token_ttl: u32,
    /// Address published in DNS for this node; may be repeated [default: the address of the host name or the default
    /// route].
    #[arg(long, value_delimiter = ',')]
    pub public_ip: Vec<IpAddr>,
    /// Address that other nodes connect to [default: the first public address].
    #[arg(long)]
    pub peer_ip: Option<IpAddr>,
    /// Network interface from which the node takes its public addresses and measures its bandwidth [default: the
    /// interface of the default route].
    #[arg(long)]
    pub interface: Option<String>,
    /// Host names for the NS records of the cluster's DNS zone. Applies to the whole cluster [default: the first three
    /// members].
    #[arg(long, value_delimiter = ',')]
    pub nameservers: Vec<String>,
    /// Maximum listeners on this node [default: derived from open files, memory and bandwidth].
    // Placement reads 0 as "unknown", so it would send listeners that the node then rejects.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    pub max_clients: Option<u32>,
    /// Bandwidth of this node in Mbit/s; 0 for no limit [default: the interface's speed, or 1000].
    #[arg(long)]
    pub bwlimit: Option<u32>,
    /// Memory for stream buffers in MiB. Above it, the buffers of video mounts shrink [default: a quarter of the
    /// memory].
    #[arg(long, value_parser = positive_mib)]
    pub buffer_memory: Option<u32>,
    /// Addresses or networks of proxies whose X-Forwarded-*, Forwarded and PROXY headers are trusted.
    #[arg(long, value_delimiter = ',')]
    pub trusted_proxies: Vec<autoradio_icy::forwarded::TrustedNetwork>,
    /// Addresses or networks whose programs may use the client port (2379) without a login. They get all rights, unless
    /// authentication is enabled.
    #[arg(long, value_delimiter = ',')]
    pub trusted_networks: Vec<autoradio_icy::forwarded::TrustedNetwork>,
    /// How listeners are balanced across nodes. Cluster-wide.
    #[arg(long)]
    pub lb_policy: Option<String>,
    /// How long listeners stay connected after their mount loses its source, such as 30s, 2m or 500ms. Cluster-wide
    /// [default: 30s].
    #[arg(long)]
    pub hold: Option<String>,
    /// If false, listeners and sources that request /PATH are redirected to Icecast's port. Requests for /_stream/PATH
    /// are still served directly.
    #[arg(long, default_value_t = true, action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub enable_icecast_proxy: bool,
    /// Storage and membership options.
    #[command(flatten)]
    pub keeping: StorageOptions,
    /// Metrics and access log options.
    #[command(flatten)]
    pub reporting: super::Reporting,
    /// Log level: error, warn, info, debug or trace, or a comma-separated list with MODULE=LEVEL entries.
    #[arg(long, default_value = "info")]
    pub log_level: String,
    /// Format of log lines.
    #[arg(long, value_enum, default_value = "text")]
    pub log_format: LogFormat,
}

/// Options for the storage quota, compaction, snapshots and membership.
#[derive(Clone, Debug, Default, Args)]
pub struct StorageOptions {
    /// Store size at which the NOSPACE alarm is raised; 0 means 2 GiB.
    #[arg(long, value_name = "BYTES", default_value_t = 0, allow_negative_numbers = true, value_parser = signed_bytes)]
    pub quota_backend_bytes: i64,
    /// Compact history by age (periodic) or by number of revisions (revision).
    #[arg(long, value_name = "MODE", default_value = "periodic")]
    pub auto_compaction_mode: String,
    /// History to keep: hours, a duration, or a number of revisions; 0 keeps everything [default: 24h].
    #[arg(long, value_name = "HOURS|TIME|NUMBER")]
    pub auto_compaction_retention: Option<String>,
    /// Replace dead voters with learners and keep the number of voters odd. Cluster-wide [default: true].
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    pub autopilot: Option<String>,
    /// Reject new sources while a node cannot reach a majority. Such a node could otherwise accept a password that has
    /// been revoked. Cluster-wide [default: false].
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    pub sources_need_majority: Option<String>,
    /// Number of nightly snapshots kept in the data directory; 0 disables them.
    #[arg(long, value_name = "NUMBER", default_value_t = super::retention::NIGHTLY_DEFAULT)]
    pub nightly_snapshots: u32,
}

fn milliseconds(text: &str) -> Result<u32, DurationError> {
    duration::parse_count(text, MILLISECOND)
}

fn positive_seconds(text: &str) -> Result<u32, DurationError> {
    Some(duration::parse_count(text, SECOND)?).filter(|seconds| *seconds > 0).ok_or(DurationError::TooShort(SECOND))
}

fn positive_mib(text: &str) -> Result<u32, SizeError> {
    Some(size::parse_count(text, 1 << 20)?).filter(|mib| *mib > 0).ok_or(SizeError::TooSmall(1 << 20))
}

/// etcd takes a negative number for "no quota".
fn signed_bytes(text: &str) -> Result<i64, SizeError> {
    text.parse().or_else(|_| size::parse_count(text, 1))
}
