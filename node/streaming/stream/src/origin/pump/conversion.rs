//! Routes a source's frames and titles to the regulator, either directly or through a converter.
//!
//! The route is chosen at the source's first frame, and again when its format changes. While the source is off air, the
//! route also follows the mount's format. A converted source stays converted for as long as it is on air.

use std::time::Duration;

use autoradio_machine::TRANSCODER_PRIORITY;
use autoradio_media::{
    Cut, Format, FormatTracker, FrameKind, NumberedItem, Parser, StreamItem, UnplayableError,
    playout::{Regulator, is_timed},
    video::resolution,
};
use tokio::time::timeout;

use super::Pump;
use crate::convert::{
    ConvertError, Converted, Converter,
    rules::{self, MountFormat, Policy, Target},
};

/// How long a waiting source's first frames are held until this node has a copy of the mount's audio.
const HOLD_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of items that are held.
const HELD_MAX: usize = 1_024;
/// How often the route of a waiting source is compared with the mount's format.
const REVIEW_INTERVAL: Duration = Duration::from_millis(500);
/// How long ffmpeg may take to convert the rest of a source that has ended.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default)]
enum Route {
    #[default]
    Direct,
    /// Another node plays the mount, and its format is not known here yet.
    Held {
        items: Vec<NumberedItem>,
        until: Duration,
    },
    Converted(Box<Converter>),
    Failed(UnplayableError),
}

/// The state of a source's conversion.
#[derive(Default)]
pub(super) struct Conversion {
    /// The format that the source sends. The pump's own content type, header and codec describe what is played.
    pub(super) source: FormatTracker,
    is_forced: bool,
    route: Route,
    /// Whether the format to be played is still unknown. The epoch cannot begin before it is known.
    pub(super) awaits_output: bool,
    next_review: Duration,
}

impl Conversion {
    /// Waits for the converter's next frames. Never returns if the source is not converted. Cancel safe.
    pub(super) async fn next(&mut self) -> Result<Option<Converted>, ConvertError> {
        match &mut self.route {
            Route::Converted(converter) => converter.next().await,
            _ => std::future::pending().await,
        }
    }

    /// Whether reading from the source must pause.
    pub(super) fn is_full(&self) -> bool {
        matches!(&self.route, Route::Converted(converter) if converter.is_full())
    }

    /// Whether items may become due even if the source sends nothing more.
    pub(super) fn has_pending(&self) -> bool {
        match &self.route {
            Route::Held { .. } => true,
            Route::Converted(converter) => converter.has_pending(),
            Route::Direct | Route::Failed(_) => false,
        }
    }

    /// Why the source must be disconnected, if it cannot be converted.
    pub(super) fn failure(&self) -> Option<UnplayableError> {
        if let Route::Failed(error) = &self.route { Some(error.clone()) } else { None }
    }

    /// The source's format for the next process, which starts a new converter. `None` if the source plays directly.
    pub(super) fn save(self) -> Option<FormatTracker> {
        (self.awaits_output || !matches!(self.route, Route::Direct)).then_some(self.source)
    }
}

impl Pump {
    /// Converts the source even if its format matches, and even if the mount does not have `--convert-sources`.
    pub fn always_converted(mut self) -> Self {
        self.conversion.is_forced = true;
        self
    }

    fn policy(&self) -> Policy {
        let (raft, name) = (&self.claims.context().raft, self.live.name());
        let is_enabled = raft.with_catalog(|catalog| catalog.mounts.get(name).is_some_and(|it| it.convert_sources));
        match (self.conversion.is_forced, is_enabled) {
            (true, _) => Policy::Always,
            // A transcoder's format is a setting of the mount, so a change to it must take effect.
            (false, true) if self.origin.priority != TRANSCODER_PRIORITY => Policy::IfDifferent,
            (false, _) => Policy::Never,
        }
    }

    fn mount_format(&self) -> Option<MountFormat> {
        self.live.with_log(MountFormat::of)
    }

    fn target(&self) -> Option<Target> {
        let policy = Some(self.policy()).filter(|policy| *policy != Policy::Never)?;
        rules::target(policy, self.live.name().as_str(), self.mount_format(), self.conversion.source.format()?)
    }

