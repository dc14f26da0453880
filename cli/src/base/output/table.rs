//! Narrow tables without borders.

use autoradio_text::sanitize;
use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, Row, Table, presets::NOTHING};

use super::OutputStyle;

/// How a column is laid out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Column {
    /// Left-aligned and never truncated.
    Text,
    /// Right-aligned and never truncated.
    Number,
    /// Left-aligned, and truncated if the table is wider than the terminal.
    Truncated,
}

/// Formats a table with one line per row and a trailing newline.
pub(crate) fn table(style: OutputStyle, columns: &[(&str, Column)], rows: Vec<Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(NOTHING).set_truncation_indicator("…");
    table.set_header(columns.iter().map(|(title, _)| *title));
    for row in rows {
        let mut row = Row::from(row.iter().map(|cell| sanitize::line(cell)).collect::<Vec<_>>());
        row.max_height(1);
        table.add_row(row);
    }
    if let Some(width) = style.width {
        table.set_width(width).set_content_arrangement(ContentArrangement::Dynamic);
    }
    for (column, (_, kind)) in table.column_iter_mut().zip(columns) {
        column.set_padding((0, 2));
        if *kind == Column::Number {
            column.set_cell_alignment(CellAlignment::Right);
        }
        if *kind != Column::Truncated {
            column.set_constraint(ColumnConstraint::ContentWidth);
        }
    }
    table.lines().map(|line| format!("{}\n", line.trim_end())).collect()
}

/// Formats aligned name-value pairs, one per line, indented by two spaces.
pub(crate) fn pairs(rows: &[(&str, String)]) -> String {
    let width = rows.iter().map(|(name, _)| name.chars().count()).max().unwrap_or_default();
    rows.iter().map(|(name, value)| format!("  {name:width$}  {}\n", sanitize::line(value))).collect()
}
