//! Routes a source's frames and titles to the regulator, either directly or through a converter.
//!
//! The route is chosen at the source's first frame, and again when its format changes. While the source is off air, the
//! route also follows the mount's format. A converted source stays converted for as long as it is on air.

use std::time::Duration;

use autoradio_description::StreamDescription;
use autoradio_machine::{MountName, Origin, OriginKind};
use autoradio_media::{Cut, Format, FormatTracker, NumberedItem, Parser, StreamItem, UnplayableError};
use autoradio_placement::deadline::REVIEW_INTERVAL;

use crate::{
    Context,
    convert::{
        ConvertError, Converted, Converter,
        rules::{self, MountFormat, Policy, Target},
    },
    logs::LiveMount,
};

/// The maximum number of items that are held.
const HELD_MAX: usize = 1_024;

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

#[derive(Default)]
pub(super) struct Conversion {
    /// The format that the source sends. The output's content type, header and codec describe what is played.
    source: FormatTracker,
    is_forced: bool,
    route: Route,
    next_review: Duration,
}

/// Only DJs are levelled. The mount's own encoder and relays usually send audio that is processed already.
fn is_levelled(ctx: &Context, name: &MountName, origin: &Origin) -> bool {
    let is_dj = origin.kind() == OriginKind::Encoder && !origin.dj.is_empty();
    is_dj && ctx.raft.with_catalog(|catalog| catalog.mounts.get(name).is_some_and(|it| it.level_djs))
}

impl Conversion {
    /// Waits for the converter's next frames. Returns `None` at its end, or if it fails. Never returns if the source is
    /// not converted. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Converted> {
        let Route::Converted(converter) = &mut self.route else { return std::future::pending().await };
        converter.next().await.inspect_err(|error| self.fail(error)).ok()?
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
    pub(super) fn save(self, awaits_format: bool) -> Option<FormatTracker> {
        (awaits_format || !self.is_direct()).then_some(self.source)
    }

    pub(super) fn force(&mut self) {
        self.is_forced = true;
    }

    pub(super) fn is_direct(&self) -> bool {
        matches!(self.route, Route::Direct)
    }

    /// The content type that the source sends.
    pub(super) fn content_type(&self) -> &str {
        self.source.content_type()
    }

    /// The source's newest codec headers.
    pub(super) fn header(&self) -> Option<&Cut> {
        self.source.header()
    }

    pub(super) fn set_source(&mut self, source: FormatTracker) {
        self.source = source;
    }

    /// Tracks the source's format. Returns whether a new format begins with `cut`.
    pub(super) fn track(&mut self, cut: &Cut) -> bool {
        self.source.push(cut)
    }

    pub(super) fn policy(&self, ctx: &Context, name: &MountName, origin: &Origin) -> Policy {
        let is_enabled = ctx.raft.with_catalog(|catalog| catalog.mounts.get(name).is_some_and(|it| it.convert_sources));
        match (self.is_forced, is_enabled) {
            (true, _) => Policy::Always,
            (false, _) if is_levelled(ctx, name, origin) => Policy::IfAudio,
            (false, true) if origin.kind().rules().is_converted => Policy::IfDifferent,
            (false, _) => Policy::Never,
        }
    }

    pub(super) fn target(&self, ctx: &Context, live: &LiveMount, origin: &Origin) -> Option<Target> {
        let policy = Some(self.policy(ctx, live.name(), origin)).filter(|policy| *policy != Policy::Never)?;
        let target =
            rules::target(policy, live.name().as_str(), live.with_log(MountFormat::of), self.source.format()?)?;
        Some(target.with_levelling(is_levelled(ctx, live.name(), origin)))
    }

    /// Holds a waiting source's first frames until this node has a copy of the mount's audio.
    pub(super) fn hold_until_format_is_known(&mut self, ctx: &Context, live: &LiveMount, is_on_air: bool) {
        let is_claimed = ctx.raft.catalog().origins.contains_key(live.name());
        if is_claimed && !is_on_air && live.with_log(MountFormat::of).is_none() {
            let until = ctx.logs.clock().now() + ctx.deadline(live).timeout();
            self.route = Route::Held { items: Vec::new(), until };
        }
    }

