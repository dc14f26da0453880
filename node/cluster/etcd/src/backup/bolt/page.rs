//! The layout of bbolt pages. All numbers are little-endian, as on every platform that etcd is built for.

/// The page size of written databases. It equals the Linux page size on most machines.
pub(crate) const PAGE_BYTES: usize = 4_096;

/// Size of a page header: page number (8 bytes), kind (2), element count (2) and number of overflow pages (4).
pub(crate) const HEADER_BYTES: usize = 16;
/// Size of an element. In a leaf: flags, key offset, key length and value length (4 bytes each). In a branch: key
/// offset and key length (4 each), and child page (8). The key offset is relative to the element.
pub(crate) const ELEMENT_BYTES: usize = 16;

/// Page kinds.
pub(crate) const BRANCH: u16 = 0x01;
pub(crate) const LEAF: u16 = 0x02;
pub(crate) const META: u16 = 0x04;
pub(crate) const FREELIST: u16 = 0x10;

/// Flag of a leaf element whose value is a bucket.
pub(crate) const IS_BUCKET: u32 = 0x01;
/// Size of a bucket header: root page and sequence counter. If the root page is 0, an *inline* page follows the header.
pub(crate) const BUCKET_BYTES: usize = 16;

pub(crate) const MAGIC: u32 = 0xED0C_DAED;
pub(crate) const VERSION: u32 = 2;

/// Size of a meta record without its checksum: magic, version, page size and flags (4 bytes each), then root page, root
/// sequence counter, free list page, page count and transaction id (8 each).
pub(crate) const META_BYTES: usize = 56;

/// 64-bit FNV-1a.
pub(crate) fn checksum(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

/// Appends a page header to `out`.
pub(crate) fn put_header(out: &mut Vec<u8>, page: u64, kind: u16, count: usize, overflow: u64) {
    out.extend(page.to_le_bytes());
    out.extend(kind.to_le_bytes());
    out.extend(u16::try_from(count).expect("a page has fewer than 65,536 elements").to_le_bytes());
    out.extend(to_u32(overflow).to_le_bytes());
}

/// Converts a length or offset to `u32`. It always fits, because the written values are at most a few megabytes.
pub(crate) fn to_u32(number: impl TryInto<u32>) -> u32 {
    number.try_into().ok().expect("keys and values are smaller than 4 GiB")
}

#[cfg(test)]
mod tests {
    /// Test vectors published by the authors of FNV.
    #[test]
    fn the_checksum_is_fnv_1a() {
        assert_eq!(super::checksum(b""), 0xcbf2_9ce4_8422_2325);
        assert_eq!(super::checksum(b"foobar"), 0x8594_4171_f739_67e8);
    }
}
