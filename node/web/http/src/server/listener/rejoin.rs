//! Moves a connected listener to the live position, after an intro, a pause or a move to another mount.

use std::time::Duration;

use autoradio_machine::MountName;
use autoradio_media::{Change, Container, Position};
use autoradio_stream::logs::{Burst, BurstPart, ListenerHandle, ListenerStart};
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
    /// Queues the part of a large burst that follows the frame `after`, or ends the burst.
    pub(super) fn continue_burst(
        &mut self,
        ctx: &Context,
        listening: &ListenerHandle,
        after: Position,
    ) -> Result<(), DisconnectReason> {
        match listening.burst_after(after) {
            BurstPart::Next(part, _) if !self.can_follow(&part) => return Err(DisconnectReason::FormatChanged),
            BurstPart::Next(part, last) => {
                self.queue(self.number, &part);
                self.burst_at = Some(last);
            }
            BurstPart::End(number) => (self.number, self.burst_at) = (number, None),
            BurstPart::Evicted => {
                super::count_slow(ctx, listening.live().name());
                self.rejoins = true;
            }
        }
        Ok(())
    }

    /// Resumes the listener at the live position, on a frame boundary. No burst is sent, because the player's buffer is
    /// normally full. The exception is after an intro, when a burst refills the buffer.
    pub(super) async fn rejoin(
        &mut self,
        ctx: &Context,
        listening: &mut ListenerHandle,
    ) -> Result<(), DisconnectReason> {
        let began = Instant::now();
        let wanted = Burst::Fixed(self.intro.as_ref().map_or(Duration::ZERO, |intro| intro.live_burst()));
        let ListenerStart { mut burst, start: (chain, header_bytes), first, number, rest } = loop {
            match join_now(ctx, listening, wanted).await {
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
        let has_header = match (chain == self.chain, Container::of_mime(&self.content_type)) {
            (true, _) | (_, Container::Flac) => true,
            (_, Container::Ogg) if !self.player.one_chain => false,
            _ => return Err(DisconnectReason::FormatChanged),
        };
        // Send an empty title if the mount has none. Otherwise the player would keep showing the previous mount's
        // title.
        burst.title.get_or_insert_default();
        (self.way, self.rejoins, self.burst_at) = (listening.delivery(), false, rest);
        if let Some(intro) = self.intro.take() {
            self.queue_joint(*intro, ListenerStart { burst, start: (chain, header_bytes), first, number, rest });
            return Ok(());
        }
        if has_header {
            burst.bytes.advance(header_bytes);
        }
        self.queue(number, &burst);
        Ok(())
    }
}
