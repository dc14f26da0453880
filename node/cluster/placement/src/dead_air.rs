//! Finds the mounts whose listeners hear silence although a source is connected. Monitors count these as a problem.

use autoradio_machine::MountName;

use crate::{ClusterView, eligibility::alive_loads, playing::covers_silence};

/// The most mounts that the problem names.
const NAMED_MAX: usize = 10;

/// Whether the fallback `silence` plays in place of a silent source that is still connected.
fn replaces_silent_source(view: &ClusterView, name: &MountName) -> bool {
    let origin = view.catalog.origins.get(name).map(|claim| &claim.origin);
    origin.is_some_and(|origin| covers_silence(origin) && origin.plays_silence())
        && alive_loads(view).any(|(_, load)| load.mounts.get(name).is_some_and(|log| log.has_waiting_source))
}

/// One problem for all such mounts, or none.
pub(crate) fn problem(view: &ClusterView) -> Option<String> {
    let silent =
        view.catalog.origins.keys().filter(|it| view.has_silent_source(it) || replaces_silent_source(view, it));
    let silent = Vec::from_iter(silent.map(MountName::as_str));
    let more = if silent.len() > NAMED_MAX { " and other mounts" } else { "" };
    let names = silent.chunks(NAMED_MAX).next()?.join(", ");
    Some(format!(
        "Dead air on {names}{more}: the source is silent or frozen, and no other audio replaces it. Check the encoder."
    ))
}

#[cfg(test)]
mod tests {
    use crate::{
        example::{Example, name},
        health::{HealthStatus, health},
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
