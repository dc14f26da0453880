//! Reads the audio samples and ID3 events of fragmented MP4 (ISO 14496-12).
//!
//! Only the boxes that matter are decoded, so an unusual video track or vendor box does not stop the audio.

use std::collections::BTreeMap;

use autoradio_media::sniff::{Magic, magic};
use bytes::Buf;

use super::{SegmentError, elementary::Codec};

/// The maximum number of samples in a segment, in all tracks. A minute of the shortest Opus packets has 24,000.
const SAMPLES_MAX: usize = 100_000;
/// The size of the fixed fields of an audio sample entry.
const AUDIO_ENTRY_BYTES: usize = 28;

/// The contents of a segment.
pub(super) struct Fragments<'a> {
    pub(super) codec: &'a Codec,
    pub(super) samples: Vec<&'a [u8]>,
    /// The payloads of the events, each with the number of samples before it.
    pub(super) tags: Vec<(usize, Vec<u8>)>,
}

/// Reads consecutive segments. It remembers the latest initialization section.
#[derive(Debug, Default)]
pub(super) struct Mp4Reader {
    movie: Option<Movie>,
}

#[derive(Debug)]
struct Movie {
    audio_track: u32,
    codec: Codec,
    /// The default sample size of each track.
    sample_bytes: BTreeMap<u32, u64>,
}

/// A box, and its offset among its siblings.
struct Mp4Box<'a> {
    kind: [u8; 4],
    offset: usize,
    body: &'a [u8],
}

/// Whether `data` starts with a box that can begin a segment or an initialization section.
pub(super) fn is_mp4(data: &[u8]) -> bool {
    matches!(magic(data), Some(Magic::Mp4 | Magic::Mp4Segment | Magic::Mp4Padding))
}

/// Iterates over sibling boxes. The last one may be truncated.
fn boxes(data: &[u8]) -> impl Iterator<Item = Mp4Box<'_>> {
    let mut rest = data;
    std::iter::from_fn(move || {
        let offset = data.len() - rest.len();
        let (size, kind) = (rest.try_get_u32().ok()?, rest.try_get_u32().ok()?.to_be_bytes());
        let body_bytes = match size {
            0 => u64::MAX,
            1 => rest.try_get_u64().ok()?.checked_sub(16)?,
            _ => size.checked_sub(8)?.into(),
        };
        let body = rest.split_off(..usize::try_from(body_bytes).unwrap_or(usize::MAX).min(rest.len()))?;
        Some(Mp4Box { kind, offset, body })
    })
}

fn children(data: &[u8], kind: [u8; 4]) -> impl Iterator<Item = &[u8]> {
    boxes(data).filter(move |it| it.kind == kind).map(|it| it.body)
}

fn descendant<'a>(data: &'a [u8], path: &[&[u8; 4]]) -> Option<&'a [u8]> {
    path.iter().try_fold(data, |parent, kind| children(parent, **kind).next())
}

fn child<'a>(data: &'a [u8], kind: &[u8; 4]) -> Result<&'a [u8], SegmentError> {
    descendant(data, &[kind]).ok_or_else(|| SegmentError::InvalidMp4(format!("it has no {} box", kind.escape_ascii())))
}

/// Takes a field of `bytes` from a box if `flags` contain `flag`.
fn optional(body: &mut &[u8], flags: u32, flag: u32, bytes: usize) -> Result<Option<u64>, SegmentError> {
    Ok((flags & flag != 0).then(|| body.try_get_uint(bytes)).transpose()?)
}

/// The payload of an `emsg` box. Its two strings precede the numbers in version 0, and follow them in version 1.
fn event_payload(body: &[u8]) -> Option<&[u8]> {
    let (before, after) = [(4, 16), (24, 0)].get(usize::from(*body.first()?)).copied()?;
    body.get(before..)?.splitn(3, |byte| *byte == 0).nth(2)?.get(after..)
}

