//! Parses `--log-level`: a comma-separated list of levels and `MODULE=LEVEL` entries.

use tracing_subscriber::filter::{LevelFilter, Targets};

/// Dependencies that log only warnings and errors by default.
const QUIET: [&str; 5] = ["h2", "hickory_server", "hyper", "tonic", "tower"];

/// The log level for openraft, which is silenced unless debugging is on because it reports an unreachable node several
/// times per second. Placement's `cluster_log` logs each change in reachability once instead.
fn openraft(spec: &str) -> LevelFilter {
    match level(spec) {
        Some(LevelFilter::DEBUG) => LevelFilter::WARN,
        Some(LevelFilter::TRACE) => LevelFilter::DEBUG,
        _ => LevelFilter::OFF,
    }
}

/// Parses a level. Rejects the empty string, which the library reads as `error`.
fn level(word: &str) -> Option<LevelFilter> {
    Some(word.trim()).filter(|word| !word.is_empty())?.parse().ok()
}

/// Returns the filter and the entries that name no level. The last entry for a module wins. Other modules keep their
/// defaults, so a typo cannot silence the log.
pub(super) fn filter(spec: &str) -> (Targets, Vec<&str>) {
    let mut targets = Targets::new()
        .with_default(LevelFilter::INFO)
        .with_targets(QUIET.map(|module| (module, LevelFilter::WARN)))
        .with_target("openraft", openraft(spec));
    let mut no_levels = Vec::new();
    for word in spec.split(',').map(str::trim).filter(|word| !word.is_empty()) {
        let (module, named) = word.split_once('=').map_or((None, word), |(module, named)| (Some(module.trim()), named));
        match (module, level(named)) {
            // `RUST_LOG` syntax can select spans and fields, but the daemon has no spans.
            _ if word.contains('[') => no_levels.push(word),
            (None, Some(level)) => targets = targets.with_default(level),
            (Some(module), Some(level)) => targets = targets.with_target(module, level),
            (None, None) => {
                // As in `RUST_LOG`, a bare module name enables all its levels.
                targets = targets.with_target(word, LevelFilter::TRACE);
                no_levels.push(word);
            }
            (Some(_), None) => no_levels.push(word),
        }
    }
    (targets, no_levels)
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    /// The most verbose level enabled for a module.
    fn max_level(spec: &str, module: &str) -> Option<Level> {
        let levels = [Level::TRACE, Level::DEBUG, Level::INFO, Level::WARN, Level::ERROR];
        levels.into_iter().find(|level| filter(spec).0.would_enable(module, level))
    }

    #[test]
    fn openraft_logs_only_when_debugging() {
        assert_eq!((max_level("info", "openraft"), max_level("autoradio_node=debug", "openraft")), (None, None));
        assert_eq!(max_level("Debug", "openraft::core"), Some(Level::WARN));
        assert_eq!(max_level("info,openraft=info", "openraft"), Some(Level::INFO));
    }

    #[test]
    fn last_entry_for_a_module_wins() {
        let spec = "warn,TRACE,h2=trace, h2 = info,tonic,";
        assert_eq!(max_level(spec, "autoradio_http"), Some(Level::TRACE));
        assert_eq!(max_level(spec, "h2::codec"), Some(Level::INFO));
        assert_eq!(max_level(spec, "tonic"), Some(Level::TRACE));
        assert_eq!(max_level(spec, "hyper"), Some(Level::WARN));
        assert_eq!(max_level("off", "autoradio_http"), None);
    }

    /// Regression: `AUTORADIO_LOG_LEVEL=warning` disabled all logging, including errors.
    #[test]
    fn invalid_level_is_reported_and_keeps_the_defaults() {
        assert_eq!(filter("warning, debug,h2=info,off,h2=loud,tonic=").1, ["warning", "h2=loud", "tonic="]);
        assert_eq!(filter("h2[conn]=debug").1, ["h2[conn]=debug"]);
        assert_eq!(max_level("warn", "autoradio_http"), Some(Level::WARN));
        for spec in ["warning", "h2=debug", "autoradio_http=loud", "autoradio_http=", ""] {
            assert_eq!(max_level(spec, "autoradio_http"), Some(Level::INFO), "{spec}");
        }
    }
}
