//! Reads MPEG transport streams (ISO/IEC 13818-1). Only what radio needs is parsed: one programme, its first audio
//! stream that a mount can carry, and its timed ID3 metadata.

use super::{SegmentError, elementary::Codec, titles};

/// Size of a transport stream packet. Each packet starts with `SYNC`.
const PACKET_BYTES: usize = 188;
const SYNC: u8 = 0x47;
/// How many sync bytes in a row identify a transport stream.
const SYNCS_CHECKED: usize = 5;
/// How far into a segment, after any ID3 tag, the first packet may start. Some CDNs put an image header in front.
const PREFIX_BYTES_MAX: usize = 1024;
const PAT_PID: u16 = 0;
/// Size of a table section's header: table id, length, id extension, version and section numbers.
const SECTION_HEAD_BYTES: usize = 8;
const CRC_BYTES: usize = 4;
/// Size of the fixed part of a packetized elementary stream (PES) header. Its last byte gives the length of the rest of
/// the header.
const PES_HEAD_BYTES: usize = 9;
/// The stream type of metadata in PES packets, which HLS uses for ID3.
const METADATA: u8 = 0x15;
/// The stream type of private data. Its descriptors name the codec.
const PRIVATE: u8 = 0x06;

/// The payloads of a segment.
#[derive(Default)]
pub(super) struct Payload {
    /// The audio stream.
    pub(super) audio: Vec<u8>,
    /// The codec parameters, if `audio` is Opus.
    pub(super) opus: Option<Codec>,
    /// The ID3 tags, each with its position in `audio`.
    pub(super) tags: Vec<(usize, Vec<u8>)>,
}

/// Reads consecutive segments. It remembers the programme tables, because a segment may lack them.
#[derive(Debug, Default)]
pub(super) struct TransportStreamReader {
    /// The packet identifier (PID) of the programme map table.
    pmt_pid: Option<u16>,
    programme: Option<Result<Programme, SegmentError>>,
}

#[derive(Clone, Debug)]
struct Programme {
    audio_pid: u16,
    opus: Option<Codec>,
    metadata_pid: Option<u16>,
}

/// Returns `data` from its first packet on, or `None` if it is not a transport stream.
pub(super) fn packets(data: &[u8]) -> Option<&[u8]> {
    let data = data.get(titles::tag_length(data).unwrap_or(0)..)?;
    let is_aligned = |rest: &&[u8]| {
        rest.len() >= 2 * PACKET_BYTES && rest.iter().step_by(PACKET_BYTES).take(SYNCS_CHECKED).all(|it| *it == SYNC)
    };
    (0..=PREFIX_BYTES_MAX).filter_map(|at| data.get(at..)).find(is_aligned)
}

impl TransportStreamReader {
    pub(super) fn read(&mut self, mut data: &[u8]) -> Result<Payload, SegmentError> {
        let mut payload = Payload::default();
        while let Some((packet, rest)) = data.split_first_chunk::<PACKET_BYTES>() {
            if packet.starts_with(&[SYNC]) {
                // A malformed packet is skipped.
                let _is_valid = self.read_packet(packet, &mut payload);
                data = rest;
            } else {
                data = data.get(1..).unwrap_or_default();
            }
        }
        let programme = self.programme.clone().ok_or(SegmentError::NotAudio("MPEG-TS without a programme table"))??;
        Ok(Payload { opus: programme.opus, ..payload })
    }

    fn read_packet(&mut self, packet: &[u8], out: &mut Payload) -> Option<()> {
        let (begins, packet_pid, control) = (packet.get(1)? & 0x40 != 0, pid(packet, 1)?, *packet.get(3)?);
        let adaptation = if control & 0x20 == 0 { 0 } else { 1 + usize::from(*packet.get(4)?) };
        let payload = packet.get(4 + adaptation..).filter(|_| control & 0x10 != 0)?;
        if begins && packet_pid == PAT_PID {
            // Programme number 0 refers to the network information table.
            self.pmt_pid = pid(section(payload)?.chunks_exact(4).find(|entry| !entry.starts_with(&[0, 0]))?, 2);
        } else if begins && Some(packet_pid) == self.pmt_pid {
            self.programme = Some(Programme::parse(section(payload)?));
        } else {
            let programme = self.programme.as_ref()?.as_ref().ok()?;
            let data = if begins { pes_data(payload)? } else { payload };
            if packet_pid == programme.audio_pid {
                out.audio.extend_from_slice(data);
            } else if Some(packet_pid) == programme.metadata_pid {
                // A tag may span several PES packets. ffmpeg puts a header of five bytes in front of it.
                let start = [0, 5].into_iter().filter_map(|at| data.get(at..)).find(|it| it.starts_with(b"ID3"));
                match start.filter(|_| begins) {
                    Some(tag) => out.tags.push((out.audio.len(), tag.to_vec())),
                    None => out.tags.last_mut()?.1.extend_from_slice(data),
                }
            }
        }
        Some(())
    }
}

