//! Splits an encoder's bytes into frames, and paces them at playback speed.

use std::{collections::BTreeMap, time::Duration};

use autoradio_media::{Cut, Detection, Detector, FrameKind, Parser, PlayTime, StreamItem, UnplayableError};
use autoradio_runtime::pace::Pacer;
use bytes::Bytes;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};

/// How far a file is sent ahead of real time: about the time needed to finish and start the next file.
const FILE_AHEAD: Duration = Duration::from_millis(500);
/// If the sender has not taken a file's frames for this long, the file continues at playback speed and does not catch
/// up. Otherwise a show that waited for its slot would begin with a burst that no listener hears.
const HELD_AFTER: Duration = Duration::from_secs(1);

/// The metadata that an encoder sends with its stream.
#[derive(Clone, Debug, Default)]
pub(crate) struct StreamInfo {
    pub(crate) content_type: String,
    /// The stream's description, such as its name and genre.
    pub(crate) ice: BTreeMap<String, String>,
}

/// An event from the input to the sender.
#[derive(Debug)]
pub(crate) enum Event {
    /// A stream begins.
    Begin(StreamInfo),
    /// The next frame or title. A title may also arrive before its stream begins.
    Piece(StreamItem),
    /// The stream has ended.
    End,
    /// An encoder was rejected or failed, for this reason.
    Problem(String),
}

fn file_pacer() -> Pacer {
    Pacer::even(Instant::now().into_std(), FILE_AHEAD)
}

/// Parses and paces one stream.
pub(crate) struct Feed {
    station: StreamInfo,
    detector: Detector,
    parser: Option<Parser>,
    pace: Pacer,
    is_file: bool,
    play_time: PlayTime,
    events: mpsc::Sender<Event>,
}

impl Feed {
    pub(crate) fn new(station: StreamInfo, events: mpsc::Sender<Event>) -> Self {
        let (detector, pace) = (Detector::new(&station.content_type), Pacer::new(Instant::now().into_std()));
        Self { station, detector, parser: None, pace, is_file: false, play_time: PlayTime::default(), events }
    }

    /// Creates a feed for a file. The feed runs only slightly ahead of real time, because each file in a sequence
    /// puts the stream further ahead.
    pub(crate) fn of_file(events: mpsc::Sender<Event>) -> Self {
        Self { pace: file_pacer(), is_file: true, ..Self::new(StreamInfo::default(), events) }
    }

    /// Parses the next bytes, and sleeps if they are ahead of real time.
    pub(crate) async fn push(&mut self, bytes: &Bytes) -> Result<(), UnplayableError> {
        let cuts = match &mut self.parser {
            Some(parser) => parser.push(bytes),
            None => match self.detector.push(bytes) {
                Some(detected) => self.begin(detected).await,
                None => return self.detector.unplayable().map_or(Ok(()), Err),
            },
        };
        let ahead = self.pace.record(Instant::now().into_std(), cuts.iter().map(|cut| self.play_time.of(cut)));
        let began = Instant::now();
        self.forward(cuts).await;
        if self.is_file && began.elapsed() >= HELD_AFTER {
            self.pace = file_pacer();
        }
        if !ahead.is_zero() {
            sleep(ahead).await;
        }
        Ok(())
    }

    /// Flushes the parser at the end of the input.
    pub(crate) async fn finish(mut self) -> Result<(), UnplayableError> {
        let cuts = match &mut self.parser {
            Some(parser) => parser.finish(),
            None => match self.detector.finish() {
                detected if detected.cuts.is_empty() => return Err(UnplayableError::NoFrames),
                detected => self.begin(detected).await,
            },
        };
        self.forward(cuts).await;
        Ok(())
    }

    async fn begin(&mut self, Detection { content_type, parser, cuts }: Detection) -> Vec<Cut> {
        self.parser = Some(parser);
        emit(&self.events, Event::Begin(StreamInfo { content_type, ice: self.station.ice.clone() })).await;
        cuts
    }

    async fn forward(&mut self, cuts: Vec<Cut>) {
        // An in-stream title applies from the last header frame on.
        let title = self.parser.as_mut().and_then(Parser::take_title);
        let from = cuts.iter().rposition(|cut| cut.kind == FrameKind::Header).unwrap_or(0);
        let mut pieces: Vec<_> = cuts.into_iter().map(StreamItem::Cut).collect();
        pieces.splice(from..from, title.map(StreamItem::Title));
        for piece in pieces {
            emit(&self.events, Event::Piece(piece)).await;
        }
    }
}

/// Passes an event to the sender.
pub(crate) async fn emit(events: &mpsc::Sender<Event>, event: Event) {
    // This fails only if the sender has stopped, which also stops the input.
    let _is_over = events.send(event).await;
}
