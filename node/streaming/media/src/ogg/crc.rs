//! The checksum of Ogg pages: a CRC with polynomial `0x04c11db7`, initial value 0, no reflection and no final inversion
//! (RFC 3533 §6).

pub(crate) const POLYNOMIAL: u32 = 0x04c1_1db7;

const TABLE: [u32; 256] = table();

const fn table() -> [u32; 256] {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut value = (byte as u32) << 24;
        let mut bit = 0;
        while bit < 8 {
            value = if value & 0x8000_0000 == 0 { value << 1 } else { (value << 1) ^ POLYNOMIAL };
            bit += 1;
        }
        table[byte] = value;
        byte += 1;
    }
    table
}

/// Updates the running checksum `crc` with `bytes`.
pub(super) fn update(crc: u32, bytes: &[u8]) -> u32 {
    // Indexing cannot panic, because the table has an entry for every `u8`.
    bytes.iter().fold(crc, |crc, byte| (crc << 8) ^ TABLE[usize::from((crc >> 24) as u8 ^ byte)])
}
