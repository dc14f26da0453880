//! Keeps `--log-level` working with the module names of earlier releases.
//!
//! A level that is given for an old name applies to the modules that now hold the same code.

use tracing_subscriber::filter::{LevelFilter, Targets};

/// The crates that no longer exist.
const OLD_CRATES: [&str; 3] = ["autoradio_air", "autoradio_policy", "autoradio_process"];

/// Pairs of old and current module paths. An unlisted submodule moved together with its parent.
const MOVES: &[(&str, &str)] = &[
    ("autoradio_air", "autoradio_http"),
    ("autoradio_air", "autoradio_sources"),
    ("autoradio_air", "autoradio_stream"),
    ("autoradio_air::child", "autoradio_runtime::child"),
    ("autoradio_air::duration_metric", "autoradio_runtime::duration_metric"),
    ("autoradio_air::fabric", "autoradio_stream::replication"),
    ("autoradio_air::front", "autoradio_http::server"),
    ("autoradio_air::hls_listeners", "autoradio_http::hls::listeners"),
    ("autoradio_air::hooks", "autoradio_events::webhooks"),
    ("autoradio_air::icecast", "autoradio_icecast"),
    ("autoradio_air::icecast_state", "autoradio_icecast::state"),
    ("autoradio_air::icecast_tap", "autoradio_icecast::tap"),
    ("autoradio_air::onair", "autoradio_stream::logs"),
    ("autoradio_air::report", "autoradio_events"),
    ("autoradio_air::show_keeper", "autoradio_stream::show_tracker"),
    ("autoradio_air::startup", "autoradio_node::daemon::startup"),
    ("autoradio_air::transcoders", "autoradio_sources::transcode::transcoders"),
    ("autoradio_cluster::gathered_writes", "autoradio_cluster::write_coalescing"),
    ("autoradio_cluster::membership::report_in", "autoradio_cluster::membership::incoming_reports"),
    ("autoradio_node::admin", "autoradio_admin"),
    ("autoradio_node::daemon::ask_to_join", "autoradio_node::daemon::join_request"),
    ("autoradio_node::daemon::folder", "autoradio_node::daemon::data_dir_lock"),
    ("autoradio_node::daemon::founding", "autoradio_node::daemon::bootstrap_record"),
    ("autoradio_node::daemon::health", "autoradio_etcd::health_page"),
    ("autoradio_node::daemon::http", "autoradio_etcd::server"),
    ("autoradio_node::daemon::members_and_backups", "autoradio_admin::members_and_backups"),
    ("autoradio_node::daemon::restart_turn", "autoradio_node::daemon::restart_lock"),
    ("autoradio_node::demo::stage", "autoradio_node::demo"),
    ("autoradio_node::watchdog", "autoradio_watchdog"),
    ("autoradio_policy", "autoradio_icy"),
    ("autoradio_policy", "autoradio_placement"),
    ("autoradio_policy::compaction", "autoradio_cluster::raft::retention"),
    ("autoradio_policy::dns", "autoradio_dns::rules"),
    ("autoradio_policy::event", "autoradio_events::rules"),
    ("autoradio_policy::hls", "autoradio_http::hls::rules"),
    ("autoradio_policy::icecast_xml", "autoradio_icecast::rules"),
    ("autoradio_policy::panel", "autoradio_http::panel::rules"),
    ("autoradio_policy::panel::xml", "autoradio_icy::xml"),
    ("autoradio_policy::redirect", "autoradio_http::redirect::rules"),
    ("autoradio_policy::redirected_listeners", "autoradio_http::redirect::recent"),
    ("autoradio_policy::relay", "autoradio_sources::relay::rules"),
    ("autoradio_policy::relay::answer", "autoradio_icy::response"),
    ("autoradio_policy::status_json", "autoradio_http::status_json"),
    ("autoradio_policy::transcode::script", "autoradio_sources::transcode::script"),
    ("autoradio_process", "autoradio_runtime"),
];

/// For each old module name in `targets`, adds an entry under the module's current name. An existing entry for the
/// current name takes precedence.
pub(super) fn with_aliases(targets: Targets) -> Targets {
    let is_old = |module: &str| MOVES.iter().any(|(from, _)| module.starts_with(crate_of(from)));
    let old: Vec<_> = targets.iter().filter(|(module, _)| is_old(module)).collect();
    if old.is_empty() {
        return targets;
    }
    let current: Vec<_> =
        targets.iter().filter(|(module, _)| !OLD_CRATES.iter().any(|name| module.starts_with(name))).collect();
    let default = targets.default_level().unwrap_or(LevelFilter::OFF);
    let mut aliased = targets.clone();
    for &(from, to) in MOVES {
        // Set a level for every moved module, so that it does not inherit the level of its new parent.
        let level = level_of(&old, from).or_else(|| level_of(&current, to)).unwrap_or(default);
        let submodules = old.iter().filter_map(|(module, level)| Some((module.strip_prefix(from)?, *level)));
        aliased = aliased.with_target(to, level);
        aliased = aliased.with_targets(submodules.map(|(rest, level)| (format!("{to}{rest}"), level)));
    }
    aliased.with_targets(current)
}

fn crate_of(module: &str) -> &str {
    module.split_once("::").map_or(module, |(name, _)| name)
}

/// The level of the longest entry that is a prefix of `module`, which is how [`Targets`] matches.
fn level_of(entries: &[(&str, LevelFilter)], module: &str) -> Option<LevelFilter> {
    let matching = entries.iter().filter(|(prefix, _)| module.starts_with(prefix));
    matching.max_by_key(|(prefix, _)| prefix.len()).map(|(_, level)| *level)
}
