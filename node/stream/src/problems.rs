//! Problems with mounts on this node, for the cluster status. A problem is shown for as long as its guard exists.

use std::sync::{Arc, Mutex, Weak};

/// Maximum number of problems reported, because the load report goes to every node each second.
const REPORTED_MAX: usize = 20;
const UNPOISONED: &str = "the problem list lock is not poisoned";

/// This node's current problems. Clones share the list.
#[derive(Clone, Debug, Default)]
pub struct Problems(Arc<Mutex<Vec<Weak<str>>>>);

/// Guard for a problem shown in `radioctl status`. Dropping it clears the problem.
#[derive(Debug)]
pub struct Problem {
    _message: Arc<str>,
}

impl Problems {
    /// Logs a problem and shows it until the guard is dropped. The message must not end in a full stop.
    pub fn raise(&self, message: &str) -> Problem {
        tracing::warn!("{message}");
        self.show(message)
    }

    /// Like [`Self::raise`], for a problem that the caller has already logged.
    #[must_use]
    pub fn show(&self, message: &str) -> Problem {
        let message = Arc::from(message);
        add(&mut self.0.lock().expect(UNPOISONED), &message);
        Problem { _message: message }
    }

    /// The current problems, oldest first, limited to the number that a load report carries.
    #[must_use]
    pub fn all(&self) -> Vec<String> {
        let text = |shown: &Weak<str>| Some(shown.upgrade()?.to_string());
        self.0.lock().expect(UNPOISONED).iter().filter_map(text).take(REPORTED_MAX).collect()
    }
}

/// Adds a problem to the list. Cleared problems are removed only when the list would have to grow, so that an addition
/// takes constant time on average.
fn add(list: &mut Vec<Weak<str>>, message: &Arc<str>) {
    if list.len() == list.capacity() {
        list.retain(|shown| shown.strong_count() > 0);
        list.reserve(list.len());
    }
    list.push(Arc::downgrade(message));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cleared_problems_are_neither_shown_nor_kept() {
        let problems = Problems::default();
        let _standing = problems.raise("standing");
        (0..1_000).for_each(|_| drop(problems.raise("cleared")));
        assert_eq!(problems.all(), ["standing"]);
        assert!(problems.0.lock().unwrap().len() < 10);
    }
}
