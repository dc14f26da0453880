//! The audio loop embedded in the binary, split into the chunks that an encoder sends.

use std::time::Duration;

use bytes::Bytes;

/// Twelve spoken seconds: 500 MP3 frames of 24 ms. Made by `scripts/demo-audio`.
const MP3: &[u8] = include_bytes!("assets/loop.mp3");
/// The same as Opus in Ogg: two header pages, and pages of 200 ms.
const OPUS: &[u8] = include_bytes!("assets/loop.opus");

/// Bytes of each MP3 frame: 64 kbit/s at 48 kHz divides evenly.
pub const MP3_FRAME: usize = 192;
/// Size of an Ogg page header before its lacing values.
const PAGE_HEAD: usize = 27;

/// The audio format of the loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AudioFormat {
    /// MPEG audio layer III.
    Mp3,
    /// Opus in Ogg.
    Opus,
}

impl AudioFormat {
    /// The MIME type.
    #[must_use]
    pub fn content_type(self) -> &'static str {
        match self {
            Self::Mp3 => "audio/mpeg",
            Self::Opus => "application/ogg",
        }
    }
}

/// The loop in one format.
#[derive(Clone, Debug)]
pub struct AudioLoop {
    /// The audio format.
    pub form: AudioFormat,
    /// The header pages that start an Ogg stream.
    headers: Vec<Bytes>,
    /// Whole frames, or whole pages.
    chunks: Vec<Bytes>,
    /// Duration of each chunk.
    chunk_duration: Duration,
}

impl AudioLoop {
    /// Loads the loop in the given format.
    #[must_use]
    pub fn new(form: AudioFormat) -> Self {
        let (headers, chunks, chunk_duration) = match form {
            AudioFormat::Mp3 => {
                let frame = |at: usize| Bytes::from_static(MP3.get(at..at + MP3_FRAME).unwrap_or_default());
                (Vec::new(), (0..MP3.len()).step_by(MP3_FRAME).map(frame).collect(), Duration::from_millis(24))
            }
            AudioFormat::Opus => {
                let mut pages = Vec::new();
                let mut rest = Bytes::from_static(OPUS);
                while let Some(length) = page_length(&rest) {
                    pages.push(rest.split_to(length));
                }
                let audio = pages.split_off(pages.len().min(2));
                (pages, audio, Duration::from_millis(200))
            }
        };
        Self { form, headers, chunks, chunk_duration }
    }

    /// The number of chunks in the loop.
    #[must_use]
    pub fn len(&self) -> usize {
        self.chunks.len()
    }

    /// Whether the loop has no chunks. Always false.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Duration of each chunk.
    #[must_use]
    pub fn chunk_duration(&self) -> Duration {
        self.chunk_duration
    }

    /// The bytes that identify a chunk and that no server rewrites: an MP3 frame, or the body of an Ogg page.
    #[must_use]
    pub fn key(&self, index: usize) -> Bytes {
        let chunk = self.chunks.get(index).cloned().unwrap_or_default();
        match self.form {
            AudioFormat::Mp3 => chunk,
            AudioFormat::Opus => chunk.slice(page_body(&chunk)..),
        }
    }

    /// The stream's header pages, with the given Ogg serial number.
    #[must_use]
    pub fn headers(&self, serial: u32) -> Vec<Bytes> {
        let place = |(sequence, page): (u32, &Bytes)| renumber(page, serial, sequence, 0);
        (0..).zip(&self.headers).map(place).collect()
    }

    /// The chunk at `index`, numbered for a stream that has already sent `sent` chunks.
    #[must_use]
    pub fn chunk(&self, index: usize, sent: u64, serial: u32) -> Bytes {
        let chunk = self.chunks.get(index % self.len().max(1)).cloned().unwrap_or_default();
        match self.form {
            AudioFormat::Mp3 => chunk,
            AudioFormat::Opus => {
                // Ogg's sequence wraps; the granule position is at the page's end, in samples of 48 kHz.
                let headers = u64::try_from(self.headers.len()).unwrap_or_default();
                let sequence = u32::try_from((sent + headers) & u64::from(u32::MAX)).unwrap_or_default();
                let samples = u64::try_from(self.chunk_duration.as_millis()).unwrap_or_default() * 48;
                renumber(&chunk, serial, sequence, (sent + 1) * samples)
            }
        }
    }
}

