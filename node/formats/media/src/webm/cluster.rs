//! Builds short, self-contained clusters whose time code can be rewritten in place.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{
    ebml::{self, id},
    lacing::unlace,
};

/// Offset of the time code value: after the cluster's id and size, and the time code's id and size.
const TIME_AT: usize = 4 + 8 + 2;
/// The size of a cluster's time code. It is always written at the maximum width, so that it can be overwritten in place
/// with any other value.
const TIME_BYTES: usize = 8;
/// The size 8, encoded as a one-byte variable-length integer.
const SIZE_OF_TIME: u8 = 0x80 | TIME_BYTES as u8;
/// Bytes before the first block.
pub(crate) const CLUSTER_HEAD: usize = TIME_AT + TIME_BYTES;
/// The key frame flag of a SimpleBlock (RFC 9559 §10.2).
const FLAG_KEY: u8 = 0x80;

/// An unmodified SimpleBlock or BlockGroup, with the offset of its time code.
#[derive(Debug)]
pub(crate) struct Block {
    data: Vec<u8>,
    time_at: usize,
    /// The number of its track.
    pub(crate) track: u64,
    /// Presentation time in ticks from the start of the stream.
    pub(crate) time: i64,
    /// Whether the block is a key frame.
    pub(crate) key: bool,
}

impl Block {
    /// Parses a complete element from a cluster whose time code is `cluster_time`.
    pub(crate) fn parse(whole: &[u8], cluster_time: i64) -> Option<Self> {
        let BlockInfo { time_at, track, relative, key, .. } = BlockInfo::find(whole)?;
        Some(Self { data: whole.to_vec(), time_at, track, time: cluster_time + i64::from(relative), key })
    }

    /// A SimpleBlock at time 0 with one audio packet or key frame. `None` if the track's number needs more than one byte.
    pub(crate) fn simple(track: u64, packet: &[u8]) -> Option<Self> {
        let number = u8::try_from(track).ok().filter(|number| *number < 0x7f)?;
        let mut data = Vec::new();
        ebml::put(&mut data, id::SIMPLE_BLOCK, &[&[0x80 | number, 0, 0, FLAG_KEY], packet].concat());
        Some(Self { time_at: data.len() - packet.len() - 3, data, track, time: 0, key: true })
    }

    /// Returns this key frame with other content. `None` if the block is laced, or if `rewrite` fails.
    pub(crate) fn rewritten(&self, rewrite: impl FnOnce(&[u8]) -> Option<Vec<u8>>) -> Option<Self> {
        Some(Self { time: self.time, ..Self::simple(self.track, &rewrite(self.packet()?)?)? })
    }

    /// The block's content. `None` if it is laced.
    pub(crate) fn packet(&self) -> Option<&[u8]> {
        let [packet] = read_block(&self.data)?.1[..] else { return None };
        Some(packet)
    }

    /// The whole element. Its own time code has no meaning.
    pub(crate) fn into_bytes(self) -> Bytes {
        self.data.into()
    }

    /// Parses the result of [`Self::into_bytes`].
    pub(crate) fn of(whole: &[u8], time: i64) -> Option<Self> {
        Some(Self { time, ..Self::parse(whole, 0)? })
    }

    /// Returns a copy of the block with its time set to `time`.
    pub(crate) fn at(&self, time: i64) -> Self {
        Self { data: self.data.clone(), time, ..*self }
    }

    pub(crate) fn len(&self) -> usize {
        self.data.len()
    }
}

/// A block's header fields and the offset of its time code.
pub(crate) struct BlockInfo {
    time_at: usize,
    /// The offset at which the block's packets end.
    end: usize,
    pub(crate) track: u64,
    /// The block's time in ticks from its cluster's time code.
    pub(crate) relative: i16,
    pub(crate) key: bool,
}

impl BlockInfo {
    /// Parses a complete SimpleBlock or BlockGroup (RFC 9559 §10.1, §10.2).
    fn find(whole: &[u8]) -> Option<Self> {
        let element = ebml::head(whole).ok()?;
        let payload = whole.get(element.header_len..)?;
        let (at, block, key) = if element.id == id::BLOCK_GROUP {
            let before = ebml::children(payload).take_while(|child| child.id != id::BLOCK);
            let before: usize = before.map(|child| child.whole.len()).sum();
            let block = ebml::children(payload).find(|child| child.id == id::BLOCK)?;
            let key = ebml::children(payload).all(|child| child.id != id::REFERENCE_BLOCK);
            (element.header_len + before + block.whole.len() - block.payload.len(), block.payload, Some(key))
        } else {
            (element.header_len, payload, None)
        };
        let (track, len) = ebml::vint(block).ok()?;
        let &[high, low, flags] = block.get(len..len + 3)? else { return None };
        let key = key.unwrap_or(flags & FLAG_KEY != 0);
        Some(Self { time_at: at + len, end: at + block.len(), track, relative: i16::from_be_bytes([high, low]), key })
    }
}

/// A cluster under construction.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Cluster {
    data: Vec<u8>,
    /// The cluster's time code, in ticks.
    pub(crate) time: i64,
    /// Whether the cluster starts with a video key frame. Always true if there is no video.
    pub(crate) join: bool,
}

