//! Finds the show and the broadcast that a request names, and decides whether the caller may use them.

use std::sync::Arc;

use autoradio_cluster::caller::Requester;
use autoradio_library::{Permission, Person, Task};
use autoradio_machine::{
    Audio, AudioCaller, Catalog, Dj, Mount, MountName,
    library::{BroadcastKey, Clip, Episode},
    show::Show,
};
use autoradio_proto::failure;
use autoradio_schedule::find_broadcast;
use autoradio_text::{Action, advise};
use autoradio_timetable::{broadcasts, local_time};
use jiff::{civil::DateTime, tz::TimeZone};
use tonic::{Request, Status};

use crate::{
    Context,
    error::{from_refusal, no_mount},
    library::person,
    mounts,
    service::{AdminService, parse},
    shows,
    visibility::VisibleMounts,
};

/// How far ahead the broadcast `next` is searched.
const YEAR_MS: u64 = 366 * 86_400_000;

/// A DJ whose session has been verified. As an extension of a request, it replaces the request's credentials.
#[derive(Clone, Debug)]
pub struct DjCaller {
    /// The DJ's mount.
    pub mount: MountName,
    /// The DJ's login name.
    pub name: String,
}

#[derive(Clone)]
pub(super) enum Caller {
    Account(Requester),
    Dj(DjCaller),
}

impl Caller {
    pub(super) fn of<T>(request: &Request<T>) -> Self {
        request.extensions().get().cloned().map_or_else(|| Self::Account(Requester::of(request)), Self::Dj)
    }
}

/// The cluster's state, as one caller may see it.
pub(super) struct Scope {
    pub context: Context,
    pub catalog: Catalog,
    pub zone: TimeZone,
    pub now_ms: u64,
    caller: Caller,
    mounts: VisibleMounts,
}

/// A show that the caller may see.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub scope: &'a Scope,
    pub name: &'a MountName,
    pub mount: &'a Mount,
    pub show: &'a Show,
}

impl Scope {
    /// Fails unless the caller is a DJ, or may view the cluster.
    pub(super) async fn new(service: &AdminService, caller: Caller) -> Result<Self, Status> {
        let (context, visible) = match &caller {
            Caller::Account(asker) => service.for_listing(asker).await?,
            Caller::Dj(_) => (service.context()?, VisibleMounts::default()),
        };
        let (catalog, zone) = (mounts::latest(&context.raft).await, shows::time_zone(&context.raft).await?);
        Ok(Self { now_ms: context.clock.now_ms(), context, catalog, zone, caller, mounts: visible })
    }

    /// Reads the state again after a change.
    pub(super) fn refresh(&mut self) {
        self.catalog = self.context.raft.catalog();
    }

    pub(super) fn timezone(&self) -> String {
        self.context.raft.settings().timezone.clone()
    }

    /// The caller as the store sees them. A DJ has no rights there, so [`Self::permitted`] alone checks their changes.
    pub(super) fn requester(&self) -> Requester {
        match &self.caller {
            Caller::Account(asker) => asker.clone(),
            Caller::Dj(DjCaller { mount, name }) => Requester::trusted(format!("DJ {name} of {mount}"), "HTTP API"),
        }
    }

    /// A DJ sees only their own shows.
    fn sees(&self, name: &MountName, show: &Show) -> bool {
        match &self.caller {
            Caller::Account(_) => self.mounts.includes(name.as_str()),
            Caller::Dj(dj) => dj.mount == *name && show.has_dj(&dj.name),
        }
    }

    pub(super) fn find(&self, mount: &str, show: &str) -> Result<Target<'_>, Status> {
        let name = parse(mount)?;
        self.mounts.check(&name)?;
        let (name, mount) = self.catalog.mounts.get_key_value(&name).ok_or_else(|| no_mount(mount))?;
        let found = shows::find(name, mount, show);
        if matches!(self.caller, Caller::Dj(_)) && !found.as_ref().is_ok_and(|show| self.sees(name, show)) {
            return Err(Status::permission_denied("a DJ can manage only their own shows"));
        }
        Ok(Target { scope: self, name, mount, show: found? })
    }

    /// The shows of a listing. An empty `mount` or `show` stands for all.
    pub(super) fn visible(&self, mount: &str, show: &str) -> Result<Vec<Target<'_>>, Status> {
        if !show.is_empty() {
            if mount.is_empty() {
                return Err(failure::invalid("give the show's mount too"));
            }
            return Ok(vec![self.find(mount, show)?]);
        }
        let only = (!mount.is_empty()).then(|| parse(mount)).transpose()?;
        only.iter().try_for_each(|name| self.mounts.check(name))?;
        if only.as_ref().is_some_and(|name| !self.catalog.mounts.contains_key(name)) {
            return Err(no_mount(mount));
        }
        let mounts = self.catalog.mounts.iter().filter(|(name, _)| only.as_ref().is_none_or(|only| only == *name));
        let all = mounts
            .flat_map(|(name, mount)| mount.shows.iter().map(move |show| Target { scope: self, name, mount, show }));
        Ok(all.filter(|it| self.sees(it.name, it.show)).collect())
    }

    /// The one check for hearing and changing a show's audio. It admits the show's DJs, and whoever may download the
    /// mount's recordings.
    pub(super) async fn permitted(&self, mount: &str, show: &str) -> Result<Target<'_>, Status> {
        if let Caller::Account(asker) = &self.caller {
            let name = parse(mount)?;
            let permitted = self.context.raft.read_as(asker, |machine, who| {
                mounts::permit_change(machine, who, &name)?;
                let audio = self.catalog.permit_audio(AudioCaller::Account(machine, who), Audio::Recorded(&name, &[]));
                audio.or_else(
                    |refusal| if self.catalog.mounts.contains_key(&name) { Err(refusal.on(&name)) } else { Ok(()) },
                )
            });
            permitted.await.map_err(|refusal| from_refusal(&refusal))?;
        }
        let target = self.find(mount, show)?;
        let has_ended = |dj: &Dj| dj.until_ms.is_some_and(|until_ms| until_ms <= self.now_ms);
        if matches!(self.caller, Caller::Dj(_)) && target.dj().is_none_or(has_ended) {
            return Err(Status::permission_denied("your time as a DJ has ended; ask an operator to extend it"));
        }
        Ok(target)
    }
}

