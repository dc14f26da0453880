//! Shows mistakes in the configuration files in `radioctl status`, until they are corrected.

use autoradio_runtime::problems::{Problem, Problems, Scope};

/// Maximum number of configuration mistakes shown. It is small because the mistakes are part of the load report, which
/// goes to every node each second.
const SHOWN_MAX: usize = 5;

/// The current configuration mistakes, and the guards that keep them visible in `radioctl status`.
#[derive(Debug, Default)]
pub(super) struct Mistakes {
    texts: Vec<String>,
    shown: Vec<Problem>,
}

impl Mistakes {
    /// Replaces the mistakes. They appear at the next call of [`Self::show`].
    pub(super) fn set(&mut self, texts: Vec<String>) {
        *self = Self { texts, shown: Vec::new() };
    }

    /// Reports the configuration mistakes as problems in the node's status, unless they are reported already.
    /// `problems` is `None` while the daemon has no running node.
    pub(super) fn show(&mut self, problems: Option<&Problems>) {
        let Some(problems) = problems else { return self.shown.clear() };
        if !self.shown.is_empty() {
            return;
        }
        let more = self.texts.len().saturating_sub(SHOWN_MAX);
        let summary = (more > 0).then(|| format!("the log lists {more} more mistakes in the configuration"));
        let texts = self.texts.iter().take(SHOWN_MAX).chain(&summary);
        self.shown = texts.map(|text| problems.show(Scope::Node, text.trim_end_matches('.'))).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_mistakes_are_shown_once_until_they_are_corrected() {
        let (problems, mut mistakes) = (Problems::default(), Mistakes::default());
        mistakes.set((1..=7).map(|line| line.to_string()).collect());
        mistakes.show(Some(&problems));
        mistakes.show(Some(&problems));
        assert_eq!(problems.all(), ["1", "2", "3", "4", "5", "the log lists 2 more mistakes in the configuration"]);
        mistakes.set(Vec::new());
        assert!(problems.all().is_empty());
    }
}
