//! Loads the country database, and loads it again when the file changes.

use std::{
    fs,
    net::IpAddr,
    os::unix::fs::MetadataExt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use arc_swap::ArcSwapOption;
use autoradio_cluster::raft::CatalogPoll;
use autoradio_runtime::problems::{Problem, Scope};
use autoradio_text::Action;
use maxminddb::{LookupResult, PathElement::Key, Reader, WithinOptions};
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::timeout,
};

use crate::{Access, rules::Country};

/// How often the setting and the file are checked for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long one check waits for the file. A slower read continues in the background.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum size of the database file, which is kept in memory. A city-level database is about half this size.
const FILE_BYTES_MAX: u64 = 256 << 20;
/// The number of networks that are sampled from a new database. The database is rejected if none of them has a country.
const SAMPLE_NETWORKS: usize = 1_000;

type Database = Reader<Vec<u8>>;
/// A file's inode, size and time of its last change.
type Stamp = (u64, u64, i64, i64);

/// The database that is in use.
#[derive(Default)]
pub(crate) struct Countries {
    database: ArcSwapOption<Database>,
    version: AtomicU64,
}

impl Countries {
    pub(crate) fn of(&self, ip: IpAddr) -> Country {
        let database = self.database.load();
        let Some(database) = database.as_deref() else { return Country::NoDatabase };
        // A lookup fails for an IPv6 address in a database of IPv4 addresses.
        database.lookup(ip.to_canonical()).ok().and_then(|found| code(&found)).map_or(Country::Unknown, Country::Code)
    }

    /// A counter that increases whenever the database is replaced.
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    fn set(&self, database: Option<Database>) {
        self.database.store(database.map(Arc::new));
        self.version.fetch_add(1, Ordering::Release);
    }
}

/// Reads the country code from a database record. It tries the field path of MaxMind and DB-IP first, then the two
/// paths of IPinfo.
fn code(found: &LookupResult<'_, Vec<u8>>) -> Option<[u8; 2]> {
    [&[Key("country"), Key("iso_code")][..], &[Key("country_code")], &[Key("country")]].into_iter().find_map(|path| {
        let code = found.decode_path::<&str>(path).ok()??;
        Some(<[u8; 2]>::try_from(code.as_bytes()).ok()?.map(|letter| letter.to_ascii_uppercase()))
    })
}

/// Reloads the country database when the setting `country-database` or the file changes.
#[derive(Default)]
struct Loader {
    path: String,
    /// Identifies the version of the file that was read last. `error` has the reason if that version was not usable.
    stamp: Option<Stamp>,
    error: Option<String>,
    reading: Option<JoinHandle<Option<Read>>>,
    problem: Option<(String, Problem)>,
}

/// The result of reloading the database file after it has changed.
type Read = (Option<Stamp>, Result<Database, String>);

/// Loads the database, and starts the task that keeps it current.
pub(crate) async fn start(access: &Access) {
    let mut loader = Loader::default();
    loader.poll(access).await;
    access.0.ctx.supervisor.supervise("country database loader", (access.clone(), loader), |(access, loader), stop| {
        Box::pin(async move {
            let (mut poll, mut has_work) = (CatalogPoll::new(&access.0.ctx.raft, POLL_INTERVAL), true);
            while stop.run_until_cancelled(poll.next(has_work)).await.is_some() {
                stop.run_until_cancelled(loader.poll(access)).await;
                has_work = !loader.path.is_empty();
            }
        })
    });
}

impl Loader {
    async fn poll(&mut self, access: &Access) {
        let (ctx, countries) = (&access.0.ctx, &access.0.countries);
        let path = ctx.raft.settings().country_database.clone();
        if path != self.path {
            *self = Self { path, ..Self::default() };
            if self.path.is_empty() {
                countries.set(None);
            }
        }
        if !self.path.is_empty() {
            self.reload(countries).await;
        }
        let message = self.describe_problem(access);
        if message.as_ref().map(|(_, message)| message) != self.problem.as_ref().map(|(message, _)| message) {
            self.problem = message.map(|(scope, message)| {
                let problem = ctx.problems.raise(scope, &message);
                (message, problem)
            });
        }
    }

    /// Reads the file if it has changed. If the file is not usable, the previous database stays in use, because tools
    /// often replace the file in several steps.
    async fn reload(&mut self, countries: &Countries) {
        let (path, known) = (self.path.clone(), self.stamp);
        let reading = self.reading.get_or_insert_with(|| spawn_blocking(move || read_if_changed(&path, known)));
        let Ok(read) = timeout(READ_TIMEOUT, reading).await else {
            self.error.get_or_insert_with(|| format!("reading the file took longer than {READ_TIMEOUT:?}"));
            // Forget the stamp, so that the file is read again even if it is unchanged. That read clears the error.
            self.stamp = None;
            return;
        };
        self.reading = None;
        match read.unwrap_or_else(|error| Some((None, Err(error.to_string())))) {
            None => {}
            Some((stamp, Ok(database))) => {
                tracing::info!(path = self.path, "loaded the country database");
                countries.set(Some(database));
                (self.stamp, self.error) = (stamp, None);
            }
            Some((stamp, Err(error))) => (self.stamp, self.error) = (stamp, Some(error)),
        }
    }

    fn describe_problem(&self, access: &Access) -> Option<(Scope, String)> {
        let effect = match access.0.countries.database.load().as_ref() {
            Some(_) => "the previous database stays in use",
            None => "mounts with --allow-countries reject all listeners, and --deny-countries has no effect",
        };
        if !self.path.is_empty() {
            let (path, error) = (&self.path, self.error.as_ref()?);
            let message = format!(
                "cannot load the country database {path}: {error}; {effect}; install an mmdb file there that the node can read"
            );
            return Some((Scope::Node, message));
        }
        let catalog = access.0.ctx.raft.catalog();
        let (mount, _) = catalog.mounts.iter().find(|(_, mount)| mount.has_country_rules())?;
        let message = format!(
            "{mount} has country rules, but no country database is set; {effect}; set one{}",
            Action::SetClusterSetting.with("country-database PATH")
        );
        Some((Scope::Mount(mount.clone()), message))
    }
}

/// Returns `None` if the file still has the stamp `known`.
fn read_if_changed(path: &str, known: Option<Stamp>) -> Option<Read> {
    let metadata = match fs::metadata(path) {
        Ok(metadata) => metadata,
        Err(error) => return Some((None, Err(error.to_string()))),
    };
    // Use ctime instead of mtime, so that a change of permissions also causes a reload.
    let stamp = Some((metadata.ino(), metadata.size(), metadata.ctime(), metadata.ctime_nsec()));
    if stamp == known {
        return None;
    }
    if !metadata.is_file() || metadata.size() > FILE_BYTES_MAX {
        return Some((stamp, Err(format!("it must be a regular file of at most {} MiB", FILE_BYTES_MAX >> 20))));
    }
    Some((stamp, fs::read(path).map_err(|error| error.to_string()).and_then(parse)))
}

fn parse(bytes: Vec<u8>) -> Result<Database, String> {
    let invalid = |error| format!("it is not a valid mmdb file ({error})");
    let database = Reader::from_source(bytes).map_err(invalid)?;
    let networks = database.networks(WithinOptions::default()).map_err(invalid)?;
    let has_countries = networks.take(SAMPLE_NETWORKS).flatten().any(|found| code(&found).is_some());
    if has_countries { Ok(database) } else { Err("it contains no countries".into()) }
}
