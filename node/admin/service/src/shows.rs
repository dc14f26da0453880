//! The calls of the Shows service.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Catalog, Mount, MountName, UniqueId, bin::Item, show::Show};
use autoradio_placement::ClusterView;
use autoradio_placement::routing::relay_address::check_relay;
use autoradio_proto::{
    admin::{
        ChangeBroadcastRequest, DeleteShowReply, DeleteShowRequest, ListBroadcastsReply, ListBroadcastsRequest,
        ListShowsReply, ListShowsRequest, PutShowReply, PutShowRequest, ShowInfo, ShowSettings,
        shows_server::{Shows, ShowsServer},
    },
    failure,
};
use autoradio_schedule::{self as schedule, Clock, Schedule, warnings};
use autoradio_settings::ETag;
use autoradio_text::{Action, InvalidValue, Message, advise, invalid};
use jiff::tz::TimeZone;
use tonic::{Request, Response, Status};

use crate::{
    compute::compute,
    context::{Context, NodeHandle},
    error::no_mount,
    files,
    if_match::IfMatch,
    library::find_track,
    mounts,
    service::{AdminService, parse, view_now},
};

/// The most days in one listing of broadcasts: a quarter of a year.
const DAYS_MAX: u32 = 92;

/// The Shows service. Calls fail while the daemon has no running node.
pub(crate) fn service(node: NodeHandle) -> ShowsServer<AdminService> {
    ShowsServer::new(AdminService::new(node))
}

/// Loads the cluster's time zone.
pub(crate) async fn time_zone(raft: &RaftHandle) -> Result<TimeZone, Status> {
    autoradio_timetable::time_zone(&raft.settings().zone())
        .await
        .map_err(|error| Status::unavailable(error.to_string()))
}

pub(crate) async fn clock(context: &Context) -> Result<Clock, Status> {
    Ok(Clock { zone: time_zone(&context.raft).await?, now_ms: context.clock.now_ms() })
}

/// Finds a show by its id or name.
pub(crate) fn find<'a>(name: &MountName, mount: &'a Mount, show: &str) -> Result<&'a Show, Status> {
    mount.find_show(show).ok_or_else(|| {
        let show: String = show.chars().take(Show::NAME_BYTES_MAX).collect();
        failure::not_found(advise!(Action::ListShows.on(name), "{name} has no show {show:?}"))
    })
}

/// Checks that the things which a show refers to exist, and can play on its mount.
pub(crate) fn check_references(
    context: &Context,
    catalog: &Catalog,
    name: &MountName,
    show: &Show,
) -> Result<(), InvalidValue> {
    files::check(&context.raft, &Mount { cover: show.cover.clone(), ..Mount::default() })?;
    let relay = Mount { relay: show.relay().cloned(), ..Mount::default() };
    check_relay(catalog, &relay).map_err(|error| error.to_string())?;
    autoradio_playout::check_show(catalog, name, show)
}

/// Replaces the path of a show's track by its id.
pub(crate) fn with_track_id(
    catalog: &Catalog,
    name: &MountName,
    mut settings: ShowSettings,
) -> Result<ShowSettings, Message> {
    let Some(reference) = settings.track.as_deref().map(str::trim) else { return Ok(settings) };
    // A show keeps a track that is in the bin, so its settings can be sent back as they were read.
    let mut in_use = catalog.mounts.get(name).into_iter().flat_map(|mount| &mount.shows).filter_map(Show::track);
    let id = match in_use.find(|id| id.to_string() == reference) {
        Some(id) => Ok(id),
        None => find_track(&catalog.library, name, reference).map(|(id, _)| id),
    };
    let id = id.map_err(|status| Message { field: Some("track".into()), ..failure::message(&status) })?;
    settings.track = Some(id.to_string());
    Ok(settings)
}

/// Computes a reply on another thread, because a year of a full schedule has thousands of broadcasts.
async fn with_view<T: Send + 'static>(
    context: &Context,
    work: impl FnOnce(&ClusterView) -> T + Send + 'static,
) -> Result<T, Status> {
    let view = view_now(context);
    compute(move || work(&view)).await
}

async fn add_feed_problems(context: &Context, view: &ClusterView, info: &mut ShowInfo) -> Result<(), Status> {
    let name = parse(&info.mount)?;
    if let Some(show) = view.catalog.mounts.get(&name).and_then(|mount| mount.find_show(&info.id)) {
        info.feed_problems = autoradio_http::feed_problems(&context.raft, view, &name, show).await;
    }
    Ok(())
}

