//! Reads a response that holds audio: a live stream or a file.

use autoradio_icy::response::parse_relayed_title;
use autoradio_media::{
    Container,
    icy::{IcyExtractor, Part},
};
use bytes::Bytes;

use super::{
    error::FetchError,
    played_files::Played,
    response::UpstreamResponse,
    rules::{BodyKind, Probe},
    sink::FetchSink,
};

/// The maximum amount of data before the first audio frame. The tags of a file may contain cover art.
const PROBE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Live servers that must declare a length declare one of at least this size.
const ENDLESS_BYTES_MIN: u64 = 1_000_000_000;

/// A response whose first bytes are known to be playable.
pub(super) struct Audio {
    pub(super) response: UpstreamResponse,
    /// The detected MIME type.
    pub(super) content_type: String,
    icy: Option<IcyExtractor>,
    /// The parts that were read but not yet copied.
    pending: Vec<Part>,
    received_bytes: u64,
}

impl Audio {
    /// Reads until the format is known. The relay claims the mount only after that, so an unplayable response never
    /// interrupts the fallback.
    pub(super) async fn open(response: UpstreamResponse, kind: BodyKind) -> Result<Self, FetchError> {
        let icy = response.head.metaint_bytes().map(IcyExtractor::new);
        let mut audio = Self { response, content_type: String::new(), icy, pending: Vec::new(), received_bytes: 0 };
        audio.content_type = match kind {
            BodyKind::TransportStream => "video/mp2t".into(),
            BodyKind::Mp4 => return Err(FetchError::FileFormat("MP4".into())),
            BodyKind::Gzip => return Err(FetchError::NotAudio("data that is compressed more than twice".into())),
            BodyKind::Text | BodyKind::Binary => audio.detect_format().await?,
        };
        if audio.is_file() && !audio.is_always_timed() {
            // Nothing would slow the file down to real time.
            return Err(FetchError::FileFormat(format!("a file of the type {}", audio.content_type)));
        }
        Ok(audio)
    }

    /// Whether the response declares its end, and comes from no live server.
    pub(super) fn is_file(&self) -> bool {
        self.response.head.content_length().is_some_and(|length| length < ENDLESS_BYTES_MIN)
            && !self.response.has_icy_headers()
    }

    /// Whether every stream in this container is played in real time. For MPEG-TS, that depends on the codecs.
    pub(super) fn is_always_timed(&self) -> bool {
        !matches!(Container::of_mime(&self.content_type), Container::Bytes | Container::Ts)
    }

    async fn detect_format(&mut self) -> Result<String, FetchError> {
        let mut probe = Probe::new(&self.response.head.content_type());
        while let Some(bytes) = self.response.next().await? {
            let (seen, parts) = (self.pending.len(), self.split(bytes));
            self.pending.extend(parts);
            for part in self.pending.iter().skip(seen) {
                if let Part::Audio(audio) = part
                    && let Some(content_type) = probe.push(audio)?
                {
                    return Ok(content_type);
                }
            }
            // Count the list too, because a tiny `icy-metaint` makes it larger than the data.
            if self.received_bytes + size_of_val(self.pending.as_slice()) as u64 > PROBE_BYTES_MAX as u64 {
                return Err(FetchError::TooLarge { what: "the data before the audio", bytes_max: PROBE_BYTES_MAX });
            }
        }
        Ok(probe.finish()?)
    }

    fn split(&mut self, bytes: Bytes) -> Vec<Part> {
        self.received_bytes += bytes.len() as u64;
        match &mut self.icy {
            Some(icy) => icy.push(&bytes),
            None => vec![Part::Audio(bytes)],
        }
    }

    /// Copies the audio and the ICY titles to `sink` until the response ends. Returns `None` if a live stream ended,
    /// a file was cut short, or the relay stopped reading.
    pub(super) async fn copy_to(&mut self, sink: &mut FetchSink) -> Result<Option<Played>, FetchError> {
        loop {
            for part in std::mem::take(&mut self.pending) {
                match part {
                    Part::Audio(audio) => {
                        if !sink.write_audio(&audio).await {
                            return Ok(None);
                        }
                    }
                    Part::Block(block) => {
                        let charset = (self.response.charset)();
                        if let Some(title) = parse_relayed_title(&self.response.head, &block, charset.as_deref()) {
                            sink.set_title(title);
                        }
                    }
                }
            }
            let Some(bytes) = self.response.next().await? else { break };
            self.pending = self.split(bytes);
        }
        let is_compressed = self.response.head.header("content-encoding").is_some();
        Ok(match self.response.head.content_length() {
            _ if self.response.has_icy_headers() => None,
            Some(length) => (is_compressed || self.received_bytes >= length).then_some(Played::File),
            None => Some(Played::FileOrStream),
        })
    }
}