impl Mp4Reader {
    /// Reads a segment, an initialization section, or both. `file_offset` is the position of `data` in its file.
    pub(super) fn read<'a>(&'a mut self, data: &'a [u8], file_offset: u64) -> Result<Fragments<'a>, SegmentError> {
        if let Some(moov) = children(data, *b"moov").next() {
            self.movie = Some(Movie::parse(moov)?);
        }
        let movie = self.movie.as_ref().ok_or(SegmentError::NoInit)?;
        let mut reader = SampleReader { movie, data, file_offset, samples: Vec::new(), count: 0, bytes: 0 };
        let mut tags = Vec::new();
        for Mp4Box { kind, offset, body } in boxes(data) {
            match &kind {
                b"moof" => reader.read_fragment(body, offset as u64)?,
                // Events of other schemes, and invalid ones, do not affect the audio.
                b"emsg" => {
                    let payload = event_payload(body).filter(|it| it.starts_with(b"ID3"));
                    tags.extend(payload.map(|it| (reader.samples.len(), it.to_vec())));
                }
                _ => {}
            }
        }
        Ok(Fragments { codec: &movie.codec, samples: reader.samples, tags })
    }
}

impl Movie {
    /// Finds the first audio track that a mount can carry.
    fn parse(moov: &[u8]) -> Result<Self, SegmentError> {
        let field = |body: &[u8], at: usize| body.get(at..).unwrap_or_default().try_get_u32();
        let mut sample_bytes = BTreeMap::new();
        for defaults in children(moov, *b"mvex").flat_map(|mvex| children(mvex, *b"trex")) {
            sample_bytes.insert(field(defaults, 4)?, field(defaults, 16)?.into());
        }
        let is_audio = |trak: &&[u8]| {
            descendant(trak, &[b"mdia", b"hdlr"]).and_then(|handler| handler.get(8..12)) == Some(b"soun".as_slice())
        };
        let mut error = SegmentError::NoAudioTrack;
        for trak in children(moov, *b"trak").filter(is_audio) {
            match codec_of(trak) {
                Ok(codec) => {
                    // The track's id follows two times, which have 64 bits in version 1.
                    let head = child(trak, b"tkhd")?;
                    let audio_track = field(head, if head.starts_with(&[1]) { 20 } else { 12 })?;
                    return Ok(Self { audio_track, codec, sample_bytes });
                }
                Err(unsupported) => error = unsupported,
            }
        }
        Err(error)
    }
}

fn codec_of(trak: &[u8]) -> Result<Codec, SegmentError> {
    let invalid = || SegmentError::InvalidMp4("its audio track has no valid sample description".into());
    let descriptions = descendant(trak, &[b"mdia", b"minf", b"stbl", b"stsd"]);
    let entry = descriptions.and_then(|body| boxes(body.get(8..)?).next()).ok_or_else(invalid)?;
    let inner = entry.body.get(AUDIO_ENTRY_BYTES..).unwrap_or_default();
    match &entry.kind {
        b"mp4a" => match decoder_config(child(inner, b"esds")?).ok_or_else(invalid)? {
            (0x69 | 0x6b, _) => Ok(Codec::Mpeg),
            (0x40 | 0x66..=0x68, Some(config)) => Codec::mpeg_4(config),
            (other, _) => Err(SegmentError::Codec(format!("MP4 object type {other:#04x}"))),
        },
        b".mp3" => Ok(Codec::Mpeg),
        b"Opus" => {
            let &[0, channels, skip_high, skip_low, _, _, _, _, gain_high, gain_low, ref mapping @ ..] =
                child(inner, b"dOps")?
            else {
                return Err(invalid());
            };
            // Every mapping family but 0 has a table: two counts, and a byte per channel.
            let mapping = mapping.get(..if mapping.starts_with(&[0]) { 1 } else { 3 + usize::from(channels) });
            let (pre_skip, gain) =
                (u16::from_be_bytes([skip_high, skip_low]), i16::from_be_bytes([gain_high, gain_low]));
            Ok(Codec::opus(channels, pre_skip, gain, mapping.ok_or_else(invalid)?))
        }
        b"fLaC" => {
            // STREAMINFO follows the version and flags of the box, and the header of the metadata block.
            let info = descendant(inner, &[b"dfLa"]).and_then(|body| body.get(8..)?.first_chunk());
            info.copied().map(Codec::Flac).ok_or_else(invalid)
        }
        b"enca" => Err(SegmentError::Protected("Common Encryption (DRM)")),
        b"ac-3" | b"ec-3" => Err(SegmentError::Codec("AC-3 or E-AC-3".into())),
        other => Err(SegmentError::Codec(format!("of the type \"{}\"", other.escape_ascii()))),
    }
}

