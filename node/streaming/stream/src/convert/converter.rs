//! The pump's handle to a running conversion.

use std::time::Duration;

use autoradio_description::StreamDescription;
use autoradio_machine::MountName;
use autoradio_media::{Container, Cut, Encoding, FrameKind, NumberedItem, Splicer, StreamItem};
use tokio::sync::{Semaphore, SemaphorePermit, mpsc};
use tokio_util::task::AbortOnDropHandle;

use super::{
    process::{Input, Output, Process},
    rules::Target,
    timeline::Timeline,
};
use crate::{Context, logs::AwakeClock};

/// The maximum number of conversions on a node. Each runs one ffmpeg process, which competes with listeners for CPU.
const CONVERSIONS_MAX: usize = 16;
/// The capacity of the queue in front of ffmpeg, in frames. It holds [`PAUSE_FRAMES`] and the largest single read.
const INPUT_FRAMES_MAX: usize = 8_192;
/// Reading from the source pauses while this many frames wait for ffmpeg.
const PAUSE_FRAMES: usize = 256;
/// The capacity of the queue behind ffmpeg, in reads.
const OUTPUTS_MAX: usize = 16;
/// How long ffmpeg may produce nothing after output is due. It covers a start on an overloaded machine.
pub(super) const OUTPUT_TIMEOUT: Duration = Duration::from_secs(15);
const STALL_LIMIT: StallLimit = StallLimit { input_us: 5_000_000, timeout: OUTPUT_TIMEOUT };
/// The limit of a transcoder that has produced output. The next one continues its audio, so it is replaced while the
/// listeners' buffers last.
const RUNNING_TRANSCODER_STALL_LIMIT: StallLimit = StallLimit { input_us: 1_000_000, timeout: Duration::from_secs(1) };

static PERMITS: Semaphore = Semaphore::const_new(CONVERSIONS_MAX);

/// When ffmpeg counts as stalled.
#[derive(Clone, Copy)]
struct StallLimit {
    /// Output is due once ffmpeg has received this much audio, in microseconds.
    input_us: u64,
    /// How long ffmpeg may produce nothing after that.
    timeout: Duration,
}

/// Why a conversion could not start or continue.
#[derive(Debug, thiserror::Error)]
pub enum ConvertError {
    /// The source's container is not recognized.
    #[error("only MP3, AAC (ADTS), Ogg, WebM, FLAC and MPEG-TS can be converted")]
    UnknownContainer,
    /// No permit is free.
    #[error("this node already converts {CONVERSIONS_MAX} sources, which is the limit; connect to another node")]
    TooMany,
    /// ffmpeg produces nothing, or its queue is full.
    #[error("ffmpeg does not keep up with the source; check the node's CPU load")]
    Stalled,
    /// ffmpeg has failed, for this reason.
    #[error("{0}")]
    Ffmpeg(String),
}

/// Converted frames, with the source's titles between them.
pub struct Converted {
    pub(crate) content_type: &'static str,
    /// The frames and titles, in order.
    pub items: Vec<NumberedItem>,
}

/// Converts one source. Dropping it kills ffmpeg.
pub struct Converter {
    target: Target,
    source_type: String,
    /// Merges the chains of the source into one stream, so that a new Ogg title neither restarts ffmpeg nor leaves a gap.
    merger: Splicer,
    /// Whether ffmpeg has received a frame at which a decoder can start.
    has_joined: bool,
    /// `None` after [`Converter::close`].
    inputs: Option<mpsc::Sender<Input>>,
    outputs: mpsc::Receiver<Result<Output, String>>,
    timeline: Timeline,
    codec: StreamDescription,
    clock: AwakeClock,
    /// The audio that was queued since ffmpeg's last output.
    unconverted_us: u64,
    output_due_since: Option<Duration>,
    stall_limit: StallLimit,
    /// Replaces `stall_limit` when ffmpeg produces output.
    running_stall_limit: StallLimit,
    _permit: Option<SemaphorePermit<'static>>,
    _task: AbortOnDropHandle<()>,
}

impl Converter {
    /// Starts to convert a stream with the MIME type `source_type`.
    pub(crate) fn start(
        ctx: &Context,
        mount: &MountName,
        source_type: &str,
        target: Target,
    ) -> Result<Self, ConvertError> {
        let permit = PERMITS.try_acquire().map_err(|_| ConvertError::TooMany)?;
        Ok(Self { _permit: Some(permit), ..Self::spawn(ctx, mount, source_type, target)? })
    }

    /// Starts to encode a stream for the transcoding mount `mount`. It does not count against the limit on conversions.
    ///
    /// # Errors
    /// The container of `source_type` cannot be converted.
    pub fn for_transcoding(
        ctx: &Context,
        mount: &MountName,
        source_type: &str,
        encoding: Encoding,
    ) -> Result<Self, ConvertError> {
        let converter = Self::spawn(ctx, mount, source_type, Target::new(None, vec![encoding]))?;
        Ok(Self { running_stall_limit: RUNNING_TRANSCODER_STALL_LIMIT, ..converter })
    }

