//! A one-line summary of the node, for `systemctl status`.

use std::collections::BTreeMap;

use crate::{
    ClusterView,
    nodes::eligibility::is_alive,
    replication::log_holders::LogHolders,
    status::{health::health, playing::of_active_mounts},
};

/// The maximum number of mounts that are listed by name. More are only counted.
const NAMED_MAX: usize = 3;

/// Returns a line such as `healthy · 3/3 · origin of /live.ogg · 512 listeners · playing: 1 source`, followed by the
/// first impaired mount and the most serious problem.
#[must_use]
pub fn status_line(view: &ClusterView) -> String {
    let (health, members) = (health(view), &view.catalog.members);
    let alive = members.keys().filter(|id| is_alive(view, **id)).count();
    let mut parts = vec![health.status.to_string(), format!("{alive}/{}", members.len())];
    let own = view.catalog.origins.iter().filter(|(_, claim)| claim.origin.node == view.me);
    let own: Vec<String> = own.map(|(mount, _)| mount.to_string()).collect();
    match own.len() {
        0 => {}
        1..=NAMED_MAX => parts.push(format!("origin of {}", own.join(", "))),
        many => parts.push(format!("origin of {many} mounts")),
    }
    let listeners = view.loads.get(&view.me).map_or(0, |own| own.load.listeners);
    parts.push(format!("{listeners} listener{}", if listeners == 1 { "" } else { "s" }));
    parts.extend(playing(view));
    parts.extend(health.messages().into_iter().take(1));
    parts.join(" · ")
}

fn playing(view: &ClusterView) -> impl Iterator<Item = String> {
    let (mounts, mut counts) = (of_active_mounts(view, &LogHolders::of(view)), BTreeMap::new());
    mounts.values().for_each(|playing| *counts.entry(playing.kind).or_insert(0_usize) += 1);
    let counts: Vec<String> = counts.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
    let impaired = mounts.iter().find(|(_, playing)| playing.impaired).map(|(mount, playing)| {
        let name = playing.name.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
        // In minutes, so that the line does not change every second.
        let time = playing.for_s.map(|seconds| format!(" for {} min", seconds / 60)).unwrap_or_default();
        format!("{mount} plays {}{name}{time}: {}", playing.kind, playing.reason)
    });
    (!counts.is_empty()).then(|| format!("playing: {}", counts.join(", "))).into_iter().chain(impaired)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    #[test]
    fn line_shows_cluster_health_and_local_work() {
        let mut cluster = Example::nodes(3);
        cluster.on_air("/live.ogg", 1, 1, 10, &[1, 2, 3]);
        cluster.on_air("/other.ogg", 2, 1, 10, &[1, 2, 3]);
        cluster.load(1).listeners = 512;
        assert_eq!(
            status_line(&cluster.view()),
            "healthy · 3/3 · origin of /live.ogg · 512 listeners · playing: 2 source"
        );
        cluster.on_air("/other.ogg", 2, 2, 10, &[]);
        assert!(
            status_line(&cluster.view())
                .contains("1 nothing, 1 source · /other.ogg plays nothing: the source sends no audio")
        );
        cluster.report(3).age_ms = 9_000;
        let line = status_line(&cluster.view());
        assert!(line.starts_with("degraded · 2/3") && line.contains("host3"), "{line}");
    }
}
