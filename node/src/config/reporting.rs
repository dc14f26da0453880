//! Whom a node tells of its work: statsd, and the access log.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

/// Whom a node tells of its work. By `Default`, nobody.
#[derive(Clone, Debug, Default, Args)]
pub struct Reporting {
    /// HOST:PORT of the statsd that is sent all metrics every ten seconds, over UDP; off for none.
    #[arg(long, value_name = "HOST:PORT", default_value = "localhost:8125", value_parser = Statsd::parse)]
    pub statsd: Statsd,
    /// File to write a line for each request to, in Icecast's form [default: none].
    #[arg(long, value_name = "FILE")]
    pub access_log: Option<PathBuf>,
    /// How addresses stand in the access log, and in listeners' events.
    #[arg(long, value_enum, default_value = "hashed")]
    pub log_addresses: Addresses,
}

/// Where statsd is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Statsd {
    /// Nowhere.
    #[default]
    Off,
    /// At `host:port`.
    At(String),
}

/// `--log-addresses`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Addresses {
    /// Visitors can be told apart, but not who they are.
    #[default]
    Hashed,
    /// As they are.
    Plain,
}

impl Statsd {
    fn parse(text: &str) -> Result<Self, String> {
        match text.rsplit_once(':') {
            None if matches!(text, "" | "off" | "none") => Ok(Self::Off),
            Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok() => Ok(Self::At(text.into())),
            _ => Err("write HOST:PORT, as localhost:8125, or off".into()),
        }
    }
}