impl Cluster {
    /// A join point that begins with this block.
    pub(crate) fn new(block: Block) -> Self {
        let mut cluster = Self::empty(block.time, true);
        cluster.push(block);
        cluster
    }

    pub(crate) fn empty(time: i64, join: bool) -> Self {
        // Clamp to zero, because a cluster's time code is unsigned. A block can still use a negative relative time.
        let time = time.max(0);
        let mut data = Vec::new();
        ebml::put_id(&mut data, id::CLUSTER);
        data.extend(ebml::size8(0));
        ebml::put_id(&mut data, id::TIMECODE);
        data.push(SIZE_OF_TIME);
        data.extend(time.to_be_bytes());
        Self { data, time, join }
    }

    pub(crate) fn len(&self) -> usize {
        self.data.len()
    }

    /// Whether the block's time relative to this cluster fits in 16 bits.
    pub(crate) fn can_hold(&self, block: &Block) -> bool {
        i16::try_from(block.time - self.time).is_ok()
    }

    /// Appends a block for which [`Self::can_hold`] is true.
    pub(crate) fn push(&mut self, block: Block) {
        let at = self.data.len() + block.time_at;
        let relative = (block.time - self.time).clamp(i16::MIN.into(), i16::MAX.into()) as i16;
        self.data.extend(block.data);
        if let Some(time) = self.data.get_mut(at..at + 2) {
            time.copy_from_slice(&relative.to_be_bytes());
        }
    }

    /// Writes the cluster's size and returns its bytes.
    pub(crate) fn finish(mut self) -> Bytes {
        let size = ebml::size8(self.data.len() - 12);
        if let Some(place) = self.data.get_mut(4..12) {
            place.copy_from_slice(&size);
        }
        self.data.into()
    }
}

/// Returns the time code of a rebuilt cluster, or `None` for any other data.
pub(crate) fn time(cluster: &[u8]) -> Option<i64> {
    let (head, _) = cluster.split_at_checked(CLUSTER_HEAD)?;
    if !head.starts_with(&id::CLUSTER.to_be_bytes()) || head.get(12..TIME_AT)? != [id::TIMECODE as u8, SIZE_OF_TIME] {
        return None;
    }
    let time = head.get(TIME_AT..)?.try_into().ok()?;
    i64::try_from(u64::from_be_bytes(time)).ok()
}

/// The same cluster with another time code.
pub(crate) fn with_time(cluster: &Bytes, time: i64) -> Bytes {
    let mut data = cluster.to_vec();
    if let Some(place) = data.get_mut(TIME_AT..CLUSTER_HEAD) {
        place.copy_from_slice(&time.max(0).to_be_bytes());
    }
    data.into()
}

/// Returns the length of the WebM cluster at the start of `data`, or `None` if `data` does not start with a cluster in
/// the form that this module writes.
pub(crate) fn len(data: &[u8]) -> Option<usize> {
    time(data)?;
    let (value, len) = ebml::vint(data.get(4..)?).ok()?;
    usize::try_from(value).ok()?.checked_add(4 + len).filter(|len| (CLUSTER_HEAD..=data.len()).contains(len))
}

/// Returns the times of a cluster's earliest and latest blocks, relative to its time code.
pub(crate) fn time_range(cluster: &[u8]) -> (i64, i64) {
    let blocks = ebml::children(cluster.get(CLUSTER_HEAD..).unwrap_or(&[]));
    let times = blocks.filter_map(|child| BlockInfo::find(child.whole)).map(|block| i64::from(block.relative));
    times.fold((0, 0), |(earliest, latest), time| (earliest.min(time), latest.max(time)))
}

/// Parses a SimpleBlock or a BlockGroup into its header fields and its packets.
fn read_block(whole: &[u8]) -> Option<(BlockInfo, Vec<&[u8]>)> {
    let info = BlockInfo::find(whole)?;
    let [_, _, flags, data @ ..] = whole.get(info.time_at..info.end)? else { return None };
    Some((info, unlace(*flags, data)?))
}

/// Returns the block elements of a rebuilt cluster.
pub(crate) fn block_elements(cluster: &[u8]) -> impl Iterator<Item = &[u8]> {
    let children = ebml::children(cluster.get(CLUSTER_HEAD..).unwrap_or(&[]));
    children.filter(|child| matches!(child.id, id::SIMPLE_BLOCK | id::BLOCK_GROUP)).map(|child| child.whole)
}

/// Returns the blocks of a rebuilt cluster, each with its packets.
pub(crate) fn blocks(cluster: &[u8]) -> impl Iterator<Item = (BlockInfo, Vec<&[u8]>)> {
    block_elements(cluster).filter_map(read_block)
}

/// Returns the packets of one track in a rebuilt cluster.
pub(crate) fn packets(cluster: &Bytes, track: u64) -> Vec<Bytes> {
    let packets = blocks(cluster).filter(|(block, _)| block.track == track).flat_map(|(_, packets)| packets);
    packets.map(|packet| cluster.slice_ref(packet)).collect()
}
