//! Serves `/PATH.m3u8` and `/PATH.hls/…`. Each response closes its connection, so that a player's next request can fail
//! over to another node.

mod files;
mod large_response;

use autoradio_access::Applicant;
use autoradio_icy::{
    head::first_chars,
    paths::Resource,
    response_heads::{Caching, RefusalReason, file_head},
};
use autoradio_machine::MountName;
use autoradio_placement::nodes::bandwidth::Room;
use autoradio_proto::peer::Fetch;
use autoradio_runtime::date;
use autoradio_stream::logs::AGENT_CHARS_MAX;

use self::files::{File, FileRequest};
use super::{
    ConnectionError,
    listener::hold::{check_audio, hold_of, is_on_air},
    listener_admission::{Offer, Rejection, applicant, check_mount, join_session},
    request::Request,
    state::ServerState,
};
use crate::{
    bandwidth::Reservation,
    hls::{is_counted, rewind::rewind_s, rules::client_group, segment_source},
};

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
        let arrival = admit(state, &applicant, client_group, resource).await?;
        let newcomer = arrival.is_some().then_some(client_group);
        let (checksum, ago) = (head.parameter("v"), head.parameter("ago"));
        let file = FileRequest { ctx, applicant: &applicant, newcomer, checksum, ago }.find(resource).await?;
        ctx.access.check_again(&applicant, &pass)?;
        // Admit the player only after a successful response. A player that was rejected because the log lags must still
        // count as new when it retries.
        if let Some(bandwidth) = arrival {
            ctx.hls.admit(&mount, client_group, ip, bandwidth);
        }
        Ok::<_, Rejection>((file, pass.grant().is_some()))
    };
    let (File { content_type, mut body, memory_file, period_ms, aired_ms }, is_protected) = match found.await {
        Ok(found) => found,
        Err(rejection) => return rejection.send(request).await,
    };
    let caching = match resource {
        Resource::Playlist | Resource::Variants | Resource::Rewind => Caching::Briefly,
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
        ctx.bandwidth.count_fetch(&mount, segment, client_group, body.len(), period_ms);
        ctx.hls.end_arrival(&mount, client_group);
    }
    if resource == Resource::Rewind {
        // A long playlist needs as much bandwidth as the audio. Count it under a number that no segment has.
        let period = ctx.clock.now_ms() / period_ms;
        ctx.bandwidth.count_fetch(&mount, u64::MAX - period, client_group, body.len(), period_ms);
    }
    let _busy = request.permit.begin_request();
    match body.len() {
        large_response::BYTES_MIN.. => Box::pin(large_response::send(request, &response, &body, memory_file)).await?,
        _ => request.respond_with_body(&response, &body).await?,
    }
    if let (Resource::Segment(segment), 1..) = (resource, body.len()) {
        ctx.reporter.count_sent(body.len() as u64);
        let (ip, bytes) = (ip.to_canonical().to_string(), body.len() as u64);
        ctx.hls.queue_fetch(&mount, Fetch { household: client_group, segment, ip, user_agent, bytes, aired_ms });
    }
    Ok(())
}

/// Admits an HLS client. Returns a bandwidth reservation if its client group is new to this node, or `None` if the
/// group is already known.
async fn admit(
    state: &ServerState,
    applicant: &Applicant<'_>,
    client_group: u64,
    resource: Resource,
) -> Result<Option<Reservation>, Rejection> {
    let (ctx, Applicant { mount, settings, client, .. }) = (state.context(), *applicant);
    if ctx.hls.is_kicked(mount, client_group) {
        return Err(
            RefusalReason::Other(403, "an operator has disconnected this listener; try again later".into()).into()
        );
    }
    // Recordings are available while the mount is off air.
    if rewind_s(settings).is_none() || matches!(resource, Resource::Playlist | Resource::Variants) {
        check_audio(ctx, mount)?;
        if !is_on_air(ctx, mount, settings, hold_of(ctx, mount)).await {
            return Err(RefusalReason::NoSource.into());
        }
    }
    if ctx.hls.renew_admission(mount, client_group) {
        return Ok(None);
    }
    if let Err(refuse) = check_mount(ctx, settings, mount)
        && !is_counted(ctx, mount, client_group).await
    {
        return Err(refuse.into());
    }
    let offer = Offer::new(ctx, client.address.ip(), &segment_source(ctx, &ctx.raft.catalog(), mount));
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