/// Where a page's body begins.
fn page_body(page: &[u8]) -> usize {
    PAGE_HEAD + usize::from(page.get(26).copied().unwrap_or_default())
}

/// The length of the page at the start of `bytes`, if it is complete.
pub fn page_length(bytes: &[u8]) -> Option<usize> {
    if !bytes.starts_with(b"OggS") {
        return None;
    }
    let lacing = bytes.get(PAGE_HEAD..PAGE_HEAD + usize::from(*bytes.get(26)?))?;
    let length = PAGE_HEAD + lacing.len() + lacing.iter().map(|size| usize::from(*size)).sum::<usize>();
    (bytes.len() >= length).then_some(length)
}

/// The body of a whole page.
pub fn body(page: &Bytes) -> Bytes {
    page.slice(page_body(page).min(page.len())..)
}

/// Copies a page with a new serial, sequence and granule position, and clears its end-of-stream flag.
fn renumber(page: &[u8], serial: u32, sequence: u32, granule: u64) -> Bytes {
    let mut page = page.to_vec();
    let mut set = |at: usize, bytes: &[u8]| {
        if let Some(field) = page.get_mut(at..at + bytes.len()) {
            field.copy_from_slice(bytes);
        }
    };
    set(6, &granule.to_le_bytes());
    set(14, &serial.to_le_bytes());
    set(18, &sequence.to_le_bytes());
    set(22, &[0; 4]);
    if let Some(flags) = page.get_mut(5) {
        *flags &= !4;
    }
    let crc = crc(&page);
    if let Some(field) = page.get_mut(22..26) {
        field.copy_from_slice(&crc.to_le_bytes());
    }
    page.into()
}

/// Ogg's checksum: CRC-32 with polynomial 0x04c11db7, not reflected, from 0 (RFC 3533 §6).
fn crc(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |crc, byte| {
        (0..8).fold(crc ^ (u32::from(*byte) << 24), |crc: u32, _| {
            if crc & 0x8000_0000 == 0 { crc << 1 } else { (crc << 1) ^ 0x04c1_1db7 }
        })
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn chunks_are_unique_and_last_twelve_seconds() {
        for (form, count) in [(AudioFormat::Mp3, 500), (AudioFormat::Opus, 60)] {
            let sound = AudioLoop::new(form);
            assert_eq!(sound.len(), count);
            assert_eq!(sound.chunk_duration() * u32::try_from(count).unwrap(), Duration::from_secs(12));
            let keys: BTreeSet<Bytes> = (0..count).map(|index| sound.key(index)).collect();
            assert_eq!(keys.len(), count);
        }
        assert!(MP3.len() + OPUS.len() <= 150_000, "the loop is embedded in the binary");
    }

    #[test]
    fn frames_need_no_other_frame() {
        let sound = AudioLoop::new(AudioFormat::Mp3);
        for index in 0..sound.len() {
            let frame = sound.key(index);
            assert_eq!(&frame[..2], &[0xff, 0xfb]);
            let main_data_begin = (u16::from(frame[4]) << 1) | u16::from(frame[5] >> 7);
            assert_eq!(main_data_begin, 0, "the bit reservoir is off");
        }
    }

    #[test]
    fn renumbering_with_the_same_values_changes_nothing() {
        let sound = AudioLoop::new(AudioFormat::Opus);
        let page = &sound.chunks[0];
        let serial = u32::from_le_bytes(page[14..18].try_into().unwrap());
        assert_eq!(sound.chunk(0, 0, serial), page, "the checksum is the one that ffmpeg wrote");
        assert_ne!(sound.chunk(0, 60, serial), page);
        assert_eq!(body(&sound.chunk(7, 67, 9)), sound.key(7));
    }
}
