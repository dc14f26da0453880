//! Produces the responses of `radioctl recording get`.

use std::{collections::VecDeque, sync::Arc};

use autoradio_machine::{MountName, Recording};
use autoradio_media::{Container, Format, Frame, FrameKind, video::KEY_FRAME_INTERVAL_MAX_S};
use autoradio_proto::admin::{
    GetRecordingReply, RecordedFrame, RecordedFrames, RecordingGap, RecordingStart, get_recording_reply::Item,
    recorded_frame::Kind,
};
use futures_util::future::BoxFuture;
use tokio::sync::OwnedSemaphorePermit;

use super::{
    cursor::Cursor,
    locate::{SourceFilter, all_holders, locate},
    repeated_pictures::{self, LOOKAHEAD_ITEMS},
};
use crate::{
    block::Block,
    error::RecordingError,
    rules::{repeats::Repeats, timeline::Run},
    shared::Shared,
};

/// How far before the requested start the key frame of a video is searched.
const LEAD_IN_MS: u64 = KEY_FRAME_INTERVAL_MAX_S * 1_000;

/// The frames of a time range, read on demand.
pub struct Download {
    shared: Arc<Shared>,
    mount: MountName,
    range_ms: (u64, u64),
    /// For each mount id, the earliest recording of a source and of a fallback.
    recordings: Vec<Recording>,
    runs: std::vec::IntoIter<Run>,
    /// The run that was begun last, without its files.
    run: Option<Run>,
    cursor: Option<Cursor>,
    output: Output,
    /// A failure to read ahead. It is returned after the frames before it.
    error: Option<RecordingError>,
    _permit: OwnedSemaphorePermit,
}

/// Turns blocks into responses.
#[derive(Debug, Default)]
struct Output {
    items: VecDeque<Item>,
    /// The part of the current run to send, in microseconds since 1970.
    range_us: (u64, u64),
    /// The content type of the last `start`. `None` if the next audio needs a new `start`.
    content_type: Option<String>,
    /// A gap that is sent before the next frames.
    gap: Option<RecordingGap>,
    has_started: bool,
    /// The earliest time of a key frame in `lead_in`.
    lead_in_from_us: u64,
    /// The video frames since the last key frame before the range. The range's first pictures depend on them.
    lead_in: Vec<RecordedFrames>,
    repeats: Repeats,
}

impl Download {
    pub(crate) async fn start(
        shared: Arc<Shared>,
        mount: MountName,
        range_ms: (u64, u64),
        filter: SourceFilter<'_>,
        permit: OwnedSemaphorePermit,
    ) -> Result<Self, RecordingError> {
        let found = locate(&shared, &all_holders(&shared), &mount, range_ms, filter).await;
        if found.runs.is_empty() {
            let note =
                if found.warnings.is_empty() { String::new() } else { format!(" ({})", found.warnings.join("; ")) };
            return Err(RecordingError::NotFound { mount, note });
        }
        let output = Output { items: found.warnings.into_iter().map(Item::Warning).collect(), ..Output::default() };
        let mut recordings: Vec<_> =
            found.runs.iter().flat_map(|run| &run.files).map(|it| it.file.recording()).collect();
        recordings.sort_unstable_by_key(|it| (it.mount_id, it.is_fallback, it.start_ms));
        recordings.dedup_by_key(|it| (it.mount_id, it.is_fallback));
        let runs = found.runs.into_iter();
        Ok(Self {
            shared,
            mount,
            range_ms,
            recordings,
            runs,
            run: None,
            cursor: None,
            output,
            error: None,
            _permit: permit,
        })
    }

    /// The origins of the audio, so that the caller can repeat its permission check.
    #[must_use]
    pub fn recordings(&self) -> &[Recording] {
        &self.recordings
    }

