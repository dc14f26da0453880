//! What other nodes ask of this node's logs.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::server::{BatchStream, FabricService};
use autoradio_machine::MountName;
use autoradio_media::{Frame, LogError, MountLog, Position};
use autoradio_policy::takeover::URGENT_IDLE_MS;
use autoradio_proto::peer::{
    FrameBatch, HeadReply, HeadRequest, ListenersReply, ListenersRequest, SetTitleReply, SetTitleRequest,
    SubscribeRequest, listeners_request::Action,
};
use autoradio_text::Title;
use tokio::sync::mpsc;
use tokio_stream::{StreamExt, wrappers::ReceiverStream};
use tonic::Status;

use super::fork;
use super::wire::{
    mark_to_wire, position_from_wire, position_to_wire, progress_to_wire, sound_bytes, title_to_wire, to_wire,
};
use crate::{
    context::Context,
    hls,
    onair::{LiveMount, SourceState},
};

/// Frames sent at once; a subscriber that resumes far back gets several of these.
const BATCH_BYTES: usize = 64 * 1024;
/// Batches on their way to one subscriber; beyond, it is slower than its stream and must wait.
const BATCHES_MAX: usize = 8;

/// Answers for this node's logs.
#[derive(Clone)]
pub struct Fabric {
    ctx: Context,
}

impl Fabric {
    /// Answers for a node.
    #[must_use]
    pub fn new(ctx: Context) -> Self {
        Self { ctx }
    }

    pub(super) fn ctx(&self) -> &Context {
        &self.ctx
    }

    fn live(&self, mount: &str) -> Result<Option<Arc<LiveMount>>, Status> {
        let name = MountName::parse(mount).map_err(Status::invalid_argument)?;
        Ok(self.ctx.on_air.get(&name))
    }
}

#[tonic::async_trait]
impl FabricService for Fabric {
    async fn subscribe(&self, request: SubscribeRequest) -> Result<BatchStream, Status> {
        let is_same_mount = |live: &Arc<LiveMount>| request.created == 0 || request.created == live.created();
        let live = self
            .live(&request.mount)?
            .filter(is_same_mount)
            .ok_or_else(|| Status::not_found("no log of that mount here"))?;
        let (sender, receiver) = mpsc::channel(BATCHES_MAX);
        let stop = self.ctx.stop.clone();
        let after = request.after.map(position_from_wire);
        self.ctx.tasks.spawn(async move {
            let resumed = async {
                let after = match after.zip(request.lead_us) {
                    Some((after, lead_us)) if request.is_tail => Some(fork::tail_after(&live, after, lead_us)),
                    Some((after, lead_us)) => Some(fork::resume_after(&live, after, lead_us).await),
                    None => after,
                };
                copy(&live, after, &sender).await;
            };
            tokio::select! {
                () = resumed => {}
                () = sender.closed() => {}
                () = stop.cancelled() => {}
            }
        });
        let sent = self.ctx.metrics.fabric_sent_bytes_total.clone();
        Ok(Box::pin(ReceiverStream::new(receiver).map(move |batch| {
            sent.inc_by(batch.as_ref().map_or(0, sound_bytes));
            batch
        })))
    }

    async fn head(&self, request: HeadRequest) -> Result<HeadReply, Status> {
        let Some(live) = self.live(&request.mount)? else { return Ok(HeadReply::default()) };
        let source = live.source();
        let is_working =
            |source: &SourceState| !source.is_dead_air && source.idle < Duration::from_millis(URGENT_IDLE_MS);
        let will_contest =
            |source: &SourceState| request.priority.is_some_and(|rival| rival < source.priority) && is_working(source);
        if source.is_some_and(|source| source.epoch < request.epoch && !will_contest(&source)) {
            // What others are told of its end must stay its end.
            live.fence(request.epoch);
        }
        let (newest, oldest) = live.with_log(|log| (log.newest(), log.oldest()));
        Ok(HeadReply {
            newest: newest.map(position_to_wire),
            oldest: oldest.map(position_to_wire),
            has_source: source.is_some(),
            source_epoch: source.map_or(0, |s| s.epoch),
            source_idle_ms: source.map_or(0, |s| u64::try_from(s.idle.as_millis()).unwrap_or(u64::MAX)),
        })
    }

