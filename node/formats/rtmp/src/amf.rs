//! Decodes AMF0, the format of commands and metadata.
//!
//! `rml_amf0` recurses without a limit, so deep nesting would overflow the stack. It also pads truncated strings.
//! The structure is therefore checked first.

use bytes::Buf;
use rml_rtmp::rml_amf0::{Amf0Value, deserialize};

/// The maximum size of a command or of metadata. Encoders send under 2 KiB, and one byte can decode to 56.
pub(crate) const BYTES_MAX: usize = 16 * 1024;
/// The maximum nesting of objects and arrays. Encoders use up to five levels.
const DEPTH_MAX: usize = 16;

const NUMBER: u8 = 0;
const BOOLEAN: u8 = 1;
const STRING: u8 = 2;
const OBJECT: u8 = 3;
const NULL: u8 = 5;
const UNDEFINED: u8 = 6;
const MAP: u8 = 8;
const OBJECT_END: u8 = 9;
const ARRAY: u8 = 10;

/// The values of a message. `None` if the message is malformed, exceeds a limit or uses an unsupported type.
pub(crate) fn decode(mut data: &[u8]) -> Option<Vec<Amf0Value>> {
    let mut rest = Some(data).filter(|data| data.len() <= BYTES_MAX)?;
    while !rest.is_empty() {
        rest = skip_value(rest, DEPTH_MAX)?;
    }
    deserialize(&mut data).ok()
}

fn skip_value(mut data: &[u8], depth_left: usize) -> Option<&[u8]> {
    match data.try_get_u8().ok()? {
        NUMBER => data.get(8..),
        BOOLEAN => data.get(1..),
        STRING => skip_string(data),
        NULL | UNDEFINED => Some(data),
        OBJECT => skip_properties(data, depth_left.checked_sub(1)?),
        MAP => skip_properties(data.get(4..)?, depth_left.checked_sub(1)?),
        ARRAY => (0..data.try_get_u32().ok()?).try_fold(data, |rest, _| skip_value(rest, depth_left.checked_sub(1)?)),
        _ => None,
    }
}

fn skip_string(mut data: &[u8]) -> Option<&[u8]> {
    let length = data.try_get_u16().ok()?;
    data.get(length.into()..)
}

fn skip_properties(mut data: &[u8], depth_left: usize) -> Option<&[u8]> {
    while !data.starts_with(&[0, 0]) {
        data = skip_value(skip_string(data)?, depth_left)?;
    }
    data.strip_prefix(&[0, 0, OBJECT_END])
}

pub(crate) fn text(text: &str) -> Amf0Value {
    Amf0Value::Utf8String(text.to_owned())
}

pub(crate) fn object<const N: usize>(properties: [(&str, Amf0Value); N]) -> Amf0Value {
    Amf0Value::Object(properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
}
