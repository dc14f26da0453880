//! Moves a connected listener to the live position, after a pause or a move to another mount.

use std::time::Duration;

use autoradio_machine::MountName;
use autoradio_media::{Change, Container};
use autoradio_stream::logs::{Burst, ListenerHandle, ListenerStart};
use bytes::Buf;
use tokio::time::Instant;

use super::{DisconnectReason, Listener, Progress, hold::is_held, join_now};
use crate::context::Context;

impl Listener {
    /// Switches the listener to another mount once its current chunk is written.
    pub(crate) fn move_to(&mut self, ctx: &Context, mount: MountName) {
        self.listening = ctx.logs.listen(&mount, &ctx.raft.catalog()).with_one_chain(self.progress.player.one_chain);
        if let Some(permit) = &mut self.permit {
            (permit.bandwidth, _) = ctx.bandwidth.reserve(&ctx.logs, &ctx.view.now(), &mount);
        }
        self.progress.rejoins = true;
        self.progress.visit.move_to(&mount);
        self.attendance = Some(ctx.logs.audience().register(&mount, self.progress.session.clone()));
        (self.mount, self.joined_at) = (mount, Instant::now());
    }
}

impl Progress {
    /// Continues at a frame boundary at the live position. There is no burst, because the player's buffer is full.
    pub(super) async fn rejoin(
        &mut self,
        ctx: &Context,
        listening: &mut ListenerHandle,
    ) -> Result<(), DisconnectReason> {
        let began = Instant::now();
        let ListenerStart { mut burst, start: (chain, header_bytes), number } = loop {
            match join_now(ctx, listening, Burst::Fixed(Duration::ZERO)).await {
                Ok(joined) => break joined.ok_or(DisconnectReason::Deleted)?,
                // Keep waiting for as long as the mount's other listeners would stay connected.
                Err(_) if is_held(ctx, listening.live().name(), began.elapsed()) => {}
                Err(_) => return Err(DisconnectReason::NoSource),
            }
        };
        let follows = chain.format.is_some() && chain.format == self.chain.format && self.player.follows(Change::Setup);
        if (chain.setup != self.chain.setup && !follows)
            || !Container::same_stream(&burst.content_type, &self.content_type)
        {
            return Err(DisconnectReason::FormatChanged);
        }
        match (chain == self.chain, Container::of_mime(&self.content_type)) {
            (true, _) | (_, Container::Flac) => burst.bytes.advance(header_bytes),
            (_, Container::Ogg) if !self.player.one_chain => {}
            _ => return Err(DisconnectReason::FormatChanged),
        }
        // Send an empty title if the mount has none. Otherwise the player would keep showing the previous mount's
        // title.
        burst.title.get_or_insert_default();
        (self.way, self.rejoins) = (listening.delivery(), false);
        self.queue(number, &burst);
        Ok(())
    }
}
