//! Finds the mounts whose listeners hear silence although a source is connected. Monitors count these as a problem.

use autoradio_machine::MountName;

use crate::ClusterView;

/// The most mounts that the problem names.
const NAMED_MAX: usize = 10;

/// One problem for all such mounts, or none.
pub(crate) fn problem(view: &ClusterView) -> Option<String> {
    let silent = view.catalog.origins.keys().filter(|it| view.has_silent_source(it));
    let silent = Vec::from_iter(silent.map(MountName::as_str));
    let more = if silent.len() > NAMED_MAX { " and other mounts" } else { "" };
    let names = silent.chunks(NAMED_MAX).next()?.join(", ");
    Some(format!(
        "Dead air on {names}{more}: the source is silent or frozen, and no fallback replaces it. Check the encoder."
    ))
}

#[cfg(test)]
mod tests {
    use crate::{
        example::{Example, name},
        status::health::{HealthStatus, health},
    };

    #[test]
    fn silent_source_degrades_the_cluster_only_while_it_is_on_air() {
        let mut cluster = Example::nodes(2);
        cluster.on_air("/a", 1, 7, 9, &[1, 2]);
        cluster.load(2).dead_air.insert(name("/a"));
        assert_eq!(health(&cluster.view).status, HealthStatus::Healthy, "a source that waits is not heard");
        cluster.load(1).dead_air.insert(name("/a"));
        let found = health(&cluster.view);
        assert!(
            found.status == HealthStatus::Degraded && found.problems[0].starts_with("Dead air on /a:"),
            "{found:?}"
        );
    }
}
