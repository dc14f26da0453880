//! A line in `radioctl status` whose text can change.

use autoradio_runtime::problems::{Problem, Problems, Scope};

/// Shows at most one problem. Only the first text of a problem is logged, because later texts just update its figures.
#[derive(Debug, Default)]
pub struct Notice(Option<(String, Problem)>);

impl Notice {
    /// Shows or clears a problem of this node.
    pub fn set(&mut self, problems: &Problems, text: Option<String>) {
        self.set_scoped(problems, text.map(|text| (Scope::Node, text)));
    }

    /// Shows or clears a problem of any scope.
    pub fn set_scoped(&mut self, problems: &Problems, problem: Option<(Scope, String)>) {
        if self.0.as_ref().map(|(shown, _)| shown) == problem.as_ref().map(|(_, text)| text) {
            return;
        }
        let is_new = self.0.is_none();
        self.0 = problem.map(|(scope, text)| {
            let problem = if is_new { problems.raise(scope, &text) } else { problems.show(scope, &text) };
            (text, problem)
        });
    }
}
