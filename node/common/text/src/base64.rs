//! Decodes Base64 from other programs. `data_encoding::BASE64` would also accept padding in the middle of the text.

use data_encoding::BASE64_NOPAD;

/// Decodes text that has all of its padding.
#[must_use]
pub fn decode(text: &[u8]) -> Option<Vec<u8>> {
    decode_with_optional_padding(text).filter(|_| text.len().is_multiple_of(4))
}

#[must_use]
pub fn decode_with_optional_padding(text: &[u8]) -> Option<Vec<u8>> {
    let data = text.strip_suffix(b"==").or(text.strip_suffix(b"=")).unwrap_or(text);
    BASE64_NOPAD.decode(data).ok().filter(|_| text.len() <= data.len().next_multiple_of(4))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn padding_is_accepted_only_where_it_belongs() {
        let both = |text: &str| [decode(text.as_bytes()), decode_with_optional_padding(text.as_bytes())];
        for (text, bytes) in [("", ""), ("YQ==", "a"), ("YWI=", "ab"), ("YWJj", "abc")] {
            assert_eq!(both(text), [Some(Vec::from(bytes)), Some(Vec::from(bytes))], "{text}");
        }
        for text in ["YQ", "YQ="] {
            assert_eq!(both(text), [None, Some(Vec::from("a"))], "{text}");
        }
        for text in ["YQ===", "YWI==", "YWJj=", "YQ==YWJj", "YR==", "Y", "YW Jj", "YQ==\n", "-_-_", "=="] {
            assert_eq!(both(text), [None, None], "{text}");
        }
    }
}