impl Programme {
    /// Parses the body of a programme map table.
    fn parse(table: &[u8]) -> Result<Self, SegmentError> {
        let mut rest = length(table, 2).and_then(|info| table.get(4 + info..)).unwrap_or_default();
        let streams: Vec<_> = std::iter::from_fn(|| {
            let (entry, after) = rest.split_at_checked(5 + length(rest, 3)?)?;
            rest = after;
            Some((*entry.first()?, pid(entry, 1)?, entry.get(5..)?))
        })
        .collect();
        let metadata_pid = streams.iter().find(|(kind, ..)| *kind == METADATA).map(|(_, pid, _)| *pid);
        let mut error = SegmentError::NoAudioTrack;
        for (kind, audio_pid, descriptors) in streams {
            match audio_codec(kind, descriptors) {
                Ok(opus) => return Ok(Self { audio_pid, opus, metadata_pid }),
                Err(SegmentError::NoAudioTrack) => {}
                Err(unsupported) => error = unsupported,
            }
        }
        Err(error)
    }
}

/// Checks that a stream is audio that a mount can carry. Returns the codec parameters if it is Opus.
fn audio_codec(kind: u8, descriptors: &[u8]) -> Result<Option<Codec>, SegmentError> {
    let unsupported = |name: &str| Err(SegmentError::Codec(name.into()));
    let has = |tag| descriptor(descriptors, tag).is_some();
    match kind {
        // MPEG-1 audio, MPEG-2 audio and ADTS.
        0x03 | 0x04 | 0x0f => Ok(None),
        PRIVATE if descriptor(descriptors, 0x05) == Some(b"Opus".as_slice()) => match descriptor(descriptors, 0x7f) {
            Some(&[0x80, channels @ (1 | 2), ..]) => Ok(Some(Codec::opus(channels, 0, 0, &[0]))),
            _ => unsupported("multichannel Opus in MPEG-TS"),
        },
        PRIVATE if has(0x6a) || has(0x7a) => unsupported("AC-3 or E-AC-3"),
        0x81 | 0x87 => unsupported("AC-3 or E-AC-3"),
        0x11 => unsupported("AAC in LATM framing"),
        0x82 => unsupported("DTS"),
        0xc1 | 0xc2 | 0xcf => Err(SegmentError::Protected("SAMPLE-AES")),
        _ => Err(SegmentError::NoAudioTrack),
    }
}

/// Returns the body of the first descriptor with this tag.
fn descriptor(mut descriptors: &[u8], wanted: u8) -> Option<&[u8]> {
    loop {
        let (&[tag, length], rest) = descriptors.split_first_chunk()?;
        let (body, after) = rest.split_at_checked(length.into())?;
        if tag == wanted {
            return Some(body);
        }
        descriptors = after;
    }
}

/// Splits an Opus stream into its packets. Each one follows a control header with its length.
pub(super) fn opus_packets(mut data: &[u8]) -> Vec<&[u8]> {
    std::iter::from_fn(|| {
        let (&[0x7f, flags @ 0xe0..=0xff], rest) = data.split_first_chunk::<2>()? else { return None };
        let (size, rest) = rest.split_at_checked(rest.iter().position(|byte| *byte != 0xff)? + 1)?;
        // Skip the two optional trim fields and the optional extension.
        let mut rest = rest.get(2 * (flags & 0x18).count_ones() as usize..)?;
        if flags & 0x04 != 0 {
            rest = rest.get(1 + usize::from(*rest.first()?)..)?;
        }
        let (packet, after) = rest.split_at_checked(size.iter().copied().map(usize::from).sum())?;
        data = after;
        Some(packet).filter(|packet| !packet.is_empty())
    })
    .collect()
}

fn pes_data(payload: &[u8]) -> Option<&[u8]> {
    let head = PES_HEAD_BYTES + usize::from(*payload.get(PES_HEAD_BYTES - 1)?);
    payload.get(head..).filter(|_| payload.starts_with(&[0, 0, 1]))
}

fn pid(bytes: &[u8], at: usize) -> Option<u16> {
    let [high, low] = *bytes.get(at..)?.first_chunk::<2>()?;
    Some(u16::from_be_bytes([high & 0x1f, low]))
}

fn length(bytes: &[u8], at: usize) -> Option<usize> {
    let [high, low] = *bytes.get(at..)?.first_chunk::<2>()?;
    Some(usize::from(u16::from_be_bytes([high & 0x0f, low])))
}

/// Returns the body of the table section that starts in `payload`, as far as it is in this payload.
fn section(payload: &[u8]) -> Option<&[u8]> {
    let section = payload.get(1 + usize::from(*payload.first()?)..)?;
    let end = (3 + length(section, 1)?).checked_sub(CRC_BYTES)?;
    section.get(SECTION_HEAD_BYTES..end.min(section.len()))
}
