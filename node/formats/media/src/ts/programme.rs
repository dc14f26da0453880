//! Reads and writes the tables that list a programme's streams: the PAT and the PMT.

use autoradio_description::{Content, StreamDescription, TrackDescription};
use mpeg2ts_reader::{
    descriptor::{Descriptor, DescriptorError, DescriptorIter},
    mpegts_crc::sum32,
    packet::Packet,
    psi::{
        pat::{PatSection, ProgramDescriptor},
        pmt::PmtSection,
    },
};
use serde::{Deserialize, Serialize};

use super::packet::{self, PAYLOAD_BYTES};
use crate::Container;

/// The index of the video stream in a remuxed programme.
pub(crate) const VIDEO: u8 = 0;
/// The index of the main audio stream in a remuxed programme, if it has one.
pub(crate) const AUDIO: u8 = 1;
/// The PID of a remuxed programme's first stream. The other streams follow it.
pub(super) const FIRST_PID: u16 = 0x100;
/// The most streams that a remuxed programme has. Each needs a buffer.
pub(super) const STREAMS_MAX: usize = 16;
pub(super) const H264: u8 = 0x1b;
pub(super) const AAC: u8 = 0x0f;
pub(super) const MPEG_AUDIO: u8 = 0x03;
const MPEG2_AUDIO: u8 = 0x04;
const PAT_PID: u16 = 0;
const PMT_PID: u16 = 0x1000;
const PAT_ID: u8 = 0;
const PMT_ID: u8 = 2;
const SECTION_HEAD_BYTES: usize = 8;
const SECTION_BYTES_MAX: usize = 1024;
const CRC_BYTES: usize = 4;
const VIDEO_NAMES: [(u8, &str); 7] = [
    (1, "mpeg1video"),
    (2, "mpeg2video"),
    (0x10, "mpeg4"),
    (H264, "h264"),
    (0x24, "hevc"),
    (0x33, "vvc"),
    (0xea, "vc1"),
];
/// Type 6 is private data, which is how DVB carries AC-3 and Opus.
const AUDIO_NAMES: [(u8, &str); 8] = [
    (AAC, "aac"),
    (MPEG_AUDIO, "mpeg-audio"),
    (MPEG2_AUDIO, "mpeg-audio"),
    (0x11, "aac-latm"),
    (0x81, "ac3"),
    (0x82, "dts"),
    (0x87, "eac3"),
    (6, "private-audio"),
];

/// Whether this is the name of a video stream type.
pub(crate) fn is_video_name(name: &str) -> bool {
    VIDEO_NAMES.iter().any(|(_, known)| *known == name)
}

/// The name of a video or audio stream type.
pub(super) fn type_name(kind: u8) -> Option<&'static str> {
    VIDEO_NAMES.iter().chain(&AUDIO_NAMES).find(|(known, _)| *known == kind).map(|(_, name)| *name)
}

/// One entry of a PMT.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stream {
    /// The stream type.
    pub kind: u8,
    /// The PID that the source uses.
    pub pid: u16,
    pub(super) descriptors: Vec<u8>,
}

impl Stream {
    /// The body of the first descriptor with this tag.
    #[must_use]
    pub fn descriptor(&self, tag: u8) -> Option<&[u8]> {
        let mut all = DescriptorIter::<RawDescriptor<'_>>::new(&self.descriptors).flatten();
        all.find(|it| it.0.first() == Some(&tag))?.0.get(2..)
    }
}

/// The streams of a source's first programme.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Programme {
    pub(super) streams: Vec<Stream>,
    pub(super) has_siblings: bool,
}

struct RawDescriptor<'a>(&'a [u8]);

impl<'a> Descriptor<'a> for RawDescriptor<'a> {
    fn from_bytes(bytes: &'a [u8]) -> Result<Self, DescriptorError> {
        Ok(Self(bytes))
    }
}

impl Programme {
    fn parse(body: &[u8], has_siblings: bool) -> Option<Self> {
        let section = PmtSection::from_bytes(body).ok()?;
        let streams = section.streams().map(|stream| Stream {
            kind: stream.stream_type().0,
            pid: stream.elementary_pid().into(),
            descriptors: stream.descriptors::<RawDescriptor<'_>>().flatten().flat_map(|it| it.0).copied().collect(),
        });
        Some(Self { streams: streams.collect(), has_siblings })
    }

    /// Puts the main video stream and the main audio stream first, as far as they exist. The other methods rely on that.
    pub(super) fn with_main_streams_first(mut self) -> Self {
        // Each is moved to the front in turn, so AAC ends up before MPEG audio, and video before both.
        for kinds in [&[MPEG_AUDIO, MPEG2_AUDIO][..], &[AAC], &VIDEO_NAMES.map(|(kind, _)| kind)] {
            if let Some(at) = self.streams.iter().position(|stream| kinds.contains(&stream.kind)) {
                self.streams[..=at].rotate_right(1);
            }
        }
        self
    }

