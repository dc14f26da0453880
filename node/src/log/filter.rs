//! What `--log-level` lets through: levels and `MODULE=LEVEL`, with commas between them.

use tracing_subscriber::filter::{LevelFilter, Targets};

/// What other people's crates say matters when it goes wrong.
const QUIET: [&str; 4] = ["h2", "hyper", "tonic", "tower"];

/// openraft says several times a second that a node cannot be reached. What an administrator needs of it this crate says
/// itself, once ([`autoradio_policy::cluster_log`]); the library is heard by who looks for a fault.
fn openraft(asked: &str) -> LevelFilter {
    match level(asked) {
        Some(LevelFilter::DEBUG) => LevelFilter::WARN,
        Some(LevelFilter::TRACE) => LevelFilter::DEBUG,
        _ => LevelFilter::OFF,
    }
}

/// The library takes an empty word for `error`.
fn level(word: &str) -> Option<LevelFilter> {
    Some(word.trim()).filter(|word| !word.is_empty())?.parse().ok()
}

/// The filter, and the words that name no level. The last word about a module counts; what no word is about is as usual, so that a
/// mistake leaves no log with nothing in it.
pub(super) fn filter(asked: &str) -> (Targets, Vec<&str>) {
    let mut targets = Targets::new()
        .with_default(LevelFilter::INFO)
        .with_targets(QUIET.map(|module| (module, LevelFilter::WARN)))
        .with_target("openraft", openraft(asked));
    let mut no_levels = Vec::new();
    for word in asked.split(',').map(str::trim).filter(|word| !word.is_empty()) {
        let (module, named) = word.split_once('=').map_or((None, word), |(module, named)| (Some(module.trim()), named));
        match (module, level(named)) {
            // `RUST_LOG` may name spans and fields; a node has none.
            _ if word.contains('[') => no_levels.push(word),
            (None, Some(level)) => targets = targets.with_default(level),
            (Some(module), Some(level)) => targets = targets.with_target(module, level),
            (None, None) => {
                // As in `RUST_LOG`, a module's name alone means all that it says.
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

    /// The most that is heard of a module.
    fn heard(asked: &str, module: &str) -> Option<Level> {
        let levels = [Level::TRACE, Level::DEBUG, Level::INFO, Level::WARN, Level::ERROR];
        levels.into_iter().find(|level| filter(asked).0.would_enable(module, level))
    }

    #[test]
    fn openraft_is_heard_by_who_looks_for_a_fault() {
        assert_eq!((heard("info", "openraft"), heard("autoradio_node=debug", "openraft")), (None, None));
        assert_eq!(heard("Debug", "openraft::core"), Some(Level::WARN));
        assert_eq!(heard("info,openraft=info", "openraft"), Some(Level::INFO));
    }

    #[test]
    fn the_last_word_about_a_module_counts() {
        let asked = "warn,TRACE,h2=trace, h2 = info,tonic,";
        assert_eq!(heard(asked, "autoradio_air"), Some(Level::TRACE));
        assert_eq!(heard(asked, "h2::codec"), Some(Level::INFO));
        assert_eq!(heard(asked, "tonic"), Some(Level::TRACE));
        assert_eq!(heard(asked, "hyper"), Some(Level::WARN));
        assert_eq!(heard("off", "autoradio_air"), None);
    }

    /// `AUTORADIO_LOG_LEVEL=warning` left a log without a line, errors included.
    #[test]
    fn a_word_that_is_no_level_is_told_and_costs_nothing() {
        assert_eq!(filter("warning, debug,h2=info,off,h2=loud,tonic=").1, ["warning", "h2=loud", "tonic="]);
        assert_eq!(filter("h2[conn]=debug").1, ["h2[conn]=debug"]);
        assert_eq!(heard("warn", "autoradio_air"), Some(Level::WARN));
        for asked in ["warning", "h2=debug", "autoradio_air=loud", "autoradio_air=", ""] {
            assert_eq!(heard(asked, "autoradio_air"), Some(Level::INFO), "{asked}");
        }
    }
}
