//! Serves `/PATH.m3u8` and `/PATH.hls/…`. Each response closes its connection, so that a player's next request can fail
//! over to another node.

use std::{sync::Arc, time::Duration};

use autoradio_access::Applicant;
use autoradio_icy::paths::Resource;
use autoradio_icy::{
    head::first_chars,
    response_heads::{Caching, RefusalReason, file_head},
    visibility::is_hidden,
};
use autoradio_machine::MountName;
use autoradio_media::{
    Track,
    hls::{SEGMENT_S, Segment, extension, playlist},
};
use autoradio_placement::bandwidth::Room;
use autoradio_proto::peer::Fetch;
use autoradio_runtime::date;
use autoradio_stream::logs::{AGENT_CHARS_MAX, MediaPlaylist, Window};
use autoradio_text::shell;
use bytes::Bytes;
use tokio::time::{Instant, sleep};

use super::{
    ConnectionError,
    listener::hold::{check_audio, hold_of, is_on_air},
    listener_admission::{Offer, Rejection, applicant, check_mount, join_session, with_query},
    request::Request,
    state::ServerState,
};
use crate::{
    bandwidth::Reservation,
    context::Context,
    hls::{
        is_counted,
        rules::{client_group, segment_source, variant_uri, with_query_in_uris},
    },
};