    async fn listeners(&self, request: ListenersRequest) -> Result<ListenersReply, Status> {
        let mount = MountName::parse(&request.mount).map_err(Status::invalid_argument)?;
        let action = request.action.ok_or_else(|| Status::unimplemented("this version does not know that action"))?;
        let connected = |action| self.ctx.on_air.audience().answer(&mount, action).map_err(Status::invalid_argument);
        let (mut reply, by_hls) = (connected(action.clone())?, &self.ctx.hls);
        match action {
            Action::ListAfter(after) => by_hls.add_to_page(&mount, after, &mut reply),
            Action::Kill(id) => reply.affected += u32::from(by_hls.kick(&mount, id)),
            Action::Fetched(fetched) => hls::count(&self.ctx, &mount, fetched.fetches),
            Action::Counts(household) => reply.affected = by_hls.counts(&mount, household).into(),
            Action::MoveTo(_) => {}
        }
        Ok(reply)
    }

    async fn set_title(&self, request: SetTitleRequest) -> Result<SetTitleReply, Status> {
        let live = self.live(&request.mount)?;
        Ok(SetTitleReply { done: live.is_some_and(|live| live.set_title(Title::decode(request.title.as_bytes()))) })
    }
}

/// Sends what follows `after` for as long as the subscriber takes it.
async fn copy(live: &LiveMount, mut after: Option<Position>, sender: &mpsc::Sender<Result<FrameBatch, Status>>) {
    let mut appends = live.appends();
    let mut first = true;
    loop {
        appends.mark_unchanged();
        // Under one lock: what the frames need must not be forgotten before it is read.
        let read = live.with_log(|log| {
            let frames = match log.after(after, BATCH_BYTES) {
                // Too far back: from the oldest, which the subscriber sees by the gap, and with its headers.
                Err(LogError::Fallen { .. }) => {
                    first = true;
                    log.after(None, BATCH_BYTES)
                }
                other => other,
            }?;
            let last = frames.last().map(|frame| frame.position);
            let mut batches = batches(log, frames, first);
            for batch in &mut batches {
                let unsent_us =
                    batch.frames.last().map_or(0, |it| log.audio_us_after(Position { epoch: it.epoch, seq: it.seq }));
                (batch.lead_us, batch.is_fallback) =
                    (live.lead_us().map(|lead| lead - unsent_us), live.ends_with_fallback());
            }
            Ok::<_, LogError>((last, batches))
        });
        let (last, batches) = match read {
            Ok(read) => read,
            Err(error) => return drop(sender.send(Err(Status::out_of_range(error.to_string()))).await),
        };
        let Some(last) = last else {
            if appends.changed().await.is_err() {
                return;
            }
            continue;
        };
        let end = live.known_end().map(position_to_wire);
        for batch in batches {
            if sender.send(Ok(FrameBatch { end, ..batch })).await.is_err() {
                return;
            }
        }
        (after, first) = (Some(last), false);
    }
}

/// One batch for each epoch among the frames: each says its content type and what it continues.
fn batches(log: &MountLog, frames: Vec<Frame>, first: bool) -> Vec<FrameBatch> {
    let mut batches: Vec<FrameBatch> = Vec::new();
    let mut epoch = None;
    let last = frames.last().map(|frame| frame.position).unwrap_or_default();
    for frame in frames {
        if epoch != Some(frame.position.epoch) {
            epoch = Some(frame.position.epoch);
            let start = log.epoch_start(frame.position.epoch).cloned();
            let header = if first && batches.is_empty() {
                log.header_for(frame.position).filter(|h| h.position != frame.position)
            } else {
                None
            };
            batches.push(FrameBatch {
                header: header.map(to_wire),
                content_type: start.as_ref().map_or_else(String::new, |s| s.content_type.clone()),
                continues: start.and_then(|s| s.continues).map(position_to_wire),
                title: (first && batches.is_empty()).then(|| log.title()).flatten().map(|title| title_to_wire(&title)),
                progress: log.progress_between(frame.position, last).into_iter().map(progress_to_wire).collect(),
                ..FrameBatch::default()
            });
        }
        let batch = batches.last_mut().expect("one was pushed for the first frame");
        batch.marks.extend(log.marks().filter(|mark| mark.frame == frame.position).cloned().map(mark_to_wire));
        batch.frames.push(to_wire(frame));
    }
    batches
}
