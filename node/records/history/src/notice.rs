//! A changeable entry in `radioctl status`.

use autoradio_stream::problems::{Problem, Problems, Scope};

/// Shows at most one problem. A message is logged only when it changes.
#[derive(Debug, Default)]
pub(crate) struct Notice(Option<(String, Problem)>);

impl Notice {
    /// Shows `message`, or clears the problem.
    pub(crate) fn set(&mut self, problems: &Problems, message: Option<String>) {
        if self.0.as_ref().map(|(shown, _)| shown) != message.as_ref() {
            self.0 = message.map(|message| {
                let problem = problems.raise(Scope::Node, &message);
                (message, problem)
            });
        }
    }
}
