//! The framing of MPEG transport streams (ISO/IEC 13818-1).

/// Size of a transport stream packet. Each packet starts with `SYNC`.
pub(crate) const PACKET_BYTES: usize = 188;
pub(crate) const SYNC: u8 = 0x47;
