//! A title, and the address that may come with it.

/// Between the two where they travel as one text (ASCII's unit separator).
const SEPARATOR: char = '\u{1f}';

/// What is playing. Frames and channels carry it as one text, which is the title alone where there is no address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Title<'a> {
    /// What players show.
    pub text: &'a str,
    /// ICY's `StreamUrl`: a page or a cover; empty for none.
    pub url: &'a str,
}

impl<'a> Title<'a> {
    /// From the text that [`Title::encode`] made.
    #[must_use]
    pub fn decode(encoded: &'a str) -> Self {
        let (text, url) = encoded.split_once(SEPARATOR).unwrap_or((encoded, ""));
        Self { text, url }
    }

    /// What players show of a title's frame.
    #[must_use]
    pub fn text_of(frame: &[u8]) -> String {
        Title::decode(&String::from_utf8_lossy(frame)).text.to_owned()
    }

    /// As one text.
    #[must_use]
    pub fn encode(self) -> String {
        let text = self.text.replace(SEPARATOR, " ");
        if self.url.is_empty() { text } else { format!("{text}{SEPARATOR}{}", self.url) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_title_becomes_an_address() {
        let both = Title { text: "A", url: "http://a/" };
        assert_eq!(Title::decode(&both.encode()), both);
        assert_eq!(Title::decode(&Title { text: "A\u{1f}B", url: "" }.encode()), Title { text: "A B", url: "" });
    }
}
