//! Decrypts segments that use `METHOD=AES-128` (RFC 8216 §5.2).

use aes::cipher::{
    BlockModeDecrypt, KeyIvInit,
    block_padding::{NoPadding, Pkcs7},
};

use super::SegmentError;

/// The length of a key, and of a cipher block.
pub const KEY_BYTES: usize = 16;

/// Decrypts `data` in place. A segment that is not `is_complete` has no padding, and loses its partial last block.
///
/// # Errors
/// The key has the wrong length, or the padding is invalid.
pub fn decrypt(data: &mut Vec<u8>, key: &[u8], iv: u128, is_complete: bool) -> Result<(), SegmentError> {
    let key: [u8; KEY_BYTES] = key.try_into().map_err(|_| SegmentError::InvalidKey)?;
    let cipher = cbc::Decryptor::<aes::Aes128>::new(&key.into(), &iv.to_be_bytes().into());
    let plain = if is_complete {
        cipher.decrypt_padded::<Pkcs7>(data)
    } else {
        data.truncate(data.len() / KEY_BYTES * KEY_BYTES);
        cipher.decrypt_padded::<NoPadding>(data)
    };
    let length = plain.map_err(|_| SegmentError::WrongKey)?.len();
    data.truncate(length);
    Ok(())
}
