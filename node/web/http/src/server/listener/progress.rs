//! A listener's exact position in its stream.

use std::{io::IoSlice, sync::Arc};

use autoradio_events::RequestRecord;
use autoradio_media::{Chain, Container, MountLog, Position, Retimer, icy::IcyInserter};
use autoradio_stream::logs::{Chunk, Delivery, ListenerStart, LiveMount, Session};
use autoradio_text::Title;
use bytes::{Buf, Bytes};
use serde::{Deserialize, Serialize};

use super::{Head, IntroPlayback, unsent::Unsent};
use crate::{context::Context, server::player::Player};

/// The state that a listener's task, a fan-out loop or the next process needs to continue serving the listener. As a
/// [`Buf`], it yields the bytes to write next.
#[derive(Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) session: Arc<Session>,
    pub(crate) player: Player,
    pub(crate) way: Delivery,
    pub(crate) content_type: Arc<str>,
    icy: Option<Box<IcyInserter>>,
    /// The unsent part of the response head.
    head: Bytes,
    /// The unsent part of chunk `number`.
    unsent: Unsent,
    pub(crate) number: u64,
    /// The last queued frame, while a large burst is sent in parts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) burst_at: Option<Position>,
    pub(crate) chain: Chain,
    /// Whether the listener continues at the live position instead of with the next chunk. Any intro plays first.
    pub(crate) rejoins: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) intro: Option<Box<IntroPlayback>>,
    /// Rewrites the live stream's timestamps so that they continue from the end of the intro.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    retimer: Option<Box<Retimer>>,
    pub(crate) visit: RequestRecord,
}

impl Progress {
    pub(crate) fn new(
        session: Session,
        player: Player,
        way: Delivery,
        head: Head,
        joined: &ListenerStart,
        visit: RequestRecord,
    ) -> Self {
        let mut progress = Self {
            session: session.into(),
            player,
            way,
            content_type: joined.burst.content_type.clone(),
            icy: head.icy,
            head: head.bytes.into(),
            unsent: Unsent::default(),
            number: 0,
            burst_at: joined.rest,
            chain: Chain::default(),
            rejoins: head.intro.is_some(),
            intro: head.intro,
            retimer: None,
            visit,
        };
        if progress.intro.is_some() {
            // Send only the codec headers from the burst. The intro's audio follows them.
            let (chain, header_bytes) = joined.start;
            (progress.number, progress.chain) = (joined.number, chain);
            progress.queue_slices(vec![joined.burst.bytes.slice(..header_bytes)], joined.burst.title.as_ref());
        } else {
            progress.queue(joined.number, &joined.burst);
        }
        progress
    }

    /// Whether this chunk can be sent on the current response, and the player can decode it.
    pub(crate) fn can_follow(&self, chunk: &Chunk) -> bool {
        chunk.change.is_none_or(|change| self.player.follows(change))
            && (chunk.content_type == self.content_type
                || Container::same_stream(&chunk.content_type, &self.content_type))
    }

    /// Queues the next chunk.
    pub(crate) fn queue_next(&mut self, chunk: &Chunk) {
        self.queue(self.number + 1, chunk);
    }

    /// Queues `chunk` as chunk `number`. No audio is copied.
    pub(crate) fn queue(&mut self, number: u64, chunk: &Chunk) {
        if self.retimer.is_some() {
            return self.queue_retimed(Vec::new(), number, chunk);
        }
        (self.number, self.chain) = (number, chunk.chain);
        self.unsent = match &mut self.icy {
            Some(icy) => icy.insert(&chunk.bytes, chunk.title.as_ref()).into(),
            None => chunk.bytes.clone().into(),
        };
    }

    /// Ends the intro, and queues the first live audio.
    pub(super) fn queue_joint(&mut self, intro: IntroPlayback, joined: ListenerStart) {
        let ListenerStart { mut burst, start: (chain, header_bytes), number, .. } = joined;
        let header = burst.bytes.split_to(header_bytes);
        let (first, retimer) = intro.finish(&self.content_type, header, chain != self.chain);
        self.retimer = Some(Box::new(retimer));
        self.queue_retimed(first, number, &burst);
    }

    /// Waits until the intro's next chunk is due, and queues it. Returns false if no intro remains. Cancel safe.
    pub(super) async fn play_intro(&mut self, ctx: &Context, live: &LiveMount) -> bool {
        let Some(intro) = &mut self.intro else { return false };
        let Some(slices) = intro.next_chunk(ctx, live.name()).await else { return false };
        self.queue_slices(slices, live.with_log(MountLog::title).as_ref());
        true
    }

    fn queue_retimed(&mut self, mut slices: Vec<Bytes>, number: u64, chunk: &Chunk) {
        (self.number, self.chain) = (number, chunk.chain);
        slices.extend(self.retimer.iter_mut().flat_map(|retimer| retimer.rewrite(&chunk.bytes)));
        self.retimer.take_if(|retimer| retimer.is_finished());
        self.queue_slices(slices, chunk.title.as_ref());
    }

    fn queue_slices(&mut self, slices: Vec<Bytes>, title: Option<&Title>) {
        self.unsent = match &mut self.icy {
            Some(icy) => slices.iter().flat_map(|slice| icy.insert(slice, title)).collect::<Vec<_>>().into(),
            None => slices.into(),
        };
    }
}

impl Buf for Progress {
    fn remaining(&self) -> usize {
        self.head.len() + self.unsent.remaining()
    }

    fn chunk(&self) -> &[u8] {
        if self.head.is_empty() { self.unsent.chunk() } else { &self.head }
    }

    fn chunks_vectored<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        let count = self.head.chunks_vectored(slices);
        count + self.unsent.chunks_vectored(&mut slices[count..])
    }

    fn advance(&mut self, count: usize) {
        let of_head = count.min(self.head.len());
        if of_head == self.head.len() {
            // Replace the buffer to free it. Advancing to its end would keep the allocation.
            self.head = Bytes::new();
        } else {
            self.head.advance(of_head);
        }
        self.unsent.advance(count - of_head);
        self.visit.record_sent(count as u64);
    }
}
