//! Vorbis comments (Vorbis I §5.2.1), in which Vorbis, Opus, Speex and FLAC have their titles.

use crate::text::on_one_line;

const VENDOR: &str = "autoradio";

/// `ARTIST - TITLE`, or the one that is there.
pub(crate) fn title_of(mut comments: &[u8]) -> Option<String> {
    take_string(&mut comments)?;
    let (count, mut fields) = comments.split_first_chunk()?;
    let (mut artist, mut title) = (String::new(), String::new());
    // A count that is too large ends with the bytes.
    for field in (0..u32::from_le_bytes(*count)).map_while(|_| take_string(&mut fields)) {
        for (name, text) in [(&b"artist="[..], &mut artist), (b"title=", &mut title)] {
            if let Some((start, value)) = field.split_at_checked(name.len())
                && start.eq_ignore_ascii_case(name)
            {
                *text = on_one_line(&String::from_utf8_lossy(value));
            }
        }
    }
    let dash = if artist.is_empty() || title.is_empty() { "" } else { " - " };
    Some(format!("{artist}{dash}{title}")).filter(|text| !text.is_empty())
}

/// Comments that say this title and nothing else.
pub(super) fn with_title(title: &str) -> Vec<u8> {
    let string = |text: &str| [&(text.len() as u32).to_le_bytes(), text.as_bytes()].concat();
    [string(VENDOR), 1u32.to_le_bytes().into(), string(&format!("TITLE={title}"))].concat()
}

/// A string with its length in front.
fn take_string<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (len, after) = rest.split_first_chunk()?;
    let (text, after) = after.split_at_checked(usize::try_from(u32::from_le_bytes(*len)).ok()?)?;
    *rest = after;
    Some(text)
}
