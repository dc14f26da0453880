//! This node's problems, for the cluster status. A problem is shown for as long as its guard exists.

use std::sync::{Arc, Mutex, Weak};

use autoradio_text::MountName;

/// Maximum number of problems reported for the node, and for its mounts, because the load report goes to every node
/// each second.
const REPORTED_MAX: usize = 20;
const UNPOISONED: &str = "the problem list lock is not poisoned";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The node itself, such as its disk or a port. The cluster is degraded.
    Node,
    /// One mount, its settings or its source. The mount gets a warning, and the cluster stays healthy.
    Mount(MountName),
}

type Entry = (Scope, String);

/// This node's current problems. Clones share the list.
#[derive(Clone, Debug, Default)]
pub struct Problems(Arc<Mutex<Vec<Weak<Entry>>>>);

/// Guard for a problem shown in `radioctl status`. Dropping it clears the problem.
#[derive(Debug)]
pub struct Problem {
    _entry: Arc<Entry>,
}

impl Problems {
    /// Logs a problem and shows it until the guard is dropped. The message must not end in a full stop. For a mount, it
    /// must name the mount.
    pub fn raise(&self, scope: Scope, message: &str) -> Problem {
        tracing::warn!("{message}");
        self.show(scope, message)
    }

    /// Like [`Self::raise`], for a problem that the caller has already logged.
    #[must_use]
    pub fn show(&self, scope: Scope, message: &str) -> Problem {
        let entry = Arc::new((scope, message.to_owned()));
        add(&mut self.0.lock().expect(UNPOISONED), &entry);
        Problem { _entry: entry }
    }

    /// The problems of the node itself, oldest first, limited to the number that a load report carries.
    #[must_use]
    pub fn of_node(&self) -> Vec<String> {
        self.select(|(scope, message)| (*scope == Scope::Node).then(|| message.clone()))
    }

    /// Like [`Self::of_node`], for the problems of mounts.
    #[must_use]
    pub fn of_mounts(&self) -> Vec<(MountName, String)> {
        self.select(|(scope, message)| match scope {
            Scope::Node => None,
            Scope::Mount(mount) => Some((mount.clone(), message.clone())),
        })
    }

    /// The messages of both scopes.
    #[must_use]
    pub fn all(&self) -> Vec<String> {
        self.select(|(_, message)| Some(message.clone()))
    }

    fn select<T>(&self, convert: impl Fn(&Entry) -> Option<T>) -> Vec<T> {
        let list = self.0.lock().expect(UNPOISONED);
        list.iter().filter_map(Weak::upgrade).filter_map(|entry| convert(&entry)).take(REPORTED_MAX).collect()
    }
}

/// Adds a problem to the list. Cleared problems are removed only when the list would have to grow, so that an addition
/// takes constant time on average.
fn add(list: &mut Vec<Weak<Entry>>, entry: &Arc<Entry>) {
    if list.len() == list.capacity() {
        list.retain(|shown| shown.strong_count() > 0);
        list.reserve(list.len());
    }
    list.push(Arc::downgrade(entry));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cleared_problems_are_neither_shown_nor_kept() {
        let problems = Problems::default();
        let _standing = problems.raise(Scope::Node, "standing");
        (0..1_000).for_each(|_| drop(problems.raise(Scope::Node, "cleared")));
        assert_eq!(problems.all(), ["standing"]);
        assert!(problems.0.lock().unwrap().len() < 10);
    }

    #[test]
    fn problems_of_mounts_never_crowd_out_those_of_the_node() {
        let (problems, mount) = (Problems::default(), MountName::parse("/a").unwrap());
        let _many: Vec<_> = (0..99).map(|_| problems.show(Scope::Mount(mount.clone()), "/a is silent")).collect();
        let _disk = problems.show(Scope::Node, "the disk is full");
        assert_eq!(problems.of_node(), ["the disk is full"]);
        assert_eq!(problems.of_mounts(), vec![(mount, "/a is silent".to_owned()); REPORTED_MAX]);
    }
}