    /// Returns the next response, or `None` at the end. Fails if no copy of some frames can be read.
    pub fn next_reply(&mut self) -> BoxFuture<'_, Result<Option<GetRecordingReply>, RecordingError>> {
        Box::pin(async move {
            // Reading ahead takes at most two reads per response, so that a slow copy does not make the client time out.
            for wanted in [LOOKAHEAD_ITEMS; 2].into_iter().chain(std::iter::repeat(1)) {
                if self.output.items.len() >= wanted || self.error.is_some() {
                    break;
                }
                if self.cursor.is_none() && !self.begin_run() {
                    break;
                }
                let Some(cursor) = &mut self.cursor else { break };
                let contents = cursor.next(&self.shared).await.unwrap_or_else(|error| {
                    self.error = Some(error);
                    None
                });
                let has_more = contents.is_some_and(|contents| {
                    let content_type = contents.description.epoch.content_type;
                    contents.blocks.into_iter().all(|block| self.output.push(&content_type, block))
                });
                if !has_more {
                    self.cursor = None;
                }
            }
            match self.output.pop() {
                Some(item) => Ok(Some(GetRecordingReply { item: Some(item) })),
                None => self.error.take().map_or(Ok(None), Err),
            }
        })
    }

    /// Returns false if no run is left.
    fn begin_run(&mut self) -> bool {
        let Some(mut run) = self.runs.next() else { return false };
        if let Some(before) = &self.run {
            // After a mere pause of the source, the decoder continues. A new start would drop frames up to a join point.
            if !run.follows(before) {
                self.output.content_type = None;
                self.output.repeats.begin_branch();
            }
            if let Some((from_ms, until_ms)) = run.gap_after(before) {
                self.output.gap.get_or_insert(RecordingGap { from_ms, until_ms }).until_ms = until_ms;
            }
        }
        // Copies differ slightly in their times, so apply a time limit only where the run has to be cut.
        let (from_ms, until_ms) = self.range_ms;
        let from_ms = if run.is_start_cut || from_ms > run.start_ms { from_ms.max(run.start_ms) } else { 0 };
        let until_ms = if run.is_end_cut || until_ms < run.end_ms { until_ms.min(run.end_ms) } else { u64::MAX };
        self.output.range_us = (from_ms.saturating_mul(1_000), until_ms.saturating_mul(1_000));
        let from_ms = from_ms.saturating_sub(LEAD_IN_MS).max(if run.is_start_cut { run.start_ms } else { 0 });
        (self.output.lead_in_from_us, self.output.lead_in) = (from_ms.saturating_mul(1_000), Vec::new());
        let files = std::mem::take(&mut run.files);
        self.cursor = Some(Cursor::new(self.mount.clone(), files, (run.first_seq, run.last_seq), from_ms));
        self.run = Some(run);
        true
    }
}

impl Output {
    /// Queues the block's frames that are in the range. Returns false if the range has ended.
    fn push(&mut self, content_type: &str, block: Block) -> bool {
        let reaches_range = block.end_us() >= self.range_us.0;
        let (mut header, mut time_us, mut batch) = (block.header, block.start_us, RecordedFrames::default());
        let is_untimed = block.frames.iter().all(|frame| frame.duration_us == 0);
        let container = Container::of_mime(content_type);
        for frame in block.frames {
            if time_us >= self.range_us.1 {
                break;
            }
            let time_ms = time_us / 1_000;
            time_us = time_us.saturating_add(frame.duration_us.into());
            if batch.frames.is_empty() {
                batch.time_ms = time_ms;
            }
            if frame.kind == FrameKind::Header {
                header = Some(frame.clone());
            }
            if self.repeats.take(time_ms, container, &frame) {
                self.send(std::mem::take(&mut batch));
                (self.content_type, self.lead_in) = (None, Vec::new());
            } else if self.content_type.as_deref() == Some(content_type) {
                self.repeats.record(time_ms, container, &frame);
                self.items.extend(self.gap.take().map(Item::Gap));
                batch.frames.push(to_wire(frame));
            } else if frame.kind == FrameKind::Header {
                self.lead_in.clear();
            } else if frame.kind == FrameKind::Join && (time_us > self.range_us.0 || (is_untimed && reaches_range)) {
                self.start(content_type);
                self.repeats.record(time_ms, container, &frame);
                batch.frames.extend(header.clone().into_iter().chain([frame]).map(to_wire));
            } else {
                self.keep_lead_in(content_type, header.as_ref(), time_ms, frame);
                if time_us > self.range_us.0 && !self.lead_in.is_empty() {
                    let lead_in = std::mem::take(&mut self.lead_in);
                    self.start(content_type);
                    self.items.extend(lead_in.into_iter().map(Item::Frames));
                }
            }
        }
        self.send(batch);
        time_us < self.range_us.1
    }

