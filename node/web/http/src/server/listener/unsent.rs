//! The unsent part of a listener's chunk: slices of the shared buffer, with the listener's ICY titles between them.

use std::{collections::VecDeque, io::IoSlice};

use bytes::{Buf, Bytes};
use serde::{Deserialize, Serialize};

/// The unsent part of a listener's chunk, as a sequence of non-empty slices. A handover saves them as one byte string.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Bytes", into = "Bytes")]
pub(crate) struct Unsent(VecDeque<Bytes>);

impl From<Vec<Bytes>> for Unsent {
    fn from(mut slices: Vec<Bytes>) -> Self {
        slices.retain(|piece| !piece.is_empty());
        Self(slices.into())
    }
}

impl From<Bytes> for Unsent {
    fn from(bytes: Bytes) -> Self {
        vec![bytes].into()
    }
}

impl From<Unsent> for Bytes {
    fn from(mut unsent: Unsent) -> Self {
        unsent.copy_to_bytes(unsent.remaining())
    }
}

impl Buf for Unsent {
    fn remaining(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    fn chunk(&self) -> &[u8] {
        self.0.front().map_or(&[], |piece| piece)
    }

    fn chunks_vectored<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        slices.iter_mut().zip(&self.0).for_each(|(slice, piece)| *slice = IoSlice::new(piece));
        slices.len().min(self.0.len())
    }

    fn advance(&mut self, mut count: usize) {
        while let Some(piece) = self.0.front_mut() {
            if count < piece.len() {
                return piece.advance(count);
            }
            count -= piece.len();
            self.0.pop_front();
        }
        // Free the allocation, so that a listener holds none between chunks.
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::handover::{decode, encode};

    #[test]
    fn unsent_bytes_keep_their_saved_format() {
        for written in 0..=6 {
            let mut unsent = Unsent::from(["abc", "", "d", "ef"].map(Bytes::from).to_vec());
            unsent.advance(written);
            let left = Bytes::from(&"abcdef"[written..]);
            let mut slices = [IoSlice::new(&[]); 4];
            let count = unsent.chunks_vectored(&mut slices);
            assert_eq!(slices[..count].iter().flat_map(|slice| slice.to_vec()).collect::<Vec<_>>(), left);
            assert_eq!(encode(&unsent).unwrap(), encode(&left).unwrap());
            assert_eq!(Bytes::from(decode::<Unsent>(&encode(&left).unwrap()).unwrap()), left);
        }
    }
}
