//! Counts things in a message.

/// Formats a number with a singular or plural noun: `1 node`, `3 nodes`, `2 aliases`.
#[must_use]
pub fn plural(number: usize, noun: &str) -> String {
    let ending = if noun.ends_with('s') { "es" } else { "s" };
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}{ending}") }
}
