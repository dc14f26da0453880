//! Decides whether a listener is admitted, redirected to another node, or rejected. The access rules come first, and then
//! the limits of the mount and of this node.

use std::net::IpAddr;

use autoradio_access::{Applicant, Denial, Pass};
use autoradio_icy::{
    paths::{STREAM_PREFIX, url_path},
    response_heads::{RefusalReason, redirect},
    route::{REDIRECTED, is_never_redirected, redirected_target},
};
use autoradio_machine::{Mount, MountName};
use autoradio_placement::nodes::{bandwidth::Room, eligibility::is_alive};
use autoradio_runtime::connection_limits::{FairPermit, SlotError};

use super::{
    ConnectionError, date,
    listener::{Permit, hold::check_audio},
    playlist,
    request::Request,
    state::ServerState,
};
use crate::{bandwidth::Reservation, context::Context};

/// Why a listener is not served here.
pub(crate) enum Rejection {
    Refused(RefusalReason),
    /// The listener is redirected to this URL on another node.
    Redirected(String),
}

impl From<RefusalReason> for Rejection {
    fn from(refuse: RefusalReason) -> Self {
        Self::Refused(refuse)
    }
}

impl From<Denial> for Rejection {
    fn from(denial: Denial) -> Self {
        Self::Refused(denial.into())
    }
}

/// Describes a request for the access rules.
pub(crate) fn applicant<'a>(request: &'a Request, mount: &'a MountName, settings: &'a Mount) -> Applicant<'a> {
    Applicant { mount, settings, head: &request.head, client: &request.client }
}

/// Admits a request that belongs to a session (`Access::join`). The connection cannot be evicted while the access check
/// is pending.
pub(crate) async fn join_session(ctx: &Context, request: &Request, applicant: &Applicant<'_>) -> Result<Pass, Denial> {
    let _busy = ctx.access.is_protected(applicant).then(|| request.permit.begin_request());
    ctx.access.join(applicant).await
}

/// Appends a query to a URL, which may already have one.
pub(crate) fn with_query(url: String, query: &str) -> String {
    match (query, url.contains('?')) {
        ("", _) => url,
        (_, true) => format!("{url}&{query}"),
        (_, false) => format!("{url}?{query}"),
    }
}

impl Rejection {
    /// Sends the response, and ends the connection.
    pub(crate) async fn send(self, request: Request) -> Result<(), ConnectionError> {
        match self {
            Self::Refused(refuse) => request.refuse(&refuse).await,
            Self::Redirected(url) => {
                let response = redirect(&url, &date::now(), request.head.method != "HEAD");
                request.respond(&response).await
            }
        }
    }
}

/// A tentative slot and bandwidth reservation for one more listener. Both are held until the listener is admitted or
/// rejected, so that concurrent requests cannot use the same capacity.
pub(crate) struct Offer {
    slot: Result<FairPermit, SlotError>,
    bandwidth: Reservation,
    bandwidth_room: Room,
}

impl Offer {
    pub(crate) fn new(ctx: &Context, ip: IpAddr, mount: &MountName) -> Self {
        let (bandwidth, bandwidth_room) = ctx.bandwidth.reserve(&ctx.logs, &ctx.view.now(), mount);
        let is_unfair = ctx.bandwidth.is_scarce() && (ctx.listener_slots.has_many(ip) || ctx.hls.has_many_arrivals(ip));
        let slot = if is_unfair { Err(SlotError::TooMany) } else { ctx.listener_slots.acquire(ip) };
        Self { slot, bandwidth, bandwidth_room }
    }

    pub(crate) fn room(&self) -> Room {
        self.bandwidth_room.max(if self.slot.is_ok() { Room::Free } else { Room::Overdraft })
    }

    /// Admits a listener that stays at this node, if the limits allow it.
    pub(crate) fn accept(self) -> Result<Permit, RefusalReason> {
        self.accept_within(Room::Reserve)
    }

    fn accept_within(self, bandwidth_room: Room) -> Result<Permit, RefusalReason> {
        let slot = self.slot.map_err(refusal_for)?;
        if self.bandwidth_room > bandwidth_room {
            return Err(no_bandwidth());
        }
        Ok(Permit { _slot: Some(slot), bandwidth: self.bandwidth, pass: Pass::default() })
    }

    /// Admits an HLS player that is already listening. Only bandwidth is checked, because the player already holds a
    /// listener slot on the node that counts it.
    pub(crate) fn accept_counted(self) -> Result<Reservation, RefusalReason> {
        if self.bandwidth_room > Room::Overdraft { Err(no_bandwidth()) } else { Ok(self.bandwidth) }
    }

    /// Redirects a request for HLS or for the web player's numbered stream, if this node is full and another node has
    /// more spare capacity.
    pub(crate) fn check_redirect(
        &self,
        state: &ServerState,
        applicant: &Applicant<'_>,
        seed: u64,
    ) -> Result<(), Rejection> {
        let Applicant { mount, head, client, .. } = *applicant;
        if self.room() == Room::Free || client.is_proxied || is_never_redirected(head) {
            return Ok(());
        }
        let Some(base) = playlist::other_node(state, mount, client, self.room(), seed) else { return Ok(()) };
        let credentials = state.context().access.credentials_query(applicant);
        Err(Rejection::Redirected(with_query(base + &redirected_target(head), &credentials)))
    }
}

