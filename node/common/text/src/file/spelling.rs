//! Finds the name that a user probably meant.

/// Only this many characters of a name are compared, because a comparison takes quadratic time. All valid names are
/// shorter.
const COMPARED_CHARS_MAX: usize = 80;

/// The known name that is most similar to a given one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Nearest<'a> {
    /// The known name.
    pub name: &'a str,
    /// Whether the given name is similar enough to `name` to be a misspelling.
    pub is_close: bool,
}

/// Finds the name in `known` that is most similar to `given`. Ignores case, and the difference between `-` and `_`.
pub fn nearest<'a>(given: &str, known: impl IntoIterator<Item = &'a str>) -> Option<Nearest<'a>> {
    let plain =
        |name: &str| name.chars().take(COMPARED_CHARS_MAX).collect::<String>().to_ascii_lowercase().replace('-', "_");
    let given = plain(given);
    let distances = known.into_iter().map(|name| (strsim::osa_distance(&given, &plain(name)), name));
    let (edits, name) = distances.min_by_key(|(edits, _)| *edits)?;
    // Allow two edits, but only one in a short name.
    Some(Nearest { name, is_close: edits <= (name.len() / 4).clamp(1, 2) })
}

/// Returns `; did you mean NAME?` if `given` is a misspelling of a known name, and otherwise an empty string.
pub fn suggestion<'a>(given: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let close = nearest(given, known).filter(|nearest| nearest.is_close);
    close.map_or_else(String::new, |nearest| format!("; did you mean {}?", nearest.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_close_names_are_suggested() {
        let known = ["title", "hold", "max-listeners"];
        assert_eq!(suggestion("titel", known), "; did you mean title?");
        assert_eq!(suggestion("MAX_LISTNER", known), "; did you mean max-listeners?");
        assert_eq!(suggestion("host", known), "");
        assert_eq!(nearest("host", known), Some(Nearest { name: "hold", is_close: false }));
    }
}