impl<'a> Target<'a> {
    /// The caller's account, if they are a DJ.
    pub(super) fn dj(&self) -> Option<&'a Dj> {
        if let Caller::Dj(dj) = &self.scope.caller { self.mount.djs.get(&dj.name) } else { None }
    }

    /// Describes the caller's heavy work on a broadcast. It ends when they may no longer change the show's audio.
    pub(super) async fn task(&self, what: &str, start: DateTime) -> Result<Task, Status> {
        let Scope { context, zone, caller, .. } = self.scope;
        let dj = if let Caller::Dj(dj) = caller { Some((dj.mount.clone(), dj.name.clone())) } else { None };
        let person = Person { dj, ..person(&context.raft, &self.scope.requester()).await? };
        let label = format!("{what} for {} on {}", self.show.name, start.strftime("%Y-%m-%d %H:%M"));
        let (context, zone, caller) = (context.clone(), zone.clone(), caller.clone());
        let (mount, show) = (self.name.to_string(), self.show.id.to_string());
        let permission: Permission = Arc::new(move || {
            let (catalog, now_ms) = (context.raft.catalog(), context.clock.now_ms());
            // `permitted` needs the right to change the mount, which includes seeing it.
            let mounts = VisibleMounts::default();
            let scope =
                Scope { context: context.clone(), catalog, zone: zone.clone(), now_ms, caller: caller.clone(), mounts };
            let (mount, show) = (mount.clone(), show.clone());
            Box::pin(async move { scope.permitted(&mount, &show).await.is_ok() })
        });
        Ok(Task { person, label, permission: Some(permission) })
    }

    /// The regular starts of the episodes, newest first.
    pub(super) fn episode_starts(&self) -> Vec<DateTime> {
        self.scope.catalog.episodes(self.name, self.show.id).iter().map(|(key, _)| key.regular_start).collect()
    }

    pub(super) fn upload_starts(&self) -> Vec<DateTime> {
        self.scope.catalog.uploads(self.name, self.show.id).iter().map(|(key, _)| key.regular_start).collect()
    }

    /// Resolves the name of a broadcast. A date also finds one of the `stored` starts, which the schedule may no
    /// longer have.
    pub(super) fn regular_start(&self, text: &str, stored: &[DateTime]) -> Result<DateTime, Status> {
        let (Scope { zone, now_ms, .. }, text) = (self.scope, text.trim());
        let none = |what| failure::not_found(format!("{:?} has no {what}", self.show.name));
        if text.eq_ignore_ascii_case("latest") {
            return self.episode_starts().first().copied().ok_or_else(|| none("episodes"));
        } else if text.eq_ignore_ascii_case("next") {
            let coming = broadcasts(self.show, zone, &(*now_ms..now_ms + YEAR_MS));
            return coming.first().map(|it| it.regular_start).ok_or_else(|| none("broadcast within a year"));
        } else if let Some(guid) = text.strip_prefix("guid:") {
            let found = self.scope.catalog.episode_with_guid(self.name, self.show.id, guid);
            return found.map(|(key, _)| key.regular_start).ok_or_else(|| none("episode with this guid"));
        } else if let Some(start) = BroadcastKey::start_of(text) {
            return Ok(start);
        }
        let spellings = ["%Y-%m-%d", "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M"];
        let is_named = |start: &&DateTime| spellings.iter().any(|format| start.strftime(format).to_string() == text);
        if let [start] = stored.iter().filter(is_named).collect::<Vec<_>>()[..] {
            return Ok(*start);
        }
        if !self.show.has_times() {
            return Err(none("single episode of that name; give the episode's id"));
        }
        let found = find_broadcast(self.show, zone, text, local_time(zone, *now_ms).date());
        found.map(|broadcast| broadcast.regular_start).map_err(failure::invalid)
    }

    fn missing(&self, what: &str, start: DateTime, list: Action) -> Status {
        let start = start.strftime("%Y-%m-%d %H:%M");
        failure::not_found(advise!(list.on(self.name), "{:?} has no {what} for {start}", self.show.name))
    }

    pub(super) fn episode(&self, start: DateTime) -> Result<(BroadcastKey, &'a Episode), Status> {
        let found = self.scope.catalog.episode(self.name, self.show.id, start);
        found
            .map(|(key, episode)| (key, &**episode))
            .ok_or_else(|| self.missing("episode", start, Action::ListEpisodes))
    }

    pub(super) fn upload(&self, start: DateTime) -> Result<(BroadcastKey, &'a Clip), Status> {
        let found = self.scope.catalog.upload(self.name, self.show.id, start);
        found
            .map(|(key, clip)| (key, &**clip))
            .ok_or_else(|| self.missing("uploaded file", start, Action::ListShowUploads))
    }
}
