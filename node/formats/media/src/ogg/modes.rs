//! Block sizes of Vorbis packets (Vorbis I §4.2.4, §4.3.1).

use serde::{Deserialize, Serialize};

/// Size of a mode in the setup header: block flag, window type, transform type and mapping.
const MODE_BITS: usize = 1 + 16 + 16 + 8;
/// The width in bits of the mode count field. This field precedes the modes and stores their number minus one.
const COUNT_BITS: usize = 6;
const MODES_MAX: usize = 1 << COUNT_BITS;
const MAPPINGS_MAX: u32 = 64;

/// The two Vorbis block sizes, and the size that each mode uses. Until the setup header is read, all modes are assumed
/// to use the long size.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Modes {
    short: u32,
    long: u32,
    is_long: Vec<bool>,
}

fn bits(data: &[u8], at: usize, count: usize) -> Option<u32> {
    (0..count).try_fold(0, |value, index| {
        let at = at + index;
        Some(value | u32::from(data.get(at / 8)? >> (at % 8) & 1) << index)
    })
}

impl Modes {
    /// Creates the mode table. `blocks` is the byte of the identification header that holds both block size exponents.
    pub(super) fn new(blocks: u8) -> Self {
        Self { short: 1 << (blocks & 15), long: 1 << (blocks >> 4), is_long: Vec::new() }
    }

    /// Reads the modes backwards from the end of the setup header. Parsing forwards would need most of a decoder.
    pub(super) fn read_setup(&mut self, setup: &[u8]) {
        let Some(last) = setup.iter().rposition(|byte| *byte != 0) else { return };
        // Find the framing bit that ends the header. It is the last bit that is set.
        let framing = last * 8 + setup.get(last).map_or(0, |byte| 7 - byte.leading_zeros() as usize);
        let (mut found, mut flags) = (Vec::new(), Vec::new());
        for count in 1..=MODES_MAX {
            let Some(start) = framing.checked_sub(MODE_BITS * count) else { break };
            let plain = bits(setup, start + 1, 32) == Some(0);
            if !plain || bits(setup, start + 33, 8).is_none_or(|mapping| mapping >= MAPPINGS_MAX) {
                break;
            }
            flags.push(bits(setup, start, 1) == Some(1));
            let stated = start.checked_sub(COUNT_BITS).and_then(|at| bits(setup, at, COUNT_BITS));
            if stated.is_some_and(|stated| stated as usize + 1 == count) {
                found = flags.iter().rev().copied().collect();
            }
        }
        self.is_long = found;
    }

    /// Returns a packet's block size, from the mode number in its first bits.
    pub(super) fn block(&self, head: &[u8]) -> u32 {
        let width = self.is_long.len().checked_sub(1).and_then(usize::checked_ilog2).map_or(0, |log| log as usize + 1);
        let mode = bits(head, 1, width).map_or(0, |mode| mode as usize);
        if self.is_long.get(mode).copied().unwrap_or(true) { self.long } else { self.short }
    }

    /// Builds a packet of the longest block size in which all channels are unused (Vorbis I §4.3: the floor's first bit
    /// is 0).
    pub(crate) fn silent_packet(&self) -> Option<Vec<u8>> {
        let width = self.is_long.len().checked_sub(1)?.checked_ilog2().map_or(0, |log| log + 1);
        let mode = self.is_long.iter().position(|is_long| *is_long);
        // Flag the previous and the next window as long too.
        let (mode, windows) = mode.map_or((0, 0), |mode| (mode, 3));
        let bits = u32::try_from(mode).ok()? << 1 | windows << (1 + width);
        Some(bits.to_le_bytes().to_vec())
    }

    /// Counts the samples that these packets decode to. `before` is the block size of the preceding packet. The first
    /// packet of a stream decodes to no samples.
    pub(super) fn samples(&self, heads: &[&[u8]], before: Option<u32>) -> i64 {
        let (mut before, mut samples) = (before, 0);
        for head in heads {
            let block = self.block(head);
            samples += before.map_or(0, |before| i64::from(before / 4) + i64::from(block / 4));
            before = Some(block);
        }
        samples
    }
}