/// Admits a listener of the plain stream. If `passthrough` is set, the listener is never redirected.
pub(crate) async fn admit(
    state: &ServerState,
    request: &Request,
    settings: &Mount,
    mount: &MountName,
    passthrough: bool,
) -> Result<Permit, Rejection> {
    let (access, applicant) = (&state.context().access, applicant(request, mount, settings));
    let screening = access.screen(&applicant).await?;
    let reserved = reserve(state, &applicant, passthrough || request.client.is_proxied);
    if !screening.needs_backend() {
        let permit = reserved?;
        return Ok(Permit { pass: access.confirm(&applicant, screening).await?, ..permit });
    }
    // Release the reserved capacity while the authentication backend decides, so that a slow backend cannot tie up
    // capacity that other mounts need.
    let (reserved, _busy) = (reserved.map(drop), request.permit.begin_request());
    let pass = match reserved {
        Ok(()) if request.head.parameter(REDIRECTED).is_some() => access.join(&applicant).await?,
        Ok(()) => access.confirm(&applicant, screening).await?,
        // Query the authentication backend before the redirect, because many players send their login only after a 401,
        // and only to the first host. The other node finds the session, and does not query the backend again.
        Err(Rejection::Redirected(url)) => {
            access.join(&applicant).await?;
            return Err(Rejection::Redirected(with_query(url, &format!("{REDIRECTED}=1"))));
        }
        Err(refused) => return Err(refused),
    };
    Ok(Permit { pass, ..reserve(state, &applicant, true)? })
}

/// Reserves this node's capacity for a listener of the plain stream, or chooses another node.
fn reserve(state: &ServerState, applicant: &Applicant<'_>, passthrough: bool) -> Result<Permit, Rejection> {
    let Applicant { mount, settings, client, .. } = *applicant;
    let ctx = state.context();
    let elsewhere = |room| {
        let base = (!passthrough).then(|| playlist::other_node(state, mount, client, room, fastrand::u64(..)))??;
        let url = format!("{base}{STREAM_PREFIX}{}", url_path(mount));
        Some(Rejection::Redirected(with_query(url, &ctx.access.credentials_query(applicant))))
    };
    check_audio(ctx, mount).map_err(|refuse| elsewhere(Room::Exhausted).unwrap_or(refuse.into()))?;
    check_mount(ctx, settings, mount)?;
    let (view, offer) = (ctx.view.now(), Offer::new(ctx, client.address.ip(), mount));
    let is_drained = view.catalog.members.get(&view.me).is_some_and(|me| me.drained);
    // A drained node still serves a listener that no other node has room for.
    let room = if is_drained { Room::Exhausted } else { offer.room() };
    match (room > Room::Free).then(|| elsewhere(room)).flatten() {
        Some(redirect) => Err(redirect),
        None => Ok(offer.accept()?),
    }
}

/// Admits a listener of the numbered stream, which the web player uses. `resumes` is set if the listener lost its
/// connection to another node.
pub(crate) async fn admit_numbered(
    state: &ServerState,
    request: &Request,
    settings: &Mount,
    mount: &MountName,
    resumes: bool,
) -> Result<Permit, Rejection> {
    let applicant = applicant(request, mount, settings);
    let pass = join_session(state.context(), request, &applicant).await?;
    check_mount(state.context(), settings, mount)?;
    let offer = Offer::new(state.context(), request.from.ip(), mount);
    offer.check_redirect(state, &applicant, fastrand::u64(..))?;
    Ok(Permit { pass, ..offer.accept_within(if resumes { Room::Overdraft } else { Room::Reserve })? })
}

fn no_bandwidth() -> RefusalReason {
    RefusalReason::Busy("this node has reached its bandwidth limit (--bwlimit); try again later".into())
}

/// The response for a listener that gets no slot.
fn refusal_for(reason: SlotError) -> RefusalReason {
    RefusalReason::Busy(match reason {
        SlotError::Full => "this node has reached its listener limit".into(),
        SlotError::TooMany => {
            "too many listeners from this address; the remaining slots are reserved for other addresses; try again later".into()
        }
    })
}

/// Rejects a listener if this node is isolated and has no audio for the mount, or if the mount has reached its
/// cluster-wide listener limit.
pub(crate) fn check_mount(ctx: &Context, settings: &Mount, mount: &MountName) -> Result<(), RefusalReason> {
    check_audio(ctx, mount)?;
    let Some(limit) = settings.max_listeners else { return Ok(()) };
    let view = ctx.view.now();
    let elsewhere = view.loads.iter().filter(|(id, _)| **id != view.me && is_alive(&view, **id));
    let elsewhere = elsewhere.filter_map(|(_, report)| report.load.mounts.get(mount)).map(|log| log.listeners);
    let here =
        [ctx.logs.get(mount).map_or(0, |live| live.feeds().reported_listeners()), ctx.logs.indirect_listeners(mount)];
    if elsewhere.chain(here).fold(0, u32::saturating_add) >= limit {
        return Err(RefusalReason::Busy(format!("{mount} has reached its listener limit ({limit})")));
    }
    Ok(())
}
