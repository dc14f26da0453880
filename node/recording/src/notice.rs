//! A line in `radioctl status` whose text can change.

use autoradio_stream::problems::{Problem, Problems};

/// Shows at most one problem. Only the first text of a problem is logged, because later texts just update its figures.
#[derive(Debug, Default)]
pub(crate) struct Notice(Option<(String, Problem)>);

impl Notice {
    pub(crate) fn set(&mut self, problems: &Problems, text: Option<String>) {
        if self.0.as_ref().map(|(shown, _)| shown) == text.as_ref() {
            return;
        }
        let is_new = self.0.is_none();
        self.0 = text.map(|text| {
            let problem = if is_new { problems.raise(&text) } else { problems.show(&text) };
            (text, problem)
        });
    }
}
