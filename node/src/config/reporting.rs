//! Options for statsd and the access log.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

/// Options for statsd and the access log. `Default` disables both.
#[derive(Clone, Debug, Default, Args)]
pub struct Reporting {
    /// statsd server that receives all metrics over UDP every ten seconds, or off.
    #[arg(long, value_name = "HOST:PORT", default_value = "localhost:8125", value_parser = Statsd::parse)]
    pub statsd: Statsd,
    /// Access log file, in Icecast's format [default: none].
    #[arg(long, value_name = "FILE")]
    pub access_log: Option<PathBuf>,
    /// How client addresses appear in the access log and in listener events.
    #[arg(long, value_enum, default_value = "hashed")]
    pub log_addresses: Addresses,
}

/// The value of `--statsd`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Statsd {
    /// No metrics are sent.
    #[default]
    Off,
    /// Metrics are sent to this `host:port`.
    At(String),
}

/// `--log-addresses`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Addresses {
    /// Hashed, so that clients can be distinguished but not identified.
    #[default]
    Hashed,
    /// Client addresses are logged in full.
    Plain,
}

impl Statsd {
    fn parse(text: &str) -> Result<Self, String> {
        match text.rsplit_once(':') {
            None if matches!(text, "" | "off" | "none") => Ok(Self::Off),
            Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok() => Ok(Self::At(text.into())),
            _ => Err("expected HOST:PORT, such as localhost:8125, or off".into()),
        }
    }
}
