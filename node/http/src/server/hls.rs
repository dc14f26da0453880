//! Serves `/PATH.m3u8` and `/PATH.hls/…`. Each response closes its connection, so that a player's next request can fail
//! over to another node.

use std::{sync::Arc, time::Duration};

use autoradio_icy::paths::Resource;
use autoradio_icy::{
    head::first_chars,
    response_heads::{Caching, Refuse, head_of_file},
};
use autoradio_machine::{Mount, MountName};
use autoradio_media::{
    Track,
    hls::{SEGMENT_S, Segment, extension, playlist},
};
use autoradio_placement::bandwidth::Room;
use autoradio_proto::peer::Fetch;
use autoradio_runtime::date;
use autoradio_stream::logs::{AGENT_CHARS_MAX, Listed, Window};
use autoradio_text::shell;
use bytes::Bytes;
use tokio::time::{Instant, sleep};

use super::{
    FrontError,
    listener::hold::{check_audio, hold_of, is_heard},
    listener_admission::{Offer, Rejection, check_mount},
    request::Request,
    state::Front,
};
use crate::{
    bandwidth::Reservation,
    context::Context,
    hls::{
        is_counted,
        rules::{household, sound_of, variant_uri},
    },
};

/// The minimum number of segments in a first playlist. With fewer, the player's buffer is empty when it requests the
/// next.
const SEGMENTS_MIN: usize = 2;
/// How long a request waits for segments: long enough for a new mount's first ones, and shorter than hls.js's timeout
/// for its first playlist.
const HOLD_LIMIT: Duration = Duration::from_secs(SEGMENTS_MIN as u64 * SEGMENT_S + 3);
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A MIME type and a body.
type File = (&'static str, Bytes);

/// A new player must not start in a log that lags. A player that is already listening can use any segment of that log.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Asker {
    New,
    Listening,
}

/// Serves one HLS request.
pub(crate) async fn serve(
    front: &Front,
    request: Request,
    mount: MountName,
    resource: Resource,
) -> Result<(), FrontError> {
    let (ctx, head, ip) = (front.context(), &request.head, request.from.ip());
    let user_agent = first_chars(head.user_agent(), AGENT_CHARS_MAX).to_owned();
    let household = household(ip, &user_agent, head.header("x-playback-session-id").unwrap_or_default());
    let found = async {
        let settings = front.mount(&mount).await.ok_or(Refuse::UnknownMount)?;
        let arrival = admit(front, &request, (&mount, &settings), household).await?;
        let asker = if arrival.is_some() { Asker::New } else { Asker::Listening };
        let checksum = head.parameter("v").map(str::parse).transpose().map_err(|_| no_such_segment());
        let file = file(ctx, (&mount, &settings), resource, checksum, asker).await?;
        // Admit only on success: a player that was rejected because the log lags must still count as new when it
        // retries.
        if let Some(bandwidth) = arrival {
            ctx.hls.admit(&mount, household, ip, bandwidth);
        }
        Ok::<_, Rejection>(file)
    };
    let (content_type, mut body) = match found.await {
        Ok(file) => file,
        Err(rejection) => return rejection.send(request).await,
    };
    let caching = match resource {
        Resource::Playlist | Resource::Variants => Caching::Briefly,
        // Without its checksum, a number may name another segment after a partition.
        Resource::Segment(_) if head.parameter("v").is_none() => Caching::Never,
        Resource::Segment(_) | Resource::Init(_) => Caching::Immutable,
    };
    let response =
        head_of_file(&date::now(), content_type, Some(body.len()), caching, head.header("authorization").is_some());
    if head.method == "HEAD" {
        body.clear();
    }
    if let (Resource::Segment(segment), 1..) = (resource, body.len()) {
        // Count before the write, which is slow on a nearly saturated link.
        ctx.bandwidth.count_fetch(&mount, segment, household, body.len());
        ctx.hls.end_arrival(&mount, household);
    }
    let _at_work = request.guest.work();
    request.answer_with_body(&response, &body).await?;
    if let (Resource::Segment(segment), 1..) = (resource, body.len()) {
        ctx.reporter.count_sent(body.len() as u64);
        ctx.hls.fetched(&mount, Fetch { household, segment, ip: ip.to_canonical().to_string(), user_agent });
    }
    Ok(())
}

/// Returns a bandwidth reservation for a client group that is new to this node, or `None` for a known group.
async fn admit(
    front: &Front,
    request: &Request,
    (mount, settings): (&MountName, &Mount),
    household: u64,
) -> Result<Option<Reservation>, Rejection> {
    let ctx = front.context();
    if ctx.hls.is_kicked(mount, household) {
        return Err(Refuse::Other(403, "an operator has disconnected this listener; try again later".into()).into());
    }
    check_audio(ctx, mount)?;
    if !is_heard(ctx, mount, settings, hold_of(ctx, mount)).await {
        return Err(Refuse::SilentMount.into());
    }
    if ctx.hls.returns(mount, household) {
        return Ok(None);
    }
    if let Err(refuse) = check_mount(ctx, settings, mount)
        && !is_counted(ctx, mount, household).await
    {
        return Err(refuse.into());
    }
    let offer = Offer::new(ctx, request.from.ip(), &ctx.raft.with_catalog(|catalog| sound_of(catalog, mount)));
    // A redirect would tie a player that is already listening to one node, and so cost it its failover.
    if offer.room() == Room::Reserve && is_counted(ctx, mount, household).await {
        return Ok(Some(offer.accept_counted()?));
    }
    // Some players request the first URL again for each playlist. The seed sends them to the same node each time.
    offer.check_redirect(front, request, mount, household)?;
    if offer.room() > Room::Reserve && is_counted(ctx, mount, household).await {
        return Ok(Some(offer.accept_counted()?));
    }
    // Release the slot: the player gets a slot at the node that counts it.
    Ok(Some(offer.accept()?.bandwidth))
}

