//! Reads the attribute lists of playlist tags (RFC 8216 §4.2).

/// Returns an attribute's value, such as that of `BANDWIDTH` in `CODECS="a,b",BANDWIDTH=64000`.
pub(super) fn attribute<'a>(list: &'a str, name: &str) -> Option<&'a str> {
    let mut rest = list;
    while let Some((found, value)) = rest.split_once('=') {
        let (value, after) = match value.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"')?,
            None => value.split_at(value.find(',').unwrap_or(value.len())),
        };
        if found.trim().eq_ignore_ascii_case(name) {
            return Some(value.trim());
        }
        rest = after.trim_start_matches(',');
    }
    None
}