    fn pop(&mut self) -> Option<Item> {
        repeated_pictures::trim(&mut self.items);
        self.items.pop_front()
    }

    fn send(&mut self, batch: RecordedFrames) {
        if !batch.frames.is_empty() {
            self.items.push_back(Item::Frames(batch));
        }
    }

    fn keep_lead_in(&mut self, content_type: &str, header: Option<&Frame>, time_ms: u64, frame: Frame) {
        let batch = |frame| RecordedFrames { time_ms, frames: vec![to_wire(frame)] };
        if frame.kind == FrameKind::Join {
            let header = header.filter(|it| {
                time_ms >= self.lead_in_from_us / 1_000 && Format::of_video_header(content_type, &it.data).is_some()
            });
            self.lead_in = header.cloned().map(batch).into_iter().collect();
        }
        if !self.lead_in.is_empty() {
            self.lead_in.push(batch(frame));
        }
    }

    fn start(&mut self, content_type: &str) {
        self.lead_in.clear();
        let has_started = std::mem::replace(&mut self.has_started, true);
        self.items.extend(self.gap.take().filter(|_| has_started).map(Item::Gap));
        self.items.push_back(Item::Start(RecordingStart { content_type: content_type.to_owned() }));
        self.content_type = Some(content_type.to_owned());
    }
}

fn to_wire(frame: Frame) -> RecordedFrame {
    let kind = match frame.kind {
        FrameKind::Header => Kind::Header,
        FrameKind::Join => Kind::Join,
        FrameKind::Continue => Kind::Continue,
        FrameKind::Title => Kind::Title,
    };
    RecordedFrame { kind: kind.into(), duration_us: frame.duration_us, data: frame.data }
}

#[cfg(test)]
mod tests {
    use autoradio_media::Position;

    use super::*;

    /// Downloads two branches with one frame per second and letter. A digit is no join point. `|` stands for a start.
    fn download(first: &str, second_start_s: u64, second: &str) -> String {
        let mut output = Output { range_us: (0, u64::MAX), ..Output::default() };
        for (start_s, letters) in [(0, first), (second_start_s, second)] {
            let frame = |letter: u8| Frame {
                position: Position::default(),
                kind: if letter.is_ascii_digit() { FrameKind::Continue } else { FrameKind::Join },
                duration_us: 1_000_000,
                data: vec![letter].into(),
            };
            output.push(
                "audio/mpeg",
                Block {
                    start_us: start_s * 1_000_000,
                    frames: letters.bytes().map(frame).collect(),
                    ..Block::default()
                },
            );
            output.content_type = None;
            output.repeats.begin_branch();
        }
        let text = |item| match item {
            Item::Frames(batch) => batch.frames.iter().map(|frame| char::from(frame.data[0])).collect(),
            _ => "|".to_owned(),
        };
        std::iter::from_fn(|| output.pop()).map(text).collect()
    }

    #[test]
    fn frames_that_both_branches_have_are_sent_once() {
        assert_eq!(download("abcdef", 5, "efgh"), "|abcdef|gh");
        assert_eq!(download("abcdef", 4, "__fgh"), "|abcdef|__|gh");
        assert_eq!(download("abcde_", 6, "___g"), "|abcde_|__g");
    }

    #[test]
    fn last_pictures_are_dropped_only_if_the_next_branch_has_them_all() {
        assert_eq!(download("a1b2c", 3, "b2c3d"), "|a1b2|c3d");
        assert_eq!(download("a1b23", 3, "b234c"), "|a1|b234c");
        assert_eq!(download("a1b23", 3, "b2"), "|a1b23|b2");
        assert_eq!(download("a1b23", 3, "b45c"), "|a1b23|b45c");
    }

    #[test]
    fn silence_and_loops_stay_whole_across_a_fork() {
        for letters in ["______", "ababab", "abcabc", "abcdabcd", "abcdef"] {
            assert_eq!(download(letters, letters.len() as u64, letters), format!("|{letters}|{letters}"));
        }
    }
}