    /// Returns the item, unless it must be held.
    pub(super) fn hold(&mut self, item: NumberedItem) -> Option<NumberedItem> {
        let Route::Held { items, .. } = &mut self.route else { return Some(item) };
        items.push(item);
        None
    }

    /// Returns the held items once they need not wait, or at once if `is_urgent`. They must be routed again.
    pub(super) fn release(&mut self, live: &LiveMount, now: Duration, is_urgent: bool) -> Option<Vec<NumberedItem>> {
        let Route::Held { items, until } = &mut self.route else { return None };
        let is_due = now >= *until || items.len() >= HELD_MAX || is_urgent || live.with_log(MountFormat::of).is_some();
        is_due.then(|| std::mem::take(items)).inspect(|_| self.route = Route::Direct)
    }

    /// Returns the item if it is played as it is. Otherwise passes it to the converter.
    pub(super) fn forward(&mut self, item: NumberedItem, is_new_format: bool) -> Option<NumberedItem> {
        match &mut self.route {
            Route::Direct => return Some(item),
            Route::Converted(converter) => {
                converter.push(item, is_new_format).unwrap_or_else(|error| self.fail(&error))
            }
            Route::Held { .. } | Route::Failed(_) => {}
        }
        None
    }

    /// Forwards the source's codec headers, for a route that starts in mid-stream.
    pub(super) fn repeat_header(&mut self, next: u64) -> Option<NumberedItem> {
        let header = self.source.header().cloned()?;
        self.forward(NumberedItem { next, item: StreamItem::Cut(header) }, false)
    }

    /// Describes the stream that is played. Video is described by its header, because the parser that inspects a
    /// sender's frames knows the format only after a key frame.
    pub(super) fn codec(&self, parser: Option<&Parser>) -> StreamDescription {
        if let Route::Converted(converter) = &self.route {
            return converter.codec().clone();
        }
        let video = self.source.format().map(Format::describe).filter(|it| it.picture().is_some());
        video.or_else(|| parser.map(Parser::describe)).unwrap_or_default()
    }

    /// Returns the converter's items that are due.
    pub(super) fn poll(&mut self) -> Vec<NumberedItem> {
        let Route::Converted(converter) = &mut self.route else { return Vec::new() };
        converter.poll().inspect_err(|error| self.fail(error)).unwrap_or_default()
    }

    pub(super) fn is_review_due(&self, now: Duration) -> bool {
        now >= self.next_review
    }

    /// Returns whether the route must change in order to serve `target`.
    pub(super) fn review(&mut self, target: Option<&Target>, now: Duration) -> bool {
        self.next_review = now + REVIEW_INTERVAL;
        match &self.route {
            Route::Direct => target.is_some(),
            Route::Converted(converter) => !target.is_some_and(|target| converter.target().serves(target)),
            Route::Held { .. } | Route::Failed(_) => false,
        }
    }

    pub(super) fn switch_to(&mut self, ctx: &Context, mount: &MountName, target: Option<Target>) {
        // Drop the previous converter first, so that its permit is free.
        self.route = Route::Direct;
        let Some(target) = target else { return };
        tracing::info!(%mount, from = self.format_name(), "converting the source to the mount's format");
        match Converter::start(ctx, mount, self.source.content_type(), target) {
            Ok(converter) => self.route = Route::Converted(Box::new(converter)),
            Err(error) => self.fail(&error),
        }
    }

    /// Ends the converter's input. Returns false if there is no converter.
    pub(super) fn close(&mut self) -> bool {
        let Route::Converted(converter) = &mut self.route else { return false };
        converter.close();
        true
    }

    fn format_name(&self) -> String {
        self.source.format().map(|format| format.name()).unwrap_or_default()
    }

    fn fail(&mut self, error: &ConvertError) {
        self.route =
            Route::Failed(UnplayableError::NotConverted { format: self.format_name(), why: error.to_string() });
    }
}
