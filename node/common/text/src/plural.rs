//! Counts things in a message.

/// Formats a number with a singular or plural noun: `1 node`, `3 nodes`.
#[must_use]
pub fn plural(number: usize, noun: &str) -> String {
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}s") }
}
