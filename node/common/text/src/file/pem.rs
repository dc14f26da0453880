//! Repairs the layout of PEM files, and finds the line that a PEM parser cannot read.

use super::{LineError, TextFile, is_blank, trim};

/// The characters that count as a dash in a PEM marker. Word processors and web pages replace hyphens with longer
/// dashes.
const DASHES: [char; 5] = ['-', '‐', '‑', '–', '—'];

/// A part of a line: a BEGIN marker, an END marker, or other text.
#[derive(Clone, Copy)]
enum Part<'a> {
    Begin(&'a str),
    End(&'a str),
    Text(&'a str),
}

/// Rewrites a PEM file in the layout that parsers expect: UTF-8, not indented, and each marker on its own line.
#[must_use]
pub fn normalize(bytes: &[u8]) -> Vec<u8> {
    let file = TextFile::decode(bytes);
    let render = |part: Part<'_>| match part {
        Part::Begin(label) => format!("-----BEGIN {label}-----\n"),
        Part::End(label) => format!("-----END {label}-----\n"),
        Part::Text(text) => format!("{text}\n"),
    };
    let lines = file.lines().flat_map(|line| parts(line.text)).map(render);
    lines.collect::<String>().replace(|c: char| c != '\n' && is_blank(c), " ").into_bytes()
}

/// Explains why a parser rejected the output of [`normalize`]. Returns `None` if it finds no mistake in the file's
/// layout.
#[must_use]
pub fn mistake(bytes: &[u8]) -> Option<LineError> {
    // Detect the binary DER format, which starts with the tag of a sequence and a long-form length.
    if matches!(bytes, [0x30, 0x81..=0x83, ..]) {
        let reason = "the file is binary (DER or PKCS #12); convert it to PEM with openssl".into();
        return Some(LineError { line: 1, reason });
    }
    let file = TextFile::decode(bytes);
    if let Some(line) = file.lines().find(|line| line.text.contains('\0')) {
        return line.check(line.text).err();
    }
    let mut unended = None;
    for line in file.lines() {
        for part in parts(line.text) {
            let is_base64 = |c: char| c.is_ascii_alphanumeric() || "+/=".contains(c) || is_blank(c);
            match part {
                Part::Begin(_) if unended.is_some() => return unended,
                Part::Begin(label) => {
                    unended = Some(line.error(format!("this {label} has no END line; copy the whole file again")));
                }
                Part::End(_) => unended = None,
                // The error does not quote the text, because it may be part of a private key.
                Part::Text(text) if unended.is_some() && !text.chars().all(is_base64) => {
                    return Some(
                        line.error("only Base64 text is allowed between the BEGIN and END lines; copy the file again"),
                    );
                }
                Part::Text(_) => {}
            }
        }
    }
    unended
}

/// Splits a line at its PEM markers. An END and a BEGIN marker share a line when `cat` concatenates a file that lacks a
/// final newline with the next file.
fn parts(line: &str) -> Vec<Part<'_>> {
    let (mut all, mut rest) = (Vec::new(), trim(line));
    while !rest.is_empty() {
        if let Some((part, after)) = marker(rest) {
            all.push(part);
            rest = trim(after);
            continue;
        }
        // After other text, recognize only an END marker. A BEGIN marker with a prefix such as `#` then stays commented
        // out.
        let is_end = |at: &usize| matches!(marker(&rest[*at..]), Some((Part::End(_), _)));
        let (text, after) = rest.split_at(rest.find(DASHES).filter(is_end).unwrap_or(rest.len()));
        all.push(Part::Text(text));
        rest = after;
    }
    all
}

/// Parses a marker at the start of `text`, and returns it with the text after it.
fn marker(text: &str) -> Option<(Part<'_>, &str)> {
    let inner = text.strip_prefix(DASHES)?.trim_start_matches(DASHES);
    let (words, closing) = inner.split_at(inner.find(DASHES)?);
    let part = match words.split_once(is_blank)? {
        ("BEGIN", label) => Part::Begin(label),
        ("END", label) => Part::End(label),
        _ => return None,
    };
    let after = closing.trim_start_matches(DASHES);
    // If a BEGIN marker follows without a gap, leave the last dash for that marker.
    let is_joined = after.starts_with("BEGIN") && matches!(part, Part::End(_));
    let last_dash = closing[..closing.len() - after.len()].char_indices().next_back().map_or(0, |(at, _)| at);
    Some((part, if is_joined { &closing[last_dash..] } else { after }))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

    #[test]
    fn pasted_and_concatenated_files_get_the_standard_layout() {
        let two = ONE.repeat(2);
        for text in [
            two.clone(),
            format!("\u{feff}{ONE}\u{feff}{ONE}"),
            ONE.trim_end().repeat(2),
            two.replace('\n', "\u{a0}\t\r\n    "),
            two.replace("-----", "—–"),
            two.replace("\nAAAA\n", "AAAA"),
        ] {
            assert_eq!(String::from_utf8(normalize(text.as_bytes())).unwrap(), two, "{text}");
            assert_eq!(mistake(text.as_bytes()), None);
        }
    }

    #[test]
    fn commented_out_section_stays_inactive() {
        let text: String = ONE.lines().flat_map(|line| ["# ", line, "\n"]).collect();
        assert!(!String::from_utf8(normalize(text.as_bytes())).unwrap().lines().any(|it| it.starts_with("-----B")));
    }

    #[test]
    fn mistakes_name_their_line() {
        let cut = "-----BEGIN CERTIFICATE-----\nAAAA\n";
        for (bytes, line, reason) in [
            (format!("{ONE}{cut}").into_bytes(), 4, "no END line"),
            (format!("{cut}{ONE}").into_bytes(), 1, "no END line"),
            (ONE.replace("AAAA", "AA…").into_bytes(), 2, "Base64"),
            (vec![0x30, 0x82, 1, 2], 1, "DER"),
            (ONE.encode_utf16().flat_map(u16::to_le_bytes).collect(), 1, "save the file as UTF-8"),
        ] {
            let error = mistake(&bytes).unwrap();
            assert!(error.line == line && error.reason.contains(reason), "{error}");
        }
    }
}