    /// Starts routing a stream whose content type has been detected.
    pub(super) fn begin_stream(&mut self) {
        self.conversion.source = FormatTracker::new(&self.origin.content_type, None);
        if self.policy() == Policy::Never {
            return self.writer.iter_mut().for_each(|writer| writer.begin(&self.origin.content_type));
        }
        self.conversion.awaits_output = true;
        self.hold_until_format_is_known();
    }

    /// Continues a stream that the previous process converted.
    pub(super) fn resume_conversion(&mut self, source: FormatTracker) {
        self.conversion.source = source;
        self.discard_output();
        self.hold_until_format_is_known();
    }

    fn hold_until_format_is_known(&mut self) {
        let is_claimed = self.claims.context().raft.catalog().origins.contains_key(self.live.name());
        if is_claimed && !self.is_on_air() && self.mount_format().is_none() {
            self.conversion.route = Route::Held { items: Vec::new(), until: self.now() + HOLD_TIMEOUT };
        }
    }

    /// Passes an item of the source on.
    pub(super) fn route(&mut self, item: NumberedItem) {
        if let Route::Held { items, .. } = &mut self.conversion.route {
            return items.push(item);
        }
        let mut is_new_format = false;
        if let StreamItem::Cut(cut) = &item.item {
            is_new_format = self.conversion.source.push(cut);
            if is_new_format && matches!(self.conversion.route, Route::Direct) {
                self.choose_first_route(cut, item.next);
                is_new_format = false;
            }
        }
        self.forward(item, is_new_format);
    }

    /// Chooses the route for a format that begins with `cut`. `next` is that frame's item number.
    fn choose_first_route(&mut self, cut: &Cut, next: u64) {
        let target = self.target();
        if target.is_none() && !self.conversion.awaits_output {
            return;
        }
        if !self.is_on_air() {
            self.discard_output();
        }
        self.switch_to(target);
        if cut.kind != FrameKind::Header {
            self.repeat_header(next.saturating_sub(1));
        }
    }

    fn forward(&mut self, item: NumberedItem, is_new_format: bool) {
        match &mut self.conversion.route {
            Route::Direct => self.deliver(item),
            Route::Converted(converter) => {
                if let Err(error) = converter.push(item, is_new_format) {
                    self.fail_conversion(&error);
                }
            }
            Route::Held { .. } | Route::Failed(_) => {}
        }
    }

    /// Describes the source's stream. Video is described by its header, because the parser that inspects a sender's
    /// frames knows the format only after a key frame.
    fn source_codec(&self) -> String {
        let video = self.conversion.source.format().map(Format::describe).filter(|it| resolution(it).is_some());
        video.or_else(|| self.parser.as_ref().map(Parser::describe)).unwrap_or_default()
    }

    /// Passes an item that is ready to be played to the regulator.
    fn deliver(&mut self, item: NumberedItem) {
        if let StreamItem::Cut(cut) = &item.item {
            if std::mem::take(&mut self.conversion.awaits_output) {
                self.writer.iter_mut().for_each(|writer| writer.begin(&self.origin.content_type));
            }
            if cut.kind == FrameKind::Header {
                self.header = Some(cut.clone());
            }
            if cut.kind == FrameKind::Header || self.codec.is_empty() {
                self.codec = match &self.conversion.route {
                    Route::Converted(converter) => converter.codec().to_owned(),
                    _ => self.source_codec(),
                };
                self.regulator.set_timed(is_timed(&self.codec));
                self.writer.iter().for_each(|writer| writer.handle().set_codec(self.codec.clone()));
            }
            self.video_check.push(&self.claims.context().metrics.problems, self.live.name(), &self.codec, cut);
        }
        self.regulator.push(self.live.playout().now(), item, self.last_buffer);
    }

    /// Handles a result of [`Conversion::next`].
    pub(super) fn receive_converted(&mut self, result: Result<Option<Converted>, ConvertError>) {
        match result {
            Ok(Some(Converted { content_type, items })) => {
                if self.conversion.awaits_output {
                    content_type.clone_into(&mut self.origin.content_type);
                }
                items.into_iter().for_each(|item| self.deliver(item));
            }
            Ok(None) => {}
            Err(error) => self.fail_conversion(&error),
        }
    }

