//! `check`: a monitoring plugin (<https://www.monitoring-plugins.org/doc/guidelines.html>).

use std::collections::BTreeMap;

use autoradio_proto::admin::{MountInfo, StatusReply, StatusRequest};
use serde_json::json;

use crate::{
    command::{Admin, Outcome, Session},
    error::{CliError, Effect},
    exit::Exit,
    json::Playing,
    on_air::{is_on_air, playing_of},
    render::{impaired_mounts, playing_sentence},
    sanitize,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Ok,
    Warning,
    Critical,
    Unknown,
}

impl State {
    /// The Nagios label, and the `Exit` variant that has the same number as the Nagios exit code.
    fn told(self) -> (&'static str, Exit) {
        match self {
            Self::Ok => ("OK", Exit::Ok),
            Self::Warning => ("WARNING", Exit::Failed),
            Self::Critical => ("CRITICAL", Exit::Usage),
            Self::Unknown => ("UNKNOWN", Exit::NotFound),
        }
    }

    fn line(self, text: &str, figures: &str) -> String {
        // In plugin output, `|` starts the performance data.
        format!("AUTORADIO {} - {}{figures}\n", self.told().0, sanitize::line(text).replace('|', "/"))
    }
}

/// The outcome when the check itself fails, which says nothing about the cluster's health.
pub(crate) fn unknown(why: &str) -> Outcome {
    Outcome { text: State::Unknown.line(why.lines().next().unwrap_or_default(), ""), exit: State::Unknown.told().1 }
}

impl Session {
    pub(super) async fn check(&self, mounts: &[String]) -> Result<Outcome, CliError> {
        let ask = async |mut admin: Admin| admin.status(StatusRequest {}).await;
        let reply = self.ask("check", Effect::Reads, ask).await;
        let shown = reply.iter().flat_map(|reply| &reply.mounts);
        let shown = shown.filter(|mount| mounts.contains(&mount.name) || playing_of(mount).impaired);
        let playing: BTreeMap<_, _> = shown.map(|mount| (&mount.name, Playing::from(mount))).collect();
        let (state, text, figures) = match &reply {
            Ok(reply) => judge(reply, mounts),
            Err(error) if error.exit() == Exit::NotAllowed || matches!(error, CliError::TlsFile { .. }) => {
                (State::Unknown, error.to_string(), String::new())
            }
            Err(error) => (State::Critical, error.to_string(), String::new()),
        };
        let (word, exit) = state.told();
        Ok(Outcome {
            exit,
            ..self.done(|| state.line(&text, &figures), || json!({"state": word, "text": text, "playing": playing}))
        })
    }
}

/// Returns the plugin state, the message and the performance data.
fn judge(reply: &StatusReply, mounts: &[String]) -> (State, String, String) {
    let of_mount = |name: &String| match reply.mounts.iter().find(|mount| mount.name == *name) {
        None => Some((State::Critical, format!("Mount {name} does not exist."))),
        Some(mount) if !is_on_air(mount) => Some((State::Critical, format!("{name} is not on air."))),
        Some(mount) if !mount.fallback.is_empty() => Some((State::Warning, format!("{name} is playing its fallback."))),
        Some(_) => None,
    };
    let (states, mut reasons): (Vec<_>, Vec<_>) = mounts.iter().filter_map(of_mount).unzip();
    let of_cluster = match Exit::of_health(&reply.health) {
        Exit::Ok => State::Ok,
        Exit::Down => State::Critical,
        _ => State::Warning,
    };
    let up: Vec<_> = reply.nodes.iter().filter(|node| node.state != "silent").collect();
    let listeners: u64 = up.iter().map(|node| u64::from(node.listeners)).sum();
    let (up, nodes) = (up.len(), reply.nodes.len());
    let (on_air, all) = (reply.mounts.iter().filter(|mount| is_on_air(mount)).count(), reply.mounts.len());
    let (named, others): (Vec<&MountInfo>, Vec<_>) =
        reply.mounts.iter().partition(|mount| mounts.contains(&mount.name));
    reasons.extend(named.into_iter().map(playing_sentence).chain(impaired_mounts(others.into_iter())));
    let impaired = reply.mounts.iter().filter(|mount| playing_of(mount).impaired).count();
    reasons.extend(reply.problems.iter().cloned());
    reasons.push(format!("{up} of {nodes} nodes up, {on_air} of {all} mounts on air"));
    let figures = format!(
        " | nodes={up};;;0;{nodes} on_air={on_air};;;0;{all} listeners={listeners};;;0 impaired={impaired};;;0;{all}"
    );
    (states.into_iter().fold(of_cluster, State::max), reasons.join(" "), figures)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gravest_state_counts_by_nagios_numbers() {
        let code = |health: &str, origin: &str, fallback: &str| {
            let mount =
                MountInfo { name: "/a".into(), origin: origin.into(), fallback: fallback.into(), ..Default::default() };
            let reply = StatusReply { health: health.into(), mounts: vec![mount], ..Default::default() };
            judge(&reply, &["/a".into()]).0.told().1 as u8
        };
        assert_eq!([code("healthy", "n", ""), code("degraded", "n", ""), code("unavailable", "n", "")], [0, 1, 2]);
        assert_eq!([code("healthy", "n", "silence"), code("degraded", "", "")], [1, 2]);
        let failed = unknown("a|b\nc");
        assert_eq!((failed.text.as_str(), failed.exit as u8), ("AUTORADIO UNKNOWN - a/b\n", 3));
    }

    #[test]
    fn impaired_mounts_are_shown_but_count_only_if_named() {
        let reply = crate::render::example::impaired();
        let (state, text, figures) = judge(&reply, &[]);
        assert!(state == State::Ok && figures.ends_with("impaired=2;;;0;2"), "{figures}");
        assert!(text.contains("the source stalled") && text.contains("the server answers 404"), "{text}");
        assert_eq!(judge(&reply, &["/live.ogg".into()]).0, State::Warning);
    }
}

//~ told>label_and_exit judge>evaluate figures>perfdata ask>call the_gravest_state_counts_by_nagios_numbers>worst_state_sets_the_nagios_exit_code
