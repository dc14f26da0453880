//! A small column chart for terminals.

/// The chart's height in lines.
const HEIGHT: usize = 6;
/// The widest column in characters, including the space after it.
const COLUMN_WIDTH_MAX: usize = 4;
/// A cell that is filled from zero to eight eighths.
const BLOCKS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// Draws one column per value, with the labels of the first and the last value below. If the values do not fit into
/// `width` characters, a column shows the mean of several. Returns nothing if all values are zero.
pub(crate) fn chart(values: &[f64], (first, last): (&str, &str), width: usize) -> String {
    // The scale is labelled with at most the highest value, so that value's label is the widest.
    let margin = format!("{:.1}", values.iter().copied().fold(0.0, f64::max)).len();
    let room = width.saturating_sub(margin + 2).max(1);
    let mean = |values: &[f64]| values.iter().sum::<f64>() / values.len() as f64;
    let columns: Vec<f64> = values.chunks(values.len().div_ceil(room).max(1)).map(mean).collect();
    let top = columns.iter().copied().fold(0.0, f64::max);
    if top <= 0.0 {
        return String::new();
    }
    let step = (room / columns.len()).clamp(1, COLUMN_WIDTH_MAX);
    let mut text = String::new();
    for line in (0..HEIGHT).rev() {
        let label = if line == HEIGHT - 1 { format!("{top:.1}") } else { String::new() };
        let mut row = format!("{label:>margin$} │");
        for value in &columns {
            // Rounding up keeps a small audience visible.
            let eighths = (value / top * (8 * HEIGHT) as f64).ceil() as usize;
            row.extend(std::iter::repeat_n(BLOCKS[eighths.saturating_sub(8 * line).min(8)], (step - 1).max(1)));
            row.extend((step > 1).then_some(' '));
        }
        text += row.trim_end();
        text.push('\n');
    }
    let length = columns.len() * step;
    let gap = length.saturating_sub(first.len() + last.len()).max(2);
    let labels =
        if first.len() + gap + last.len() <= room { format!("{first}{:gap$}{last}", "") } else { first.into() };
    text + &format!("{:>margin$} └{}\n{:margin$}  {labels}\n", 0, "─".repeat(length), "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_scaled_to_the_highest_value() {
        let expected = "\
12.0 │        ███
     │        ███
     │        ███
     │    ███ ███
     │    ███ ███
     │▁▁▁ ███ ███
   0 └────────────────
      Mon          Thu
";
        assert_eq!(chart(&[0.01, 6.0, 12.0, 0.0], ("Mon", "Thu"), 80), expected);
    }

    #[test]
    fn long_series_fits_the_terminal() {
        let values: Vec<f64> = (0..8_784).map(f64::from).collect();
        for width in [20, 80, 200] {
            let text = chart(&values, ("2026-01-01", "2026-12-31"), width);
            assert_eq!(text.lines().count(), HEIGHT + 2);
            assert!(text.lines().all(|line| line.chars().count() <= width), "{text}");
        }
        assert_eq!(chart(&[], ("", ""), 0) + &chart(&[0.0; 3], ("a", "b"), 80), "");
    }
}
