//! Compares measured figures with their goals.

use std::process::ExitCode;

/// The goals checked so far, and whether each was met.
#[derive(Default)]
pub(crate) struct Goals(Vec<(bool, String)>);

impl Goals {
    /// Records the goal that `figure` does not exceed `most`.
    pub(crate) fn at_most(&mut self, what: &str, figure: f64, most: f64) {
        self.0.push((figure <= most, format!("{what}: {figure:.3} (at most {most:.3})")));
    }

    /// Prints the goals. Returns success if all were met.
    pub(crate) fn report(self) -> ExitCode {
        for (is_met, text) in &self.0 {
            println!("{}: {text}", if *is_met { "met" } else { "FELL SHORT" });
        }
        if self.0.iter().all(|(is_met, _)| *is_met) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }
}

/// Prints the title and header of a Markdown table.
pub(crate) fn table(title: &str, columns: &[&str]) {
    println!("{title}\n\n| {} |\n|{}", columns.join(" | "), "---|".repeat(columns.len()));
}
