//! Decides whether players can switch from one stream to another without reconnecting. The rules come from measurements
//! (`docs/architecture.md`).

use autoradio_description::StreamDescription;
use bytes::Bytes;

use crate::{Change, Container, Cut, FrameKind, MountLog, Parser, ogg::streams, ts, webm::setup::Setup};

/// How many frames are parsed to determine a stream's format. This is enough for the parser to synchronize.
const FRAMES: usize = 4;
/// Limit on the displayed length of a MIME type, which is untrusted input.
const NAME_CHARS_MAX: usize = 64;

/// The format that a decoder of a stream is set up for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Format {
    content_type: String,
    /// The current chain's headers, for containers that have them.
    header: Option<Bytes>,
    /// The codec, sample rate and channels, for formats that repeat these in every frame header.
    frames: StreamDescription,
}

impl Format {
    /// Returns the log's current format, or `None` if the log is empty.
    #[must_use]
    pub fn of(log: &MountLog) -> Option<Self> {
        let newest = log.newest()?;
        let content_type = log.epoch_start(newest.epoch)?.content_type.clone();
        let header = log.header_for(newest).map(|header| header.data);
        let frames = if header.is_some() { StreamDescription::default() } else { format(log, &content_type) };
        Some(Self { content_type, header, frames })
    }

    /// Returns a file's format from its first bytes, or `None` if they contain no audio.
    #[must_use]
    pub fn of_file(content_type: &str, start: &Bytes) -> Option<Self> {
        let (mut parser, mut header) = (Parser::new(content_type), None);
        let mut cuts = start.chunks(4_096).flat_map(|bytes| parser.push(&start.slice_ref(bytes)));
        while let Cut { kind: FrameKind::Header, data, .. } = cuts.next()? {
            header = Some(data);
        }
        let frames = if header.is_some() { StreamDescription::default() } else { without_bit_rate(&parser) };
        Some(Self { content_type: content_type.to_owned(), header, frames })
    }

    /// Returns the format that a header describes, or the format of a frame in a stream that has no headers.
    pub(crate) fn of_cut(content_type: &str, cut: &Cut) -> Self {
        let header = (cut.kind == FrameKind::Header).then(|| cut.data.clone());
        let mut parser = Parser::new(content_type);
        if header.is_none() {
            parser.push(&cut.data.repeat(FRAMES).into());
        }
        Self { content_type: content_type.to_owned(), header, frames: without_bit_rate(&parser) }
    }

    /// Whether the container is one that the mount's file extension promises. True if the extension is not known.
    #[must_use]
    pub fn suits_mount_name(&self, mount: &str) -> bool {
        let container = Container::of_mime(&self.content_type);
        match mount.rsplit('.').next().unwrap_or_default() {
            "mp3" => container == Container::Mp3,
            "aac" => container == Container::Adts,
            "ogg" | "oga" | "opus" => container == Container::Ogg,
            "webm" | "mkv" => container == Container::WebM,
            "ts" => container == Container::Ts,
            "flac" => matches!(container, Container::Flac | Container::Ogg),
            _ => true,
        }
    }

    /// Describes the container and the tracks.
    #[must_use]
    pub fn describe(&self) -> StreamDescription {
        let Some(header) = &self.header else { return self.frames.clone() };
        match Container::of_mime(&self.content_type) {
            Container::Ogg => {
                StreamDescription::new(Container::Ogg, streams(header).iter().filter_map(|it| it.codec.describe()))
            }
            Container::WebM => Setup::of_header(header).map(|setup| setup.describe()).unwrap_or_default(),
            Container::Ts => ts::Header::decode(header).unwrap_or_default().describe(),
            _ => {
                let mut parser = Parser::new(&self.content_type);
                parser.push(header);
                parser.describe()
            }
        }
    }

    /// Returns the format's name for use in messages: [`Format::describe`], or the MIME type if the stream is not
    /// parsed.
    #[must_use]
    pub fn name(&self) -> String {
        let description = self.describe();
        if !description.is_empty() {
            return description.to_string();
        }
        self.content_type.chars().take_while(|c| c.is_ascii_graphic() && *c != ';').take(NAME_CHARS_MAX).collect()
    }

    pub(crate) fn header(&self) -> Option<&[u8]> {
        self.header.as_deref()
    }

    /// Whether every player can switch from this format to `other` without reconnecting.
    #[must_use]
    pub fn is_compatible_with(&self, other: &Self) -> bool {
        if !Container::same_stream(&self.content_type, &other.content_type) {
            return false;
        }
        match (&self.header, &other.header) {
            (Some(one), Some(another)) => {
                Change::between(Container::of_mime(&other.content_type), one, another).is_none()
            }
            _ => self.frames == other.frames,
        }
    }
}

/// Describes the codec, sample rate and channels of the log's newest frames.
fn format(log: &MountLog, content_type: &str) -> StreamDescription {
    let mut parser = Parser::new(content_type);
    let newest: Vec<_> = log.frames().rev().filter(|frame| frame.kind == FrameKind::Join).take(FRAMES).collect();
    newest.into_iter().rev().for_each(|frame| drop(parser.push(&frame.data)));
    parser.finish();
    without_bit_rate(&parser)
}

/// Returns the parser's description without the bit rate, which may change at any frame.
fn without_bit_rate(parser: &Parser) -> StreamDescription {
    // A few frames of MPEG-TS that is passed through may or may not hold the tables that name its codecs.
    Some(parser.describe().without_bit_rate()).filter(|it| it.container() != Container::Ts).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EpochStart, Frame, LogLimits, Position, ogg::tests::opus};

    fn log(content_type: &str, data: &Bytes) -> MountLog {
        let mut log = MountLog::new(LogLimits::default());
        log.begin_epoch(EpochStart::new(1, content_type, None)).unwrap();
        for (seq, cut) in (0..).zip(Parser::new(content_type).push(data)) {
            let position = Position { epoch: 1, seq };
            log.append(Frame { position, kind: cut.kind, duration_us: cut.duration_us, data: cut.data }).unwrap();
        }
        log
    }

    fn can_follow(before: &MountLog, after: &MountLog) -> bool {
        let of = |log| Format::of(log).expect("the log has frames");
        of(before).is_compatible_with(&of(after))
    }

    #[test]
    fn compatibility_needs_the_same_codec_rate_and_channels() {
        let mp3 = |rate: u8, channels: u8, len: usize| {
            let frame = [&[0xff, 0xfb, rate, channels][..], &vec![0x55; len - 4]].concat();
            log("audio/mpeg", &frame.repeat(6).into())
        };
        let (stereo, faster, mono) = (mp3(0x90, 0x44, 417), mp3(0xb0, 0x44, 626), mp3(0x90, 0xc4, 417));
        assert!(can_follow(&stereo, &faster) && !can_follow(&stereo, &mono));
        let (one, other) = (log("audio/ogg", &opus(7, "a", 3)), log("application/ogg", &opus(9, "b", 3)));
        assert!(can_follow(&one, &other) && !can_follow(&one, &stereo));
        assert_eq!(Format::of(&MountLog::new(LogLimits::default())), None);
    }
}