/// Reads the object type and the codec's own configuration from an `esds` box (ISO 14496-1 §7.2.6).
fn decoder_config(esds: &[u8]) -> Option<(u8, Option<&[u8]>)> {
    let (&[_, _, flags], rest) = descriptor(esds.get(4..)?, 3)?.split_first_chunk()?;
    // The flags announce three optional fields: another stream's id, a URL, and a clock's id.
    let mut rest = rest.get(2 * usize::from(flags >> 7)..)?;
    if flags & 0x40 != 0 {
        rest = rest.get(1 + usize::from(*rest.first()?)..)?;
    }
    let decoder = descriptor(rest.get(2 * usize::from(flags >> 5 & 1)..)?, 4)?;
    Some((*decoder.first()?, descriptor(decoder.get(13..)?, 5)))
}

/// The body of the first descriptor with this tag. A length has up to four bytes of seven bits each.
fn descriptor(mut data: &[u8], wanted: u8) -> Option<&[u8]> {
    loop {
        let tag = data.try_get_u8().ok()?;
        let length = data.split_off(..data.iter().take(4).position(|byte| *byte < 0x80)? + 1)?;
        let body = data.split_off(..length.iter().fold(0, |sum, byte| sum << 7 | usize::from(byte & 0x7f)))?;
        if tag == wanted {
            return Some(body);
        }
    }
}

/// Collects the audio samples of a segment.
struct SampleReader<'a> {
    movie: &'a Movie,
    data: &'a [u8],
    file_offset: u64,
    samples: Vec<&'a [u8]>,
    /// The number of samples so far, in all tracks.
    count: usize,
    /// The total size of `samples`.
    bytes: usize,
}

impl SampleReader<'_> {
    /// Reads a `moof` box that starts at `start`. Samples beyond the end of a truncated segment are left out.
    fn read_fragment(&mut self, moof: &[u8], start: u64) -> Result<(), SegmentError> {
        let mut at = start;
        for traf in children(moof, *b"traf") {
            // The flags of `tfhd` and `trun` select their optional fields (ISO 14496-12 §8.8.7 and §8.8.8).
            let mut header = child(traf, b"tfhd")?;
            let (flags, track) = (header.try_get_u32()?, header.try_get_u32()?);
            let base = match optional(&mut header, flags, 0x1, 8)? {
                Some(in_file) => in_file.saturating_sub(self.file_offset),
                None if flags & 0x2_0000 != 0 => start,
                None => at,
            };
            at = base;
            let _description = optional(&mut header, flags, 0x2, 4)?;
            let _duration = optional(&mut header, flags, 0x8, 4)?;
            let default_bytes = optional(&mut header, flags, 0x10, 4)?.or(self.movie.sample_bytes.get(&track).copied());
            for mut run in children(traf, *b"trun") {
                let (flags, count) = (run.try_get_u32()?, run.try_get_u32()?);
                let offset = optional(&mut run, flags, 0x1, 4)?;
                at = offset.map_or(at, |offset| base.saturating_add_signed((offset as i32).into()));
                let _first_flags = optional(&mut run, flags, 0x4, 4)?;
                self.count = self.count.saturating_add(count as usize);
                if self.count > SAMPLES_MAX {
                    return Err(SegmentError::InvalidMp4(format!("it has more than {SAMPLES_MAX} samples")));
                }
                for _ in 0..count {
                    let [_duration, size, _flags, _offset] =
                        [0x100, 0x200, 0x400, 0x800].map(|flag| optional(&mut run, flags, flag, 4));
                    let end = at.saturating_add(size?.or(default_bytes).unwrap_or(0));
                    if track == self.movie.audio_track {
                        self.add(at, end)?;
                    }
                    at = end;
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, start: u64, end: u64) -> Result<(), SegmentError> {
        let [start, end] = [start, end].map(|at| usize::try_from(at).unwrap_or(usize::MAX));
        if let Some(sample) = self.data.get(start..end).filter(|sample| !sample.is_empty()) {
            self.bytes += sample.len();
            self.samples.push(sample);
        }
        if self.bytes > self.data.len() { Err(SegmentError::InvalidMp4("its samples overlap".into())) } else { Ok(()) }
    }
}