/// Replaces a show by the result of `change`. If `show` is empty, `change` gets a new show without any settings.
async fn change_show(
    context: &Context,
    asker: &Requester,
    (name, show): (MountName, &str),
    change: impl Fn(&Mount, &Show, &Clock) -> Result<Show, Status>,
) -> Result<PutShowReply, Status> {
    let (clock, (stored, _)) = (clock(context).await?, mounts::get(&context.raft, &name).await?);
    let before = (!show.is_empty()).then(|| find(&name, &stored, show).cloned()).transpose()?;
    let new_id = UniqueId(getrandom::u64().map_err(|error| Status::internal(error.to_string()))?);
    let id = before.as_ref().map_or(new_id, |show| show.id);
    let changed = mounts::try_change(context, asker, &name, |mount| {
        if before.is_none() {
            mount.shows.push(Show { id, ..Show::default() });
        }
        let after = change(mount, find(&name, mount, &id.to_string())?, &clock)?;
        mount.shows.iter_mut().filter(|show| show.id == id).for_each(|show| show.clone_from(&after));
        mount.check_settings().map_err(failure::invalid)
    });
    let mount = changed.await?;
    let reply = with_view(context, move |view| {
        let schedule = Schedule { view, name: &name, mount: &mount, zone: &clock.zone, now_ms: clock.now_ms };
        let show = mount.show(id);
        let warnings = show.map(|show| warnings::after_change(&schedule, before.as_ref(), show)).unwrap_or_default();
        PutShowReply { show: show.map(|show| schedule.show(show)), warnings }
    });
    let mut reply = reply.await.map_err(|status| failure::after("the show is saved", &status))?;
    if let Some(info) = &mut reply.show {
        add_feed_problems(context, &view_now(context), info).await?;
    }
    Ok(reply)
}

fn check_version(expected: &IfMatch, mount: &Mount, show: &Show) -> Result<(), Status> {
    expected.check(&ETag::of_show(Some(&schedule::settings(mount, show))))
}

/// Rejects the deletion of a show that has episodes or uploaded files, and names them (invariant 14).
pub(crate) fn check_no_audio(catalog: &Catalog, name: &MountName, show: &Show) -> Result<(), Status> {
    match (catalog.episodes(name, show.id).len(), catalog.uploads(name, show.id).len()) {
        (0, 0) => Ok(()),
        (episodes, uploads) => Err(failure::conflict(format!(
            "the show's audio would be lost (episodes: {episodes}, uploaded files: {uploads}); to keep it, give the show \
             a last date instead, and otherwise add --delete-episodes"
        ))),
    }
}

#[tonic::async_trait]
impl Shows for AdminService {
    async fn put_show(&self, request: Request<PutShowRequest>) -> Result<Response<PutShowReply>, Status> {
        let (asker, expected, request) = (Requester::of(&request), IfMatch::of(&request), request.into_inner());
        let name = parse(&request.mount)?;
        let context = self.for_mount(&asker, &name).await?;
        let (catalog, mount) = (mounts::latest(&context.raft).await, name.clone());
        let settings = request.settings.unwrap_or_default();
        let settings = compute(move || with_track_id(&catalog, &mount, settings).map_err(failure::invalid)).await??;
        let change = |mount: &Mount, before: &Show, clock: &Clock| {
            check_version(&expected, mount, before)?;
            let show = schedule::apply(mount, before, &settings, &request.clear, clock);
            let show = show.map_err(failure::invalid)?;
            if mount.find_show(&show.name).is_some_and(|other| other.id != show.id) {
                return Err(failure::exists(
                    invalid!("{name} already has a show named {:?}", show.name).in_field("name"),
                ));
            }
            if (&before.content, &before.cover) != (&show.content, &show.cover) {
                check_references(&context, &context.raft.catalog(), &name, &show).map_err(failure::invalid)?;
            }
            Ok(show)
        };
        change_show(&context, &asker, (name.clone(), &request.show), change).await.map(Response::new)
    }

    async fn change_broadcast(
        &self,
        request: Request<ChangeBroadcastRequest>,
    ) -> Result<Response<PutShowReply>, Status> {
        let (asker, request) = (Requester::of(&request), request.into_inner());
        let name = parse(&request.mount)?;
        let context = self.for_mount(&asker, &name).await?;
        let change = |_: &Mount, show: &Show, clock: &Clock| {
            schedule::change_broadcast(show, &request, clock).map_err(failure::invalid)
        };
        change_show(&context, &asker, (name, &request.show), change).await.map(Response::new)
    }

