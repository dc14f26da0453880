//! EBML elements (RFC 8794): identifiers, sizes, values.

/// Ids of the elements that this crate uses (RFC 8794 §11, RFC 9559 §5.1).
pub(crate) mod id {
    pub(crate) const EBML: u32 = 0x1A45_DFA3;
    pub(crate) const DOC_TYPE: u32 = 0x4282;
    pub(crate) const DOC_TYPE_VERSION: u32 = 0x4287;
    pub(crate) const DOC_TYPE_READ_VERSION: u32 = 0x4285;
    pub(crate) const CRC32: u32 = 0xBF;
    pub(crate) const VOID: u32 = 0xEC;
    pub(crate) const SEGMENT: u32 = 0x1853_8067;
    pub(crate) const SEEK_HEAD: u32 = 0x114D_9B74;
    pub(crate) const INFO: u32 = 0x1549_A966;
    pub(crate) const TIMECODE_SCALE: u32 = 0x2A_D7B1;
    pub(crate) const DURATION: u32 = 0x4489;
    pub(crate) const MUXING_APP: u32 = 0x4D80;
    pub(crate) const WRITING_APP: u32 = 0x5741;
    pub(crate) const TRACKS: u32 = 0x1654_AE6B;
    pub(crate) const TRACK_ENTRY: u32 = 0xAE;
    pub(crate) const TRACK_NUMBER: u32 = 0xD7;
    pub(crate) const TRACK_UID: u32 = 0x73C5;
    pub(crate) const TRACK_TYPE: u32 = 0x83;
    pub(crate) const CODEC_ID: u32 = 0x86;
    pub(crate) const CODEC_PRIVATE: u32 = 0x63A2;
    pub(crate) const CODEC_DELAY: u32 = 0x56AA;
    pub(crate) const CONTENT_ENCODINGS: u32 = 0x6D80;
    pub(crate) const AUDIO: u32 = 0xE1;
    pub(crate) const SAMPLING_FREQUENCY: u32 = 0xB5;
    pub(crate) const OUTPUT_SAMPLING_FREQUENCY: u32 = 0x78B5;
    pub(crate) const CHANNELS: u32 = 0x9F;
    pub(crate) const VIDEO: u32 = 0xE0;
    pub(crate) const PIXEL_WIDTH: u32 = 0xB0;
    pub(crate) const PIXEL_HEIGHT: u32 = 0xBA;
    pub(crate) const CUES: u32 = 0x1C53_BB6B;
    pub(crate) const CUE_POINT: u32 = 0xBB;
    pub(crate) const CUE_TIME: u32 = 0xB3;
    pub(crate) const CUE_TRACK_POSITIONS: u32 = 0xB7;
    pub(crate) const CUE_TRACK: u32 = 0xF7;
    pub(crate) const CUE_CLUSTER_POSITION: u32 = 0xF1;
    pub(crate) const TAGS: u32 = 0x1254_C367;
    pub(crate) const CHAPTERS: u32 = 0x1043_A770;
    pub(crate) const ATTACHMENTS: u32 = 0x1941_A469;
    pub(crate) const CLUSTER: u32 = 0x1F43_B675;
    pub(crate) const TIMECODE: u32 = 0xE7;
    pub(crate) const SILENT_TRACKS: u32 = 0x5854;
    pub(crate) const POSITION: u32 = 0xA7;
    pub(crate) const PREV_SIZE: u32 = 0xAB;
    pub(crate) const SIMPLE_BLOCK: u32 = 0xA3;
    pub(crate) const ENCRYPTED_BLOCK: u32 = 0xAF;
    pub(crate) const BLOCK_GROUP: u32 = 0xA0;
    pub(crate) const BLOCK: u32 = 0xA1;
    pub(crate) const BLOCK_DURATION: u32 = 0x9B;
    pub(crate) const REFERENCE_BLOCK: u32 = 0xFB;
}

/// Maximum length of a Matroska element id (RFC 9559 §4.4: EBMLMaxIDLength is 4).
const ID_BYTES_MAX: usize = 4;

/// Why an element header or a variable-length integer cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadError {
    /// More bytes are needed to tell.
    Incomplete,
    /// No valid one starts here.
    Bad,
}