    fn spawn(ctx: &Context, mount: &MountName, source_type: &str, target: Target) -> Result<Self, ConvertError> {
        // Name the demuxer, so that the source's bytes cannot select another one.
        let demuxer = match Container::of_mime(source_type) {
            Container::Mp3 => "mp3",
            Container::Adts => "aac",
            Container::Ogg => "ogg",
            Container::WebM => "matroska",
            Container::Flac => "flac",
            Container::Ts => "mpegts",
            Container::Bytes => return Err(ConvertError::UnknownContainer),
        };
        let (input_sender, inputs) = mpsc::channel(INPUT_FRAMES_MAX);
        let (outputs, output_receiver) = mpsc::channel(OUTPUTS_MAX);
        let (mount, problems) = (mount.clone(), ctx.problems.clone());
        let process = Process { mount, problems, demuxer, target: target.clone(), inputs, outputs };
        Ok(Self {
            target,
            source_type: source_type.to_owned(),
            merger: Splicer::single_chain(source_type),
            has_joined: false,
            inputs: Some(input_sender),
            outputs: output_receiver,
            timeline: Timeline::default(),
            codec: StreamDescription::default(),
            clock: ctx.logs.clock().clone(),
            unconverted_us: 0,
            output_due_since: None,
            stall_limit: STALL_LIMIT,
            running_stall_limit: STALL_LIMIT,
            _permit: None,
            _task: AbortOnDropHandle::new(ctx.tasks.spawn(process.run())),
        })
    }

    pub(crate) fn target(&self) -> &Target {
        &self.target
    }

    /// Describes the output, for example as `mp3 44100 Hz stereo`.
    pub(crate) fn codec(&self) -> &StreamDescription {
        &self.codec
    }

    /// Queues a frame or a title. `is_new_format` means that the source's format changes with this frame.
    ///
    /// # Errors
    /// The queue is full.
    pub fn push(&mut self, item: NumberedItem, is_new_format: bool) -> Result<(), ConvertError> {
        if let StreamItem::Cut(Cut { kind, .. }) = &item.item {
            if *kind == FrameKind::Continue && !self.has_joined {
                return Ok(());
            }
            self.has_joined |= *kind == FrameKind::Join;
        }
        self.timeline.push_input(&item, self.clock.now());
        let (StreamItem::Cut(cut), Some(inputs)) = (item.item, &self.inputs) else { return Ok(()) };
        self.unconverted_us += u64::from(cut.duration_us);
        if is_new_format {
            self.merger = Splicer::single_chain(&self.source_type);
            // Another ffmpeg process must start.
            self.stall_limit = STALL_LIMIT;
        }
        for frame in self.merger.push(cut) {
            let input = Input { data: frame.data, is_new_stream: is_new_format || frame.kind == FrameKind::Header };
            // If the queue is closed, `next` reports why ffmpeg has ended.
            if let Err(mpsc::error::TrySendError::Full(_)) = inputs.try_send(input) {
                return Err(ConvertError::Stalled);
            }
        }
        Ok(())
    }

    /// Whether reading from the source must pause until ffmpeg has caught up.
    pub fn is_full(&self) -> bool {
        self.inputs.as_ref().is_some_and(|inputs| INPUT_FRAMES_MAX - inputs.capacity() >= PAUSE_FRAMES)
    }

    /// Whether [`Converter::poll`] may return items later, even if the source sends nothing more.
    pub(crate) fn has_pending(&self) -> bool {
        self.timeline.has_pending()
    }

    /// Checks that ffmpeg makes progress, and returns the items that can wait no longer.
    ///
    /// # Errors
    /// ffmpeg has stalled.
    pub fn poll(&mut self) -> Result<Vec<NumberedItem>, ConvertError> {
        let now = self.clock.now();
        if (self.unconverted_us >= self.stall_limit.input_us || self.is_full())
            && now >= *self.output_due_since.get_or_insert(now) + self.stall_limit.timeout
        {
            return Err(ConvertError::Stalled);
        }
        Ok(self.timeline.poll(now))
    }

    /// Ends the input, so that ffmpeg writes the rest of its output and exits.
    pub fn close(&mut self) {
        self.inputs = None;
    }

    /// Waits for the next frames. Returns `None` after the last frames of a closed converter. Cancel safe.
    ///
    /// # Errors
    /// ffmpeg has failed.
    pub async fn next(&mut self) -> Result<Option<Converted>, ConvertError> {
        let Output { content_type, codec, cuts } = match self.outputs.recv().await {
            Some(output) => output.map_err(ConvertError::Ffmpeg)?,
            None if self.inputs.is_none() => return Ok(None),
            None => return Err(ConvertError::Ffmpeg("the conversion ended unexpectedly".into())),
        };
        (self.codec, self.unconverted_us, self.output_due_since) = (codec, 0, None);
        self.stall_limit = self.running_stall_limit;
        Ok(Some(Converted { content_type, items: self.timeline.push_output(cuts, self.clock.now()) }))
    }
}
