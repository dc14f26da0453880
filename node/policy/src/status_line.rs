//! A node in one line, for `systemctl status`.

use crate::{ClusterView, fitness::is_alive, health::health};

/// More mounts than these are counted, and not named.
const NAMED_MAX: usize = 3;

/// As `healthy · 3/3 · origin of /live.ogg · 512 listeners`, and the gravest problem where there is one.
#[must_use]
pub fn status_line(view: &ClusterView) -> String {
    let (health, members) = (health(view), &view.catalog.members);
    let alive = members.keys().filter(|id| is_alive(view, **id)).count();
    let mut parts = vec![health.word.to_string(), format!("{alive}/{}", members.len())];
    let own = view.catalog.origins.iter().filter(|(_, claim)| claim.origin.node == view.me);
    let own: Vec<String> = own.map(|(mount, _)| mount.to_string()).collect();
    match own.len() {
        0 => {}
        1..=NAMED_MAX => parts.push(format!("origin of {}", own.join(", "))),
        many => parts.push(format!("origin of {many} mounts")),
    }
    let listeners = view.loads.get(&view.me).map_or(0, |own| own.load.listeners);
    parts.push(format!("{listeners} listener{}", if listeners == 1 { "" } else { "s" }));
    parts.extend(health.problems.into_iter().take(1));
    parts.join(" · ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    #[test]
    fn it_says_how_the_cluster_is_and_what_this_node_does() {
        let mut it = Example::nodes(3);
        it.on_air("/live.ogg", 1, 1, 10, &[1, 2, 3]);
        it.on_air("/other.ogg", 2, 1, 10, &[1, 2, 3]);
        it.load(1).listeners = 512;
        assert_eq!(status_line(&it.view()), "healthy · 3/3 · origin of /live.ogg · 512 listeners");
        it.heard(3).age_ms = 9_000;
        let line = status_line(&it.view());
        assert!(line.starts_with("degraded · 2/3") && line.contains("host3"), "{line}");
    }
}
