//! The encoding of record batches between nodes.

use autoradio_history_db::{Batch, Error};

/// The first byte of an encoded batch. Any change to [`Batch`] needs a new number.
const FORMAT: u8 = 1;

pub(crate) fn encode(batch: &Batch) -> Result<Vec<u8>, Error> {
    postcard::to_extend(batch, vec![FORMAT]).map_err(|error| Error::Invalid(format!("cannot encode records: {error}")))
}

/// Decodes a batch. Empty input means that the sender does not know the writer.
pub(crate) fn decode(bytes: &[u8]) -> Result<Option<Batch>, Error> {
    match bytes.split_first() {
        None => Ok(None),
        Some((&FORMAT, rest)) => {
            postcard::from_bytes(rest).map(Some).map_err(|error| Error::Invalid(format!("invalid records: {error}")))
        }
        Some((&other, _)) => Err(Error::TooNew(other.into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_survives_encoding_and_other_formats_are_rejected() {
        let batch = Batch { writer: 7, node: "a".into(), after: 1, through: 2, records: vec![], heartbeat_ms: Some(3) };
        let bytes = encode(&batch).unwrap();
        assert_eq!(bytes, [1, 7, 1, b'a', 1, 2, 0, 1, 6]);
        assert_eq!(decode(&bytes).unwrap(), Some(batch));
        assert_eq!(decode(&[]).unwrap(), None);
        assert!(matches!(decode(&bytes[..4]), Err(Error::Invalid(_))));
        assert!(matches!(decode(&[2, 0]), Err(Error::TooNew(2))));
    }
}
