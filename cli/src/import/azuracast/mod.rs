//! `import` for a backup of AzuraCast.
//!
//! The module `plan` translates the backup into items. `record` compares them with the cluster and with what earlier
//! imports brought, `changes` builds the requests, and `run` sends them.

mod changes;
mod cluster;
mod item;
mod notes;
mod plan;
mod record;
mod run;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use autoradio_azuracast::{Backup, Database, Schema, Station};
use autoradio_text::address::not_public;
use clap::Args;
use jiff::tz::TimeZone;
use tokio::{net::lookup_host, task::spawn_blocking, time::timeout};
use url::Url;

use self::plan::Standby;
use crate::base::{
    error::CliError,
    output::progress,
    session::{Outcome, Session},
};

const COMMAND: &str = "import";
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// The options that only a backup of AzuraCast takes.
#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct Options {
    /// AzuraCast: import only this station, given by its shortcode or id (can be repeated)
    #[arg(long, value_name = "STATION")]
    station: Vec<String>,
    /// AzuraCast: a copy of a station's media folder, or of /var/azuracast/stations (can be repeated)
    #[arg(long, value_name = "FOLDER")]
    media: Vec<PathBuf>,
    /// AzuraCast: relay the server at this URL, and play the music only while it fails. Import without it to move in
    #[arg(long, value_name = "URL", value_parser = parse_standby)]
    standby: Option<Url>,
    /// AzuraCast: also undo what was edited or deleted here since the last import
    #[arg(long)]
    overwrite: bool,
    /// AzuraCast: the time zone of all mounts from now on. Needed if a station's clocks change on other days than the cluster's
    #[arg(long, value_name = "ZONE", value_parser = parse_zone)]
    timezone: Option<String>,
    /// AzuraCast: import a backup of a newer release although it has unknown settings for access or for what plays
    #[arg(long)]
    accept_unknown: bool,
    /// AzuraCast: let the standby's relays connect to any address, such as one of the cluster's own
    #[arg(long, requires = "standby")]
    allow_private: bool,
}

fn parse_zone(text: &str) -> Result<String, String> {
    let zone = TimeZone::get(text).ok().and_then(|zone| zone.iana_name().map(str::to_owned));
    zone.ok_or_else(|| "give a time zone such as Europe/Berlin or UTC".into())
}

fn parse_standby(text: &str) -> Result<Url, String> {
    let is_address = |url: &Url| {
        matches!(url.scheme(), "http" | "https")
            && url.path() == "/"
            && url.query().is_none()
            && url.fragment().is_none()
    };
    let url = Url::parse(text).ok().filter(is_address);
    url.ok_or_else(|| "give AzuraCast's address without a path, such as https://azuracast.example.org".into())
}

fn unreadable(path: &Path, reason: impl std::fmt::Display) -> CliError {
    CliError::Usage(format!("{}: {reason}", path.display()))
}

fn select<'a>(database: &'a Database, names: &[String]) -> Result<Vec<&'a Station>, CliError> {
    let is_named = |station: &Station, name: &String| *name == station.short_name || *name == station.id.to_string();
    if let Some(name) = names.iter().find(|name| !database.stations.iter().any(|it| is_named(it, name))) {
        let all = Vec::from_iter(database.stations.iter().map(|it| it.short_name.as_str())).join(", ");
        return Err(CliError::Usage(format!("import: the backup has no station {name}; choose among {all}")));
    }
    Ok(database.stations.iter().filter(|it| names.is_empty() || names.iter().any(|name| is_named(it, name))).collect())
}

/// A relay may reach a private address only if it is told to. A name that does not resolve here counts as public.
async fn standby(url: &Url, allow_private: bool) -> Standby {
    let found = timeout(LOOKUP_TIMEOUT, lookup_host(format!("{}:0", url.host_str().unwrap_or_default()))).await;
    let mut addresses = found.into_iter().flatten().flatten();
    Standby { url: url.clone(), is_private: allow_private || addresses.any(|it| not_public(it.ip()).is_some()) }
}

impl Session {
    pub(super) async fn import_azuracast(
        &self,
        path: &Path,
        options: &Options,
        dry_run: bool,
    ) -> Result<Outcome, CliError> {
        // Find out that the node is unreachable before reading a large backup.
        self.check_import_support().await?;
        let (bar, file, media) = (progress::spinner("Reading the backup"), path.to_owned(), options.media.clone());
        let opened =
            spawn_blocking(move || Backup::open(&file, &media, &|done, total| progress::bytes(&bar, done, total)));
        let backup = opened.await.map_err(|error| unreadable(path, error))?;
        let backup =
            Arc::new(backup.map_err(|error| unreadable(path, format_args!("nothing was changed, because {error}")))?);
        let stations = select(&backup.database, &options.station)?;
        let unknown = Vec::from_iter(backup.database.unknown_values.iter().map(String::as_str)).join(", ");
        if !unknown.is_empty() && !options.accept_unknown {
            return Err(CliError::Usage(format!(
                "import: nothing was changed, because the backup is from an AzuraCast after {}, and has unknown settings \
                that may decide who has access or what plays: {unknown}; upgrade autoradio, or skip them with --accept-unknown",
                Schema::newest().release
            )));
        }
        let standby = match &options.standby {
            Some(url) => Some(standby(url, options.allow_private).await),
            None => None,
        };
        let timezone = options.timezone.as_deref();
        let job =
            run::Job { path, backup: &backup, stations, standby, timezone, overwrite: options.overwrite, dry_run };
        Box::pin(run::import(self, job)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standby_takes_only_the_address_of_a_server() {
        assert_eq!(parse_standby("http://a.test:8000").unwrap().as_str(), "http://a.test:8000/");
        for wrong in ["a.test", "ftp://a.test", "https://a.test/listen/x/radio.mp3", "https://a.test/?x"] {
            assert!(parse_standby(wrong).is_err(), "{wrong}");
        }
    }
}
