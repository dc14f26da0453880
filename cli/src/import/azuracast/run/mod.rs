//! Brings a backup into the cluster, or previews that.
//!
//! Each step needs the one before it: the bans, the mounts, the tracks, the rest of each station, and its episodes.
//! The record is saved along the way, so that another run continues where this one stopped.

mod additions;
mod episodes;
mod files;
mod report;
mod station;
mod tracks;
mod users;

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::Path,
    sync::Arc,
};

use autoradio_azuracast::{Backup, Station, StoredFile};
use autoradio_proto::admin::{ReadImportRecordRequest, SetSettingRequest, SettingChange, WriteImportRecordRequest};
use jiff::Timestamp;
use tokio::time::Instant;
use tonic::{Code, Response, Status};

use self::report::Report;
use super::{
    COMMAND,
    cluster::Cluster,
    item::{Id, Kind, Scope, sha256},
    notes::Notes,
    plan::{self, Context, Standby, StationPlan, Zone},
    record::{Entry, Record},
    unreadable,
};
use crate::base::{
    confirm,
    error::{CliError, Effect},
    session::{Admin, Connection, Ops, Outcome, RpcClient, Session},
};

/// The node's limit for one call.
const ENTRIES_PER_WRITE: usize = 100;

pub(super) struct Job<'a> {
    pub(super) path: &'a Path,
    pub(super) backup: &'a Arc<Backup>,
    pub(super) stations: Vec<&'a Station>,
    pub(super) standby: Option<Standby>,
    pub(super) timezone: Option<&'a str>,
    pub(super) overwrite: bool,
    pub(super) dry_run: bool,
}

/// The state that the steps and their concurrent uploads share.
struct Import<'a> {
    session: &'a Session,
    connection: Connection,
    job: Job<'a>,
    /// The name of the record in the cluster.
    installation: String,
    record: RefCell<Record>,
    /// The keys of the record that this backup still has an item for.
    planned: RefCell<BTreeSet<String>>,
    notes: RefCell<Notes>,
    report: RefCell<Report>,
}

impl Session {
    /// Fails unless the caller is an owner, and all nodes can store what an import brings.
    pub(super) async fn check_import_support(&self) -> Result<(), CliError> {
        let request = ReadImportRecordRequest { installation: "none".into(), after: String::new() };
        self.call(COMMAND, Effect::Reads, async |mut ops: Ops| ops.read_import_record(request).await).await.map(drop)
    }
}

pub(super) async fn import(session: &Session, job: Job<'_>) -> Result<Outcome, CliError> {
    let database = &job.backup.database;
    let identity = if database.installation.is_empty() { &database.base_url } else { &database.installation };
    let import = Import {
        session,
        connection: session.connect(Instant::now() + session.timeout).await?,
        installation: sha256(identity)[..16].into(),
        record: RefCell::default(),
        planned: RefCell::default(),
        notes: RefCell::default(),
        report: RefCell::default(),
        job,
    };
    import.load_record().await?;
    let cluster = Box::pin(Cluster::read(session)).await?;
    import.check_mounts(&cluster)?;
    import.confirm_moving_in()?;
    let Job { stations, timezone, .. } = &import.job;
    let zone = Zone::choose(&cluster, stations, *timezone, Timestamp::now(), &mut import.notes.borrow_mut());
    let zone = zone.map_err(|reason| CliError::Usage(format!("import: nothing was changed, because {reason}")))?;
    let tracks = Box::pin(import.plan_tracks()).await?;
    import.check_podcast_files()?;
    // From here on, an error goes into the report, which must still show what was done.
    let result = Box::pin(import.run(cluster, zone, tracks)).await;
    let saved = import.save_record().await;
    Ok(import.outcome(result.and(saved).err()))
}

/// If `error` concerns only one item, returns the reason. An error that would also affect the next item is returned.
fn rejection(error: CliError) -> Result<String, CliError> {
    use Code::{AlreadyExists, FailedPrecondition, InvalidArgument, NotFound, ResourceExhausted};
    match &error {
        CliError::Rejected { status, .. }
            if matches!(
                status.code(),
                InvalidArgument | FailedPrecondition | NotFound | AlreadyExists | ResourceExhausted
            ) =>
        {
            Ok(error.details().reason)
        }
        _ => Err(error),
    }
}