/// An element's identifier and size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Element {
    pub(crate) id: u32,
    /// Combined length of the id and size fields.
    pub(crate) header_len: usize,
    /// Payload length, or `None` if unknown (RFC 8794 §6.2).
    pub(crate) size: Option<u64>,
}

/// Reads an element's identifier and size (RFC 8794 §5, §6).
pub(crate) fn head(bytes: &[u8]) -> Result<Element, ReadError> {
    let id_bytes = vint_bytes(bytes, ID_BYTES_MAX)?;
    let (value, len) = vint(&bytes[id_bytes.len()..])?;
    // A size with all bits set means that the size is unknown.
    let size = (value != (1 << (7 * len)) - 1).then_some(value);
    Ok(Element { id: be(id_bytes) as u32, header_len: id_bytes.len() + len, size })
}

/// Reads a variable-length integer (RFC 8794 §4). Returns its value and its length.
pub(crate) fn vint(bytes: &[u8]) -> Result<(u64, usize), ReadError> {
    let bytes = vint_bytes(bytes, size_of::<u64>())?;
    Ok((be(bytes) & ((1 << (7 * bytes.len())) - 1), bytes.len()))
}

/// The bytes of the variable-length integer at the start of `bytes`. Its leading zeros give its length.
fn vint_bytes(bytes: &[u8], len_max: usize) -> Result<&[u8], ReadError> {
    let len = bytes.first().ok_or(ReadError::Incomplete)?.leading_zeros() as usize + 1;
    if len > len_max { Err(ReadError::Bad) } else { bytes.get(..len).ok_or(ReadError::Incomplete) }
}

fn be(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |value, &byte| value << 8 | u64::from(byte))
}

/// Reads an unsigned integer (RFC 8794 §7.2). Returns `None` if it is longer than 8 bytes.
pub(crate) fn uint(payload: &[u8]) -> Option<u64> {
    (payload.len() <= 8).then(|| be(payload))
}

/// Reads a float (RFC 8794 §7.3). Returns `None` unless its length is 0, 4 or 8.
pub(crate) fn float(payload: &[u8]) -> Option<f64> {
    match payload.len() {
        0 => Some(0.0),
        4 => Some(f32::from_be_bytes(payload.try_into().ok()?).into()),
        8 => Some(f64::from_be_bytes(payload.try_into().ok()?)),
        _ => None,
    }
}

/// A complete child of a master element.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Child<'a> {
    pub(crate) id: u32,
    /// The whole element: identifier, size and payload.
    pub(crate) whole: &'a [u8],
    pub(crate) payload: &'a [u8],
}

/// Iterates over a master element's children, stopping at the first incomplete one. A child of unknown size extends to
/// the end of the payload.
pub(crate) fn children(mut payload: &[u8]) -> impl Iterator<Item = Child<'_>> {
    std::iter::from_fn(move || {
        let element = head(payload).ok()?;
        let end = match element.size {
            Some(size) => element.header_len.checked_add(usize::try_from(size).ok()?)?,
            None => payload.len(),
        };
        let (whole, rest) = payload.split_at_checked(end)?;
        payload = rest;
        Some(Child { id: element.id, whole, payload: whole.get(element.header_len..)? })
    })
}

/// The payload of a master element's first child with this id.
pub(crate) fn child(payload: &[u8], id: u32) -> Option<&[u8]> {
    children(payload).find(|child| child.id == id).map(|child| child.payload)
}

/// The eight-byte size field that means "unknown size" (RFC 8794 §6.2).
pub(crate) const SIZE_UNKNOWN: [u8; 8] = [0x01, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF];

/// Writes an identifier.
pub(crate) fn put_id(out: &mut Vec<u8>, id: u32) {
    let zeros = id.leading_zeros() as usize / 8;
    out.extend(id.to_be_bytes().into_iter().skip(zeros));
}

/// Encodes a size in a fixed eight bytes, so that it can be filled in later.
pub(crate) fn size8(size: usize) -> [u8; 8] {
    (size as u64 | 1 << 56).to_be_bytes()
}

/// Writes an element.
pub(crate) fn put(out: &mut Vec<u8>, id: u32, payload: &[u8]) {
    put_id(out, id);
    out.extend(size8(payload.len()));
    out.extend(payload);
}
