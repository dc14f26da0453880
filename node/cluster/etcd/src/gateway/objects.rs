//! Splits a byte stream into JSON objects, which may be separated by whitespace.

use bytes::BytesMut;

/// Buffers input until it contains a complete object.
#[derive(Debug, Default)]
pub(super) struct ObjectSplitter {
    bytes: BytesMut,
    /// How many bytes of the buffer have been scanned.
    scanned: usize,
    depth: usize,
    in_string: bool,
    escaped: bool,
}

/// The input contains something other than a JSON object.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct NotAnObject;

impl ObjectSplitter {
    pub(super) fn add(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// The number of buffered bytes.
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether the buffer holds an incomplete object.
    pub(super) fn is_inside(&self) -> bool {
        self.depth > 0
    }

    /// Removes and returns the next complete object.
    pub(super) fn take(&mut self) -> Result<Option<BytesMut>, NotAnObject> {
        while let Some(byte) = self.bytes.get(self.scanned).copied() {
            if self.depth == 0 && byte.is_ascii_whitespace() {
                drop(self.bytes.split_to(self.scanned + 1));
                self.scanned = 0;
                continue;
            }
            if self.depth == 0 && byte != b'{' {
                return Err(NotAnObject);
            }
            self.scanned += 1;
            if self.scan(byte) {
                return Ok(Some(self.bytes.split_to(std::mem::take(&mut self.scanned))));
            }
        }
        Ok(None)
    }

    /// Scans one byte. Returns whether it ends a top-level object.
    fn scan(&mut self, byte: u8) -> bool {
        match byte {
            _ if self.escaped => self.escaped = false,
            b'\\' if self.in_string => self.escaped = true,
            b'"' => self.in_string = !self.in_string,
            _ if self.in_string => {}
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => {
                self.depth -= 1;
                return self.depth == 0;
            }
            _ => {}
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(chunks: &[&[u8]]) -> Result<Vec<String>, NotAnObject> {
        let (mut objects, mut found) = (ObjectSplitter::default(), Vec::new());
        for chunk in chunks {
            objects.add(chunk);
            while let Some(object) = objects.take()? {
                found.push(String::from_utf8_lossy(&object).into_owned());
            }
        }
        assert!(!objects.is_inside());
        Ok(found)
    }

    #[test]
    fn objects_are_split_at_any_chunk_boundary() {
        let text = br#" {"a":"}\"{","b":[{},[1]]}{}
            {"c":{"d":"\\"}} "#;
        let want = [r#"{"a":"}\"{","b":[{},[1]]}"#, "{}", r#"{"c":{"d":"\\"}}"#];
        for cut in 0..text.len() {
            assert_eq!(all(&[&text[..cut], &text[cut..]]).unwrap(), want);
        }
    }

    #[test]
    fn non_objects_are_rejected() {
        assert_eq!(all(&[b"{} 1"]), Err(NotAnObject));
        assert_eq!(all(&[b"[]"]), Err(NotAnObject));
        assert_eq!(all(&[b"}"]), Err(NotAnObject));
        assert_eq!(all(&[b" \n"]), Ok(vec![]));
    }
}