    pub(super) fn can_be_remuxed(&self) -> bool {
        !self.has_siblings
            && self.streams.len() <= STREAMS_MAX
            && self.streams.first().is_some_and(|it| it.kind == H264)
    }

    pub(super) fn video_pid(&self) -> Option<u16> {
        self.streams.first().filter(|it| type_name(it.kind).is_some_and(is_video_name)).map(|it| it.pid)
    }

    /// The framing of the main audio stream, if it can be split into packets.
    pub(super) fn audio_container(&self) -> Option<Container> {
        match self.streams.get(usize::from(AUDIO))?.kind {
            AAC => Some(Container::Adts),
            MPEG_AUDIO | MPEG2_AUDIO => Some(Container::Mp3),
            _ => None,
        }
    }

    /// Returns a description such as `mpegts hevc + aac`.
    pub(super) fn describe(&self) -> StreamDescription {
        let names = self.streams.iter().filter_map(|it| type_name(it.kind)).take(STREAMS_MAX);
        StreamDescription::new(Container::Ts, names.map(|name| TrackDescription::named(name, Content::Unparsed)))
    }

    /// Writes the PAT and the PMT of the remuxed programme.
    pub(super) fn put_tables(&self, out: &mut Vec<u8>) {
        let pid = |pid: u16| (0xe000 | pid).to_be_bytes();
        let length = |len: usize| (0xf000 | len as u16).to_be_bytes();
        put_section(out, PAT_PID, PAT_ID, &[[0, 1], pid(PMT_PID)].concat());
        let mut body = [pid(FIRST_PID), length(0)].concat();
        for (number, Stream { kind, descriptors, .. }) in (FIRST_PID..).zip(&self.streams) {
            body.extend([&[*kind][..], &pid(number), &length(descriptors.len()), descriptors].concat());
        }
        put_section(out, PMT_PID, PMT_ID, &body);
    }
}

fn put_section(out: &mut Vec<u8>, pid: u16, table_id: u8, body: &[u8]) {
    let [high, low] = (0xb000 | (SECTION_HEAD_BYTES - 3 + body.len() + CRC_BYTES) as u16).to_be_bytes();
    // Players read a table again only if its version changes. Every origin derives the same one from the content.
    let version = 0xc1 | (sum32(body) as u8) << 1;
    let section = [&[table_id, high, low, 0, 1, version, 0, 0], body].concat();
    let mut payload = [&[0][..], &section, &sum32(&section).to_be_bytes()].concat();
    payload.resize(payload.len().next_multiple_of(PAYLOAD_BYTES), 0xff);
    packet::put(out, pid, &[], &payload);
}

/// Whether a table with a wrong checksum is rejected.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Checksums {
    Verify,
    Ignore,
}

/// Finds the first programme in a source's packets.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct TableReader {
    pmt_pid: Option<u16>,
    has_siblings: bool,
    /// The incomplete sections of the PAT and of the PMT.
    sections: [Vec<u8>; 2],
}

impl TableReader {
    /// Returns the programme if this packet completes its table.
    pub(super) fn push(&mut self, packet: &Packet<'_>, checksums: Checksums) -> Option<Programme> {
        let table = [Some(PAT_PID), self.pmt_pid].iter().position(|pid| *pid == Some(packet.pid().into()))?;
        let (section, payload) = (&mut self.sections[table], packet.payload()?);
        if packet.payload_unit_start_indicator() {
            *section = payload.get(1 + usize::from(*payload.first()?)..)?.to_vec();
        } else if (1..SECTION_BYTES_MAX).contains(&section.len()) {
            section.extend_from_slice(payload);
        }
        let &[table_id, high, low, _, _, version, ..] = &section[..] else { return None };
        let len = 3 + usize::from(u16::from_be_bytes([high & 15, low]));
        let is_current = (sum32(section.get(..len)?) == 0 || checksums == Checksums::Ignore) && version & 1 == 1;
        let section = std::mem::take(section);
        let body = section.get(SECTION_HEAD_BYTES..len.checked_sub(CRC_BYTES)?).filter(|_| is_current)?;
        if table_id == PAT_ID {
            let mut programmes =
                PatSection::new(body).programs().filter(|it| matches!(it, ProgramDescriptor::Program { .. }));
            (self.pmt_pid, self.has_siblings) =
                (programmes.next().map(|it| it.pid().into()), programmes.next().is_some());
        }
        (table_id == PMT_ID).then(|| Programme::parse(body, self.has_siblings))?
    }
}
