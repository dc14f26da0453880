//! Decides whether a listener is admitted, redirected to another node, or rejected.

use std::net::IpAddr;

use autoradio_icy::{
    forwarded::Client,
    paths::{STREAM_PREFIX, url_path},
    response_heads::{RefusalReason, redirect},
    route::{is_never_redirected, redirected_target},
};
use autoradio_machine::{Mount, MountName};
use autoradio_placement::{bandwidth::Room, eligibility::is_alive};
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
        Ok(Permit { _slot: Some(slot), bandwidth: self.bandwidth })
    }

    /// Admits an HLS player that is already listening. The player needs only bandwidth here, because its slot is on the
    /// node that counts it.
    pub(crate) fn accept_counted(self) -> Result<Reservation, RefusalReason> {
        if self.bandwidth_room > Room::Overdraft { Err(no_bandwidth()) } else { Ok(self.bandwidth) }
    }

    /// Redirects a request for HLS or for the numbered stream, if this node is full and another has more room.
    pub(crate) fn check_redirect(
        &self,
        state: &ServerState,
        request: &Request,
        mount: &MountName,
        seed: u64,
    ) -> Result<(), Rejection> {
        if self.room() == Room::Free || request.client.is_proxied || is_never_redirected(&request.head) {
            return Ok(());
        }
        let other = playlist::other_node(state, mount, request.client.is_secure, self.room(), seed);
        other.map_or(Ok(()), |base| Err(Rejection::Redirected(base + &redirected_target(&request.head))))
    }
}

/// Admits a listener of the plain stream. If `passthrough` is set, the listener is never redirected.
pub(crate) fn admit(
    state: &ServerState,
    client: &Client,
    settings: &Mount,
    mount: &MountName,
    passthrough: bool,
) -> Result<Permit, Rejection> {
    let ctx = state.context();
    let elsewhere = |room| {
        let base =
            (!passthrough).then(|| playlist::other_node(state, mount, client.is_secure, room, fastrand::u64(..)))??;
        Some(Rejection::Redirected(format!("{base}{STREAM_PREFIX}{}", url_path(mount))))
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

/// Admits a listener of the numbered stream. `resumes` is set if the listener lost its connection to another node.
pub(crate) fn admit_numbered(
    state: &ServerState,
    request: &Request,
    settings: &Mount,
    mount: &MountName,
    resumes: bool,
) -> Result<Permit, Rejection> {
    check_mount(state.context(), settings, mount)?;
    let offer = Offer::new(state.context(), request.from.ip(), mount);
    offer.check_redirect(state, request, mount, fastrand::u64(..))?;
    Ok(offer.accept_within(if resumes { Room::Overdraft } else { Room::Reserve })?)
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
    let here = [ctx.logs.get(mount).map_or(0, |live| live.reported_listeners()), ctx.logs.indirect_listeners(mount)];
    if elsewhere.chain(here).fold(0, u32::saturating_add) >= limit {
        return Err(RefusalReason::Busy(format!("{mount} has reached its listener limit ({limit})")));
    }
    Ok(())
}
