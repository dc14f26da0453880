//! Fits AzuraCast's texts to autoradio's settings.

/// The start of a text, within a size.
pub(super) fn clip(text: &str, bytes_max: usize) -> &str {
    let end = (0..=bytes_max.min(text.len())).rev().find(|end| text.is_char_boundary(*end)).unwrap_or_default();
    text[..end].trim_end()
}

/// Replaces each run of line breaks, spaces and control characters by one space.
pub(super) fn one_line(text: &str) -> String {
    let words = text.split(|c: char| c == ' ' || c.is_control()).filter(|word| !word.is_empty());
    Vec::from_iter(words).join(" ").trim().to_owned()
}

/// A name without the characters that a playlist's name cannot have. It leaves room for a suffix.
pub(super) fn playlist_name(name: &str) -> String {
    const BYTES_MAX: usize = 80;
    let name = one_line(&name.replace('/', "-").replace([',', ':'], " "));
    if name.trim_matches('.').is_empty() { "playlist".into() } else { clip(&name, BYTES_MAX).into() }
}

/// Converts HTML to text with line breaks. A link's address follows its text.
pub(super) fn plain(html: &str) -> String {
    let (mut text, mut rest, mut link) = (String::new(), html, None);
    while let Some((before, tag, after)) = next_tag(rest) {
        text += &unescape(before);
        rest = after;
        match tag.split([' ', '\n']).next().unwrap_or_default().trim_end_matches('/').to_lowercase().as_str() {
            "a" => link = tag.split_once("href=").and_then(|(_, it)| it.split(['"', '\'']).nth(1)).map(unescape),
            "/a" => text.extend(link.take().filter(|url| !text.ends_with(url)).map(|url| format!(" ({url})"))),
            "br" | "/p" | "/div" | "/li" | "/h1" | "/h2" | "/h3" | "/h4" => text.push('\n'),
            _ => {}
        }
    }
    text += &unescape(rest);
    Vec::from_iter(text.lines().map(one_line).filter(|line| !line.is_empty())).join("\n")
}

/// Splits around the first tag. As in a browser, the `<` of `a < b` starts none.
fn next_tag(html: &str) -> Option<(&str, &str, &str)> {
    let starts_tag = |at: &usize| html[at + 1..].starts_with(|c: char| c.is_ascii_alphabetic() || c == '/');
    let start = html.match_indices('<').map(|(at, _)| at).find(starts_tag)?;
    let (tag, after) = html[start + 1..].split_once('>')?;
    Some((&html[..start], tag, after))
}

fn unescape(text: &str) -> String {
    let character = |name: &str| match name {
        "amp" => Some('&'),
        "lt" => Some('<'),
        "gt" => Some('>'),
        "quot" => Some('"'),
        "apos" => Some('\''),
        "nbsp" => Some(' '),
        _ => {
            let number = name.strip_prefix('#')?;
            let hexadecimal = number.strip_prefix(['x', 'X']).map(|digits| u32::from_str_radix(digits, 16));
            char::from_u32(hexadecimal.unwrap_or_else(|| number.parse()).ok()?)
        }
    };
    let mut parts = text.split('&');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |all, part| match part.split_once(';').and_then(|(name, rest)| Some((character(name)?, rest))) {
        Some((character, rest)) => format!("{all}{character}{rest}"),
        None => format!("{all}&{part}"),
    })
}

#[cfg(test)]
mod tests {
    use autoradio_machine::library::PlaylistName;

    use super::*;

    #[test]
    fn html_becomes_text_with_its_links() {
        let html = "<p>R&amp;B &#8211; <a href=\"https://a.test/?b&amp;c\">list</a></p><P>1 < 2 & 3<br/>x</P>";
        assert_eq!(plain(html), "R&B – list (https://a.test/?b&c)\n1 < 2 & 3\nx");
    }

    #[test]
    fn any_name_becomes_a_valid_playlist_name() {
        assert_eq!(playlist_name("Jazz, late: A/B"), "Jazz late A-B");
        for name in ["", "..", " :, ", "a\nb\u{a0}", &"夜".repeat(99)] {
            playlist_name(name).parse::<PlaylistName>().unwrap();
        }
    }
}
