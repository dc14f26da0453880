//! Reads the audio samples and ID3 events of fragmented MP4 (ISO 14496-12).
//!
//! Only the boxes that matter are decoded, so an unusual video track or vendor box does not stop the audio.

use std::collections::BTreeMap;

use mp4_atom::{Atom, Decode, Dops, Emsg, Esds, Header, Tfhd, Tkhd, Trex, Trun};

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
    sample_bytes: BTreeMap<u32, u32>,
}

/// A box, and its offset among its siblings.
struct Mp4Box<'a> {
    kind: [u8; 4],
    offset: usize,
    body: &'a [u8],
}

/// Whether `data` starts with a box that can begin a segment or an initialization section.
pub(super) fn is_mp4(data: &[u8]) -> bool {
    const FIRST_BOXES: [&[u8]; 9] = [b"ftyp", b"styp", b"moov", b"moof", b"sidx", b"emsg", b"prft", b"free", b"skip"];
    data.get(4..8).is_some_and(|kind| FIRST_BOXES.contains(&kind))
}

/// Iterates over sibling boxes. The last one may be truncated.
fn boxes(data: &[u8]) -> impl Iterator<Item = Mp4Box<'_>> {
    let mut rest = data;
    std::iter::from_fn(move || {
        let offset = data.len() - rest.len();
        let header = Header::decode(&mut rest).ok()?;
        let (body, after) = rest.split_at(header.size.unwrap_or(usize::MAX).min(rest.len()));
        rest = after;
        Some(Mp4Box { kind: header.kind.into(), offset, body })
    })
}

fn children(data: &[u8], kind: [u8; 4]) -> impl Iterator<Item = &[u8]> {
    boxes(data).filter(move |it| it.kind == kind).map(|it| it.body)
}

fn descendant<'a>(data: &'a [u8], path: &[&[u8; 4]]) -> Option<&'a [u8]> {
    path.iter().try_fold(data, |parent, kind| children(parent, **kind).next())
}

/// Decodes the first child of type `A`.
fn child<A: Atom>(data: &[u8]) -> Result<A, mp4_atom::Error> {
    A::decode_body(&mut children(data, A::KIND.into()).next().ok_or(mp4_atom::Error::MissingBox(A::KIND))?)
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
        for Mp4Box { kind, offset, mut body } in boxes(data) {
            match &kind {
                b"moof" => reader.read_fragment(body, offset as u64)?,
                // Events of other schemes, and invalid ones, do not affect the audio.
                b"emsg" => {
                    let payload = Emsg::decode_body(&mut body).ok().map(|event| event.message_data);
                    tags.extend(payload.filter(|it| it.starts_with(b"ID3")).map(|it| (reader.samples.len(), it)));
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
        let defaults = children(moov, *b"mvex").flat_map(|mvex| children(mvex, *b"trex"));
        let defaults =
            defaults.map(|mut body| Trex::decode_body(&mut body).map(|it| (it.track_id, it.default_sample_size)));
        let sample_bytes: BTreeMap<_, _> = defaults.collect::<Result<_, _>>()?;
        let is_audio = |trak: &&[u8]| {
            descendant(trak, &[b"mdia", b"hdlr"]).and_then(|handler| handler.get(8..12)) == Some(b"soun".as_slice())
        };
        let mut error = SegmentError::NoAudioTrack;
        for trak in children(moov, *b"trak").filter(is_audio) {
            match codec_of(trak) {
                Ok(codec) => return Ok(Self { audio_track: child::<Tkhd>(trak)?.track_id, codec, sample_bytes }),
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
        b"mp4a" => {
            let config = child::<Esds>(inner)?.es_desc.dec_config;
            match (config.object_type_indication, config.dec_specific) {
                (0x69 | 0x6b, _) => Ok(Codec::Mpeg),
                (0x40, Some(it)) if (32..=34).contains(&it.profile) => Ok(Codec::Mpeg),
                (0x40 | 0x66..=0x68, Some(it)) => Codec::aac(it.profile, it.freq_index, it.chan_conf),
                (other, _) => Err(SegmentError::Codec(format!("MP4 object type {other:#04x}"))),
            }
        }
        b".mp3" => Ok(Codec::Mpeg),
        b"Opus" => {
            let Dops { output_channel_count, pre_skip, output_gain, channel_mapping, .. } = child(inner)?;
            let mapping = channel_mapping.map_or_else(
                || vec![0],
                |it| [vec![it.family, it.stream_count, it.coupled_count], it.channel_mapping].concat(),
            );
            Ok(Codec::opus(output_channel_count, pre_skip, output_gain, &mapping))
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
            let header = child::<Tfhd>(traf)?;
            let base = match header.base_data_offset {
                Some(in_file) => in_file.saturating_sub(self.file_offset),
                None if header.default_base_is_moof => start,
                None => at,
            };
            at = base;
            let default_bytes = header.default_sample_size.or(self.movie.sample_bytes.get(&header.track_id).copied());
            for mut trun in children(traf, *b"trun") {
                let run = Trun::decode_body(&mut trun)?;
                at = run.data_offset.map_or(at, |offset| base.saturating_add_signed(offset.into()));
                self.count = self.count.saturating_add(run.samples.len());
                if self.count > SAMPLES_MAX {
                    return Err(SegmentError::InvalidMp4(format!("it has more than {SAMPLES_MAX} samples")));
                }
                for sample in &run.samples {
                    let end = at.saturating_add(sample.size.or(default_bytes).unwrap_or(0).into());
                    if header.track_id == self.movie.audio_track {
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