/// `checksum` is the parameter `v` of a segment's URL. Playlists of earlier versions have none.
async fn file(
    ctx: &Context,
    (mount, settings): (&MountName, &Mount),
    resource: Resource,
    checksum: Result<Option<u32>, Refuse>,
    asker: Asker,
) -> Result<File, Refuse> {
    let window = |mount| {
        let catalog = ctx.raft.catalog();
        ctx.hls.window(&ctx.on_air, &catalog, &sound_of(&catalog, mount))
    };
    let until = Instant::now() + HOLD_LIMIT;
    match resource {
        Resource::Playlist => {
            let listed = listed(ctx, || window(mount), until, asker).await?;
            Ok((playlist::CONTENT_TYPE, listed.playlist(mount)))
        }
        Resource::Variants => {
            let (catalog, mut variants) = (ctx.raft.catalog(), Vec::new());
            let on_air = settings.variants.iter().filter(|variant| catalog.origins.contains_key(*variant));
            for variant in std::iter::once(mount).chain(on_air) {
                match listed(ctx, || window(variant), until, asker).await {
                    Ok(listed) => variants.push((variant_uri(mount, variant), listed.segments.clone())),
                    Err(refuse) if variant == mount => return Err(refuse),
                    Err(_) => {}
                }
            }
            Ok((playlist::CONTENT_TYPE, playlist::multivariant(&variants).into()))
        }
        Resource::Segment(number) => {
            let is_near = |newest: u64| (newest.saturating_sub(1)..=newest + SEGMENTS_MIN as u64).contains(&number);
            let (window, checksum) = (window(mount), checksum?);
            let find = || window.segment(&ctx.view.now(), number, checksum);
            let segment = match held(ctx, &window, until, find, is_near).await {
                // The segment exists, but has another checksum.
                Err(_) if window.segment(&ctx.view.now(), number, None).is_some() => return Err(no_such_segment()),
                segment => segment?,
            };
            Ok((segment.content_type(), segment.data))
        }
        Resource::Init(name) => {
            let has_it = |segment: &Segment| segment.init.as_ref().is_some_and(|(its, _)| *its == name);
            let window = window(mount);
            let segment = held(ctx, &window, until, || window.find(&ctx.view.now(), has_it), |_| true).await?;
            Ok((segment.content_type(), segment.init.unwrap_or_default().1))
        }
    }
}

/// Waits until the playlist has enough segments to start playback, and returns its contents.
async fn listed(
    ctx: &Context,
    window: impl Fn() -> Arc<Window>,
    until: Instant,
    asker: Asker,
) -> Result<Arc<Listed>, Refuse> {
    loop {
        // Look the window up on each pass: an AAC sibling may have been created in the meantime.
        let window = window();
        let (live, listed) = (window.live(), window.listed(&ctx.view.now()));
        check_audio(ctx, live.name())?;
        let is_past = listed.is_behind && asker == Asker::New;
        // After a partition the playlist starts again with one segment, and a player that is listening needs it at
        // once.
        let enough = if asker == Asker::New { SEGMENTS_MIN } else { 1 };
        if listed.segments.len() >= enough && !is_past {
            return Ok(listed);
        }
        if live.live()
            && live.with_log(|log| {
                log.join_point(0).is_some() && Track::of(log).and_then(|track| extension(track.codec)).is_none()
            })
        {
            let mount = live.name();
            let why = format!(
                "HLS carries MP3, AAC, Opus and FLAC, and {mount} uses another codec; radioctl edit-mount {} --hls-aac transcodes it",
                shell::quote(mount)
            );
            return Err(Refuse::Other(404, why));
        }
        if Instant::now() >= until {
            return if listed.segments.is_empty() || is_past { Err(not_yet()) } else { Ok(listed) };
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Finds a segment, and waits for it if it may still arrive, because ffmpeg and mpv skip a segment after a 404. A
/// segment may still arrive while the log is being replicated, or if `is_near` accepts the number of the open segment.
async fn held(
    ctx: &Context,
    window: &Window,
    until: Instant,
    find: impl Fn() -> Option<Segment>,
    is_near: impl Fn(u64) -> bool,
) -> Result<Segment, Refuse> {
    let mut may_come = true;
    while Instant::now() < until {
        if let Some(segment) = find() {
            return Ok(segment);
        }
        check_audio(ctx, window.live().name())?;
        if !may_come {
            return Err(no_such_segment());
        }
        let open = window.live().with_log(|log| log.marks().next_back().map(|mark| mark.number));
        may_come =
            window.live().lacks_history() || window.live().is_behind(&ctx.view.now()) || open.is_none_or(&is_near);
        sleep(LOOK_EVERY).await;
    }
    Err(not_yet())
}

fn no_such_segment() -> Refuse {
    Refuse::Other(404, "the segment does not exist or has expired; reload the playlist".into())
}

fn not_yet() -> Refuse {
    Refuse::Busy("no recent segment: the mount's source or transcoder is not sending, or this node lags".into())
}

//~ HOLD_LIMIT>WAIT_TIMEOUT LOOK_EVERY>POLL_INTERVAL Asker>PlayerState asker>player_state household>client_group listed#6>wait_for_playlist held>wait_for_segment has_it>has_init may_come>may_arrive not_yet>no_recent_segment _at_work>_busy is_past>is_stale front>state