    /// Releases the items that are due, and checks the route of a waiting source.
    pub(super) fn poll_conversion(&mut self) {
        let now = self.now();
        match &mut self.conversion.route {
            Route::Held { items, until } => {
                if now >= *until || items.len() >= HELD_MAX || self.is_on_air() || self.mount_format().is_some() {
                    self.release_held();
                }
            }
            Route::Converted(converter) => match converter.poll() {
                Ok(items) => items.into_iter().for_each(|item| self.deliver(item)),
                Err(error) => self.fail_conversion(&error),
            },
            Route::Direct | Route::Failed(_) => {}
        }
        if !self.is_on_air() && now >= self.conversion.next_review {
            self.review_route();
        }
    }

    fn release_held(&mut self) {
        let Route::Held { items, .. } = &mut self.conversion.route else { return };
        let items = std::mem::take(items);
        self.conversion.route = Route::Direct;
        items.into_iter().for_each(|item| self.route(item));
    }

    /// Changes the route of a source that is off air, if the mount's format or its settings have changed.
    pub(super) fn review_route(&mut self) {
        self.conversion.next_review = self.now() + REVIEW_INTERVAL;
        let target = self.target();
        match (&self.conversion.route, &target) {
            (Route::Converted(converter), Some(target)) if converter.target().serves(target) => {}
            (Route::Direct, None) | (Route::Held { .. } | Route::Failed(_), _) => {}
            (Route::Direct | Route::Converted(_), _) => {
                self.discard_output();
                self.switch_to(target);
                self.repeat_header(self.numbering.as_ref().map_or(0, |numbering| numbering.received));
            }
        }
    }

    /// Drops the queued audio of a source that is off air, because another format will follow.
    fn discard_output(&mut self) {
        let is_covered = self.regulator.is_covered();
        self.regulator = Regulator::new(self.regulator.kind());
        self.regulator.require_join_point();
        if is_covered {
            self.regulator.cover();
        }
        (self.header, self.codec, self.conversion.awaits_output) = (None, String::new(), true);
        self.conversion.source.content_type().clone_into(&mut self.origin.content_type);
    }

    fn switch_to(&mut self, target: Option<Target>) {
        // Drop the previous converter first, so that its permit is free.
        self.conversion.route = Route::Direct;
        let Some(target) = target else { return };
        let (mount, source) = (self.live.name(), &self.conversion.source);
        tracing::info!(%mount, from = self.source_format_name(), "converting the source to the mount's format");
        match Converter::start(self.claims.context(), mount, source.content_type(), target) {
            Ok(converter) => self.conversion.route = Route::Converted(Box::new(converter)),
            Err(error) => self.fail_conversion(&error),
        }
    }

    /// Sends the source's codec headers along a route that starts in mid-stream.
    fn repeat_header(&mut self, next: u64) {
        if let Some(header) = self.conversion.source.header().cloned() {
            self.forward(NumberedItem { next, item: StreamItem::Cut(header) }, false);
        }
    }

    fn source_format_name(&self) -> String {
        self.conversion.source.format().map(|format| format.name()).unwrap_or_default()
    }

    fn fail_conversion(&mut self, error: &ConvertError) {
        let (format, why) = (self.source_format_name(), error.to_string());
        self.conversion.route = Route::Failed(UnplayableError::NotConverted { format, why });
    }

    /// Queues the audio that is still being converted. Call it when the source has ended or is handed over.
    pub async fn drain_conversion(&mut self) {
        self.release_held();
        let Route::Converted(converter) = &mut self.conversion.route else { return };
        converter.close();
        let drain = async {
            while matches!(self.conversion.route, Route::Converted(_)) {
                match self.conversion.next().await {
                    Ok(None) => break,
                    result => self.receive_converted(result),
                }
            }
        };
        if timeout(DRAIN_TIMEOUT, drain).await.is_err() {
            tracing::warn!(mount = %self.live.name(), "ffmpeg did not convert the end of the source in time");
        }
    }
}