/// The minimum number of segments in a new player's first playlist. With fewer segments, the player's buffer would be
/// empty by the time it reloads the playlist.
const SEGMENTS_MIN: usize = 2;
/// How long a request waits for segments. This is enough for a new mount to produce its first segments, and shorter
/// than hls.js's timeout for the first playlist.
const WAIT_TIMEOUT: Duration = Duration::from_secs(SEGMENTS_MIN as u64 * SEGMENT_S + 3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A MIME type and a body.
type File = (&'static str, Bytes);

/// Whether a player is new or already listening. A new player must not start from a log that lags behind the origin,
/// but a player that is already listening can use any segment of such a log.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PlayerState {
    New,
    Listening,
}

/// Serves one HLS request.
pub(crate) async fn serve(
    state: &ServerState,
    request: Request,
    mount: MountName,
    resource: Resource,
) -> Result<(), ConnectionError> {
    let (ctx, head, ip) = (state.context(), &request.head, request.from.ip());
    let user_agent = first_chars(head.user_agent(), AGENT_CHARS_MAX).to_owned();
    let client_group = client_group(ip, &user_agent, head.header("x-playback-session-id").unwrap_or_default());
    let found = async {
        let settings = state.mount(&mount).await.ok_or(RefusalReason::UnknownMount)?;
        let applicant = applicant(&request, &mount, &settings);
        let pass = join_session(ctx, &request, &applicant).await?;
        let arrival = admit(state, &applicant, client_group).await?;
        let player_state = if arrival.is_some() { PlayerState::New } else { PlayerState::Listening };
        let checksum = head.parameter("v").map(str::parse).transpose().map_err(|_| no_such_segment());
        let file = file(ctx, &applicant, resource, checksum, player_state).await?;
        // Admit the player only after a successful response. A player that was rejected because the log lags must still
        // count as new when it retries.
        if let Some(bandwidth) = arrival {
            ctx.hls.admit(&mount, client_group, ip, bandwidth);
        }
        Ok::<_, Rejection>((file, pass.grant().is_some()))
    };
    let ((content_type, mut body), is_protected) = match found.await {
        Ok(found) => found,
        Err(rejection) => return rejection.send(request).await,
    };
    let caching = match resource {
        Resource::Playlist | Resource::Variants => Caching::Briefly,
        // A segment URL without the checksum `v` must not be cached, because after a partition the same number may
        // refer to a different segment.
        Resource::Segment(_) if head.parameter("v").is_none() => Caching::Never,
        Resource::Segment(_) | Resource::Init(_) => Caching::Immutable,
    };
    let is_private = is_protected || head.header("authorization").is_some();
    let response = file_head(&date::now(), content_type, Some(body.len()), caching, is_private);
    if head.method == "HEAD" {
        body.clear();
    }
    if let (Resource::Segment(segment), 1..) = (resource, body.len()) {
        // Count the fetch before writing the response, because the write is slow on a nearly saturated link.
        ctx.bandwidth.count_fetch(&mount, segment, client_group, body.len());
        ctx.hls.end_arrival(&mount, client_group);
    }
    let _busy = request.permit.begin_request();
    request.respond_with_body(&response, &body).await?;
    if let (Resource::Segment(segment), 1..) = (resource, body.len()) {
        ctx.reporter.count_sent(body.len() as u64);
        ctx.hls.queue_fetch(
            &mount,
            Fetch {
                household: client_group,
                segment,
                ip: ip.to_canonical().to_string(),
                user_agent,
                bytes: body.len() as u64,
            },
        );
    }
    Ok(())
}

/// Admits an HLS client. Returns a bandwidth reservation if its client group is new to this node, or `None` if the
/// group is already known.
async fn admit(
    state: &ServerState,
    applicant: &Applicant<'_>,
    client_group: u64,
) -> Result<Option<Reservation>, Rejection> {
    let (ctx, Applicant { mount, settings, client, .. }) = (state.context(), *applicant);
    if ctx.hls.is_kicked(mount, client_group) {
        return Err(
            RefusalReason::Other(403, "an operator has disconnected this listener; try again later".into()).into()
        );
    }
    check_audio(ctx, mount)?;
    if !is_on_air(ctx, mount, settings, hold_of(ctx, mount)).await {
        return Err(RefusalReason::NoSource.into());
    }
    if ctx.hls.renew_admission(mount, client_group) {
        return Ok(None);
    }
    if let Err(refuse) = check_mount(ctx, settings, mount)
        && !is_counted(ctx, mount, client_group).await
    {
        return Err(refuse.into());
    }
    let offer = Offer::new(ctx, client.address.ip(), &ctx.raft.with_catalog(|catalog| segment_source(catalog, mount)));
    // Do not redirect a player that is already listening: it would be tied to one node, and could no longer fail over.
    if offer.room() == Room::Reserve && is_counted(ctx, mount, client_group).await {
        return Ok(Some(offer.accept_counted()?));
    }
    // Some players request the original URL again for each playlist. The client group seeds the choice of node, so they
    // are redirected to the same node each time.
    offer.check_redirect(state, applicant, client_group)?;
    if offer.room() > Room::Reserve && is_counted(ctx, mount, client_group).await {
        return Ok(Some(offer.accept_counted()?));
    }
    // Keep only the bandwidth. The player's listener slot is taken on the node that counts the player.
    Ok(Some(offer.accept()?.bandwidth))
}

/// Returns the requested playlist or segment. `checksum` is the parameter `v` of a segment's URL, which the playlists
/// of earlier versions omit.
async fn file(
    ctx: &Context,
    applicant: &Applicant<'_>,
    resource: Resource,
    checksum: Result<Option<u32>, RefusalReason>,
    player_state: PlayerState,
) -> Result<File, RefusalReason> {
    let (mount, until) = (applicant.mount, Instant::now() + WAIT_TIMEOUT);
    let window = |mount| window_of(ctx, mount);
    match resource {
        Resource::Playlist => {
            let listed = wait_for_playlist(ctx, || window(mount), until, player_state).await?;
            Ok((
                playlist::CONTENT_TYPE,
                with_query_in_uris(listed.playlist(mount), &ctx.access.credentials_query(applicant)),
            ))
        }
        Resource::Variants => Box::pin(variants(ctx, applicant, until, player_state)).await,
        Resource::Segment(number) => {
            let is_near = |newest: u64| (newest.saturating_sub(1)..=newest + SEGMENTS_MIN as u64).contains(&number);
            let (window, checksum) = (window(mount), checksum?);
            let find = || window.segment(&ctx.view.now(), number, checksum);
            let segment = match wait_for_segment(ctx, &window, until, find, is_near).await {
                // The segment exists, but has another checksum.
                Err(_) if window.segment(&ctx.view.now(), number, None).is_some() => return Err(no_such_segment()),
                segment => segment?,
            };
            Ok((segment.content_type(), segment.data))
        }
        Resource::Init(name) => {
            let has_init = |segment: &Segment| segment.init.as_ref().is_some_and(|(its, _)| *its == name);
            let window = window(mount);
            let segment =
                wait_for_segment(ctx, &window, until, || window.find(&ctx.view.now(), has_init), |_| true).await?;
            Ok((segment.content_type(), segment.init.unwrap_or_default().1))
        }
    }
}

fn window_of(ctx: &Context, mount: &MountName) -> Arc<Window> {
    let catalog = ctx.raft.catalog();
    ctx.hls.window(&ctx.logs, &catalog, &segment_source(&catalog, mount))
}

/// Builds the multivariant playlist. It omits variants that have no source or that the listener may not play. It also
/// omits hidden variants, unless the mount itself is hidden.
async fn variants(
    ctx: &Context,
    applicant: &Applicant<'_>,
    until: Instant,
    player_state: PlayerState,
) -> Result<File, RefusalReason> {
    let (mount, catalog, mut variants) = (applicant.mount, ctx.raft.catalog(), Vec::new());
    let is_shown = |variant: &&MountName| {
        catalog.origins.contains_key(*variant) && (!is_hidden(&catalog, variant) || is_hidden(&catalog, mount))
    };
    let shown: Vec<_> = applicant.settings.variants.iter().filter(is_shown).collect();
    for variant in std::iter::once(mount).chain(shown) {
        let Some(settings) = catalog.mounts.get(variant) else { continue };
        let applicant = Applicant { mount: variant, settings, ..*applicant };
        if variant != mount && !ctx.access.would_pass(&applicant).await {
            continue;
        }
        match wait_for_playlist(ctx, || window_of(ctx, variant), until, player_state).await {
            Ok(listed) => {
                let uri = with_query(variant_uri(mount, variant), &ctx.access.credentials_query(&applicant));
                variants.push((uri, listed.segments.clone()));
            }
            Err(refuse) if variant == mount => return Err(refuse),
            Err(_) => {}
        }
    }
    Ok((playlist::CONTENT_TYPE, playlist::multivariant(&variants).into()))
}

/// Waits until the playlist has enough segments to start playback, and returns its contents.
async fn wait_for_playlist(
    ctx: &Context,
    window: impl Fn() -> Arc<Window>,
    until: Instant,
    player_state: PlayerState,
) -> Result<Arc<MediaPlaylist>, RefusalReason> {
    loop {
        // Look the window up on each pass: an AAC sibling may have been created in the meantime.
        let window = window();
        let (live, listed) = (window.live(), window.listed(&ctx.view.now()));
        check_audio(ctx, live.name())?;
        let is_stale = listed.is_behind && player_state == PlayerState::New;
        // Require only one segment for a player that is already listening. After a partition the playlist restarts with
        // one segment, and such a player needs it at once.
        let enough = if player_state == PlayerState::New { SEGMENTS_MIN } else { 1 };
        if listed.segments.len() >= enough && !is_stale {
            return Ok(listed);
        }
        if live.live()
            && live.with_log(|log| {
                log.join_point(0).is_some() && Track::of(log).and_then(|track| extension(track.codec)).is_none()
            })
        {
            let mount = live.name();
            let why = format!(
                "HLS carries MP3, AAC, Opus and FLAC, and {mount} uses another codec; to transcode it, run radioctl edit-mount {} --hls-aac",
                shell::quote(mount)
            );
            return Err(RefusalReason::Other(404, why));
        }
        if Instant::now() >= until {
            return if listed.segments.is_empty() || is_stale { Err(no_recent_segment()) } else { Ok(listed) };
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Finds a segment, waiting for it if it may still arrive. Waiting is needed because ffmpeg and mpv skip a segment
/// after a 404. The segment may still arrive if the log is catching up, or if `is_near` returns true for the number of
/// the segment that is being written.
async fn wait_for_segment(
    ctx: &Context,
    window: &Window,
    until: Instant,
    find: impl Fn() -> Option<Segment>,
    is_near: impl Fn(u64) -> bool,
) -> Result<Segment, RefusalReason> {
    let mut may_arrive = true;
    while Instant::now() < until {
        if let Some(segment) = find() {
            return Ok(segment);
        }
        check_audio(ctx, window.live().name())?;
        if !may_arrive {
            return Err(no_such_segment());
        }
        let open = window.live().with_log(|log| log.marks().next_back().map(|mark| mark.number));
        may_arrive =
            window.live().lacks_history() || window.live().is_behind(&ctx.view.now()) || open.is_none_or(&is_near);
        sleep(POLL_INTERVAL).await;
    }
    Err(no_recent_segment())
}

fn no_such_segment() -> RefusalReason {
    RefusalReason::Other(404, "the segment does not exist or has expired; reload the playlist".into())
}

fn no_recent_segment() -> RefusalReason {
    RefusalReason::Busy(
        "no recent segment: the mount's source or transcoder is not sending, or replication to this node is lagging"
            .into(),
    )
}