impl Import<'_> {
    async fn run(&self, mut cluster: Cluster, zone: Zone, tracks: tracks::Tracks) -> Result<(), CliError> {
        let (database, stations) = (&self.job.backup.database, &self.job.stations);
        self.set_zone(&zone).await?;
        // Tracks need the mount to which they belong.
        for station in stations.iter().filter(|_| !self.job.dry_run) {
            let owner = tracks.owners.get(&station.media_location).filter(|owner| !owner.is_empty());
            if owner.is_some_and(|owner| !cluster.items.contains_key(&Id::new(Kind::Mount, owner))) {
                let mut plan = self.plan(station, &cluster, &zone, &tracks, &BTreeMap::new(), &mut Notes::default());
                plan.additions.retain(|it| it.id.kind == Kind::Ban);
                plan.items.retain(|item| item.id.kind == Kind::Mount);
                let unchanged = self.report.borrow().unchanged;
                self.add_bans(plan.additions, &cluster).await?;
                Box::pin(self.bring_station(plan.items, &mut cluster, &BTreeSet::new())).await?;
                self.report.borrow_mut().unchanged = unchanged;
            }
        }
        let early = self.report.borrow().count_new();
        Box::pin(self.bring_tracks(&tracks)).await?;
        let (covers, mut shows) = (Box::pin(self.upload_podcast_covers(&cluster)).await?, BTreeMap::new());
        for station in stations {
            let plan = self.plan(station, &cluster, &zone, &tracks, &covers, &mut self.notes.borrow_mut());
            let (bans, others) = plan.additions.into_iter().partition(|it| it.id.kind == Kind::Ban);
            self.report.borrow_mut().refused.extend(plan.refused);
            self.add_bans(bans, &cluster).await?;
            Box::pin(self.follow_source_passwords(&plan.items, &cluster)).await?;
            let present = Box::pin(self.bring_station(plan.items, &mut cluster, &tracks.all_ids())).await?;
            Box::pin(self.add_each(others, &cluster)).await?;
            shows.extend(plan.podcast_shows.into_iter().filter(|(_, show)| present.contains(show)));
        }
        self.report.borrow_mut().merge_into_new_mounts(early);
        let users = plan::users(database, stations, &mut self.notes.borrow_mut());
        Box::pin(self.bring_users(users, &cluster)).await?;
        Box::pin(self.bring_covers(&tracks)).await?;
        let episodes = Box::pin(self.bring_episodes(&shows, &cluster)).await?;
        self.note_leftovers(&cluster, &tracks, &episodes);
        plan::installation_notes(database, &mut self.notes.borrow_mut());
        Ok(())
    }

    fn plan(
        &self,
        station: &Station,
        cluster: &Cluster,
        zone: &Zone,
        tracks: &tracks::Tracks,
        covers: &BTreeMap<String, String>,
        notes: &mut Notes,
    ) -> StationPlan {
        let (database, record, standby) = (&self.job.backup.database, &self.record.borrow(), self.job.standby.as_ref());
        let context =
            Context { database, cluster, record, zone, standby, tracks: &tracks.ids(), owners: &tracks.owners, covers };
        plan::station(context, station, notes)
    }

    async fn call<C: RpcClient, T>(
        &self,
        effect: Effect,
        call: impl AsyncFnOnce(C) -> Result<Response<T>, Status>,
    ) -> Result<T, CliError> {
        let (client, deadline) = (C::on(self.connection.clone()), Instant::now() + self.session.timeout);
        self.session.await_response(COMMAND, effect, deadline, call(client)).await
    }

    fn note(&self, item: impl Display, text: impl AsRef<str>) {
        self.notes.borrow_mut().about(item, text);
    }

    /// The record's entry, which counts as still wanted from now on.
    fn entry(&self, key: &str) -> Option<Entry> {
        self.planned.borrow_mut().insert(key.into());
        self.record.borrow().get(key)
    }

    fn find(&self, location: u32, path: &str) -> Result<Option<StoredFile>, CliError> {
        self.job.backup.find(location, path).map_err(|error| unreadable(self.job.path, error))
    }

    async fn load_record(&self) -> Result<(), CliError> {
        let mut after = String::new();
        loop {
            let request = ReadImportRecordRequest { installation: self.installation.clone(), after };
            let page =
                self.call(Effect::Reads, async |mut ops: Ops| ops.read_import_record(request).await).await?.entries;
            let Some(last) = page.last() else { return Ok(()) };
            after = last.key.clone();
            page.into_iter().try_for_each(|entry| self.record.borrow_mut().load(entry)).map_err(|error| {
                CliError::Usage(format!(
                    "import: cannot read the record of an earlier import: {error}; upgrade radioctl"
                ))
            })?;
        }
    }

    async fn save_record(&self) -> Result<(), CliError> {
        let unsaved = self.record.borrow_mut().take_unsaved();
        for entries in unsaved.chunks(ENTRIES_PER_WRITE).filter(|_| !self.job.dry_run) {
            let request = WriteImportRecordRequest { installation: self.installation.clone(), entries: entries.into() };
            self.call(Effect::Changes, async |mut ops: Ops| ops.write_import_record(request).await).await?;
        }
        Ok(())
    }

    /// Updates the record, and saves it when a call's worth of entries has changed.
    async fn remember(&self, key: &str, entry: &Entry) -> Result<(), CliError> {
        self.record.borrow_mut().put(key, entry);
        let is_due = self.record.borrow().unsaved_count() >= ENTRIES_PER_WRITE;
        if is_due { self.save_record().await } else { Ok(()) }
    }

    /// Someone who only forgets `--standby` would take AzuraCast's DJs off the air.
    fn confirm_moving_in(&self) -> Result<(), CliError> {
        let (Job { stations, standby, dry_run, .. }, record) = (&self.job, self.record.borrow());
        // Only an import with `--standby` writes both settings.
        let is_standby = |entry: &Entry| entry.has_setting("relay") && entry.has_setting("silence_after_ms");
        let stands_by = |station: &&Station| {
            record.below(&Scope::Station(station.id).prefix()).any(|(_, entry)| is_standby(&entry))
        };
        if standby.is_some() || *dry_run || !stations.iter().any(stands_by) {
            return Ok(());
        }
        let question =
            "Without --standby, the mounts stop relaying AzuraCast and its DJs, and play the playlists. Move in?";
        confirm::ask("import without --standby".into(), question, !self.session.must_ask())
    }

    /// A station's DJs and addresses must not be attached to a mount that serves something else.
    fn check_mounts(&self, cluster: &Cluster) -> Result<(), CliError> {
        for station in self.job.stations.iter().filter(|_| !self.job.overwrite) {
            for name in plan::mount_names(station) {
                let is_recorded =
                    self.record.borrow().get(&Scope::Station(station.id).key(Kind::Mount, &name)).is_some();
                if !is_recorded && cluster.items.contains_key(&Id::new(Kind::Mount, &name)) {
                    return Err(CliError::Usage(format!(
                        "import: nothing was changed, because {name} exists, and no import from this AzuraCast created \
                        it; delete it, choose other stations with --station, or take it over with --overwrite"
                    )));
                }
            }
        }
        Ok(())
    }

    async fn set_zone(&self, zone: &Zone) -> Result<(), CliError> {
        if !zone.is_new {
            return Ok(());
        }
        let (name, value) = ("timezone".to_owned(), zone.name.clone());
        if !self.job.dry_run {
            let request = SetSettingRequest { name: name.clone(), value: value.clone() };
            self.call(Effect::Changes, async |mut admin: Admin| admin.set_setting(request).await).await?;
        }
        self.report.borrow_mut().settings.push(SettingChange { name, old: String::new(), new: value });
        Ok(())
    }

    /// An import deletes nothing, because a fault in AzuraCast, such as a lost network share, can empty its database.
    fn note_leftovers(&self, cluster: &Cluster, tracks: &tracks::Tracks, episodes: &BTreeSet<Id>) {
        let stations = &self.job.stations;
        let mut scopes =
            Vec::from_iter(stations.iter().flat_map(|it| [Scope::Station(it.id), Scope::Location(it.media_location)]));
        scopes.extend((stations.len() == self.job.backup.database.stations.len()).then_some(Scope::Installation));
        let (record, planned, wanted_tracks) = (self.record.borrow(), self.planned.borrow(), tracks.ids());
        let wanted_tracks = BTreeSet::from_iter(wanted_tracks.values().flatten());
        for prefix in scopes.into_iter().map(Scope::prefix) {
            for (_, Entry { id, path, .. }) in record.below(&prefix).filter(|(key, _)| !planned.contains(*key)) {
                let label = match id.kind {
                    Kind::Track if tracks.has(&id.name) && !wanted_tracks.contains(&id.name) => format!("track {path}"),
                    _ if cluster.items.contains_key(&id) || episodes.contains(&id) => id.to_string(),
                    _ => continue,
                };
                self.note(
                    label,
                    "An earlier import brought this, but this one does not. It stays in use until you delete it.",
                );
            }
        }
    }
}