    async fn delete_show(&self, request: Request<DeleteShowRequest>) -> Result<Response<DeleteShowReply>, Status> {
        let (asker, expected, request) = (Requester::of(&request), IfMatch::of(&request), request.into_inner());
        let name = parse(&request.mount)?;
        let context = self.for_mount(&asker, &name).await?;
        let deleted = find(&name, &mounts::get(&context.raft, &name).await?.0, &request.show)?.clone();
        let before = context.raft.catalog();
        let changed = mounts::try_change(&context, &asker, &name, |mount| {
            let show = find(&name, mount, &deleted.id.to_string())?;
            check_version(&expected, mount, show)?;
            if let Some(repeat) = mount.shows.iter().find(|other| other.repeat_of() == Some(show.id)) {
                let reason = format!("{:?} repeats this show; delete that repeat or change its content", repeat.name);
                return Err(failure::conflict(reason));
            }
            if !request.delete_episodes {
                check_no_audio(&context.raft.catalog(), &name, show)?;
            }
            mount.shows.retain(|show| show.id != deleted.id);
            Ok(())
        });
        changed.await?;
        let is_it = |item: &Item| matches!(item, Item::Show(it) if it.mount == name && it.show.id == deleted.id);
        let bin_ids = crate::bin::ids_since(&context.raft, &before, is_it);
        Ok(Response::new(DeleteShowReply { warnings: Vec::new(), bin_ids }))
    }

    async fn list_shows(&self, request: Request<ListShowsRequest>) -> Result<Response<ListShowsReply>, Status> {
        let (context, visible) = self.for_listing(&Requester::of(&request)).await?;
        let mount = request.into_inner().mount;
        let only = (!mount.is_empty()).then(|| parse(&mount)).transpose()?;
        only.iter().try_for_each(|name| visible.check(name))?;
        let catalog = mounts::latest(&context.raft).await;
        if only.as_ref().is_some_and(|name| !catalog.mounts.contains_key(name)) {
            return Err(no_mount(&mount));
        }
        let Clock { zone, now_ms } = clock(&context).await?;
        let shows = with_view(&context, move |view| {
            let is_listed =
                |name: &MountName| only.as_ref().map_or(visible.includes(name.as_str()), |only| only == name);
            let mounts = view.catalog.mounts.iter().filter(|(name, _)| is_listed(name));
            mounts.flat_map(|(name, mount)| Schedule { view, name, mount, zone: &zone, now_ms }.shows()).collect()
        });
        let (mut shows, view): (Vec<_>, _) = (shows.await?, view_now(&context));
        for info in shows.iter_mut().filter(|info| !info.feed_path.is_empty()) {
            add_feed_problems(&context, &view, info).await?;
        }
        Ok(Response::new(ListShowsReply { shows, timezone: view.settings.timezone.clone() }))
    }

    async fn list_broadcasts(
        &self,
        request: Request<ListBroadcastsRequest>,
    ) -> Result<Response<ListBroadcastsReply>, Status> {
        let context = self.for_viewer_of(&Requester::of(&request), &parse(&request.get_ref().mount)?).await?;
        let ListBroadcastsRequest { mount, from, days } = request.into_inner();
        if days > DAYS_MAX {
            return Err(failure::invalid(format!("one listing can cover at most {DAYS_MAX} days")));
        }
        let (name, clock) = (parse(&mount)?, clock(&context).await?);
        let mount = mounts::find(&context.raft, &name).await?;
        let first = clock.date(if from.is_empty() { "today" } else { &from }).map_err(failure::invalid)?;
        let end = autoradio_timetable::add_days(first, if days == 0 { 7 } else { days.into() });
        let [start_ms, end_ms] = [first, end].map(|date| autoradio_timetable::day_ms(&clock.zone, date).start);
        let reply = with_view(&context, move |view| {
            let schedule = Schedule { view, name: &name, mount: &mount, zone: &clock.zone, now_ms: clock.now_ms };
            let broadcasts = schedule.broadcasts(&(start_ms..end_ms), |_| true);
            ListBroadcastsReply { broadcasts, timezone: view.settings.timezone.clone() }
        });
        reply.await.map(Response::new)
    }
}
