//! `check`: a monitoring plugin (<https://www.monitoring-plugins.org/doc/guidelines.html>).

use std::collections::BTreeMap;

use autoradio_proto::admin::{MountInfo, StatusReply, StatusRequest};
use autoradio_text::sanitize;
use serde_json::json;

use crate::{
    base::{
        error::{CliError, Effect},
        exit::Exit,
        session::{Admin, Outcome, Session},
    },
    streams::{
        json::Playing,
        on_air::{is_on_air, playing_of},
        render::{impaired_mounts, playing_sentence},
    },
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
    fn label_and_exit(self) -> (&'static str, Exit) {
        match self {
            Self::Ok => ("OK", Exit::Ok),
            Self::Warning => ("WARNING", Exit::Failed),
            Self::Critical => ("CRITICAL", Exit::Usage),
            Self::Unknown => ("UNKNOWN", Exit::NotFound),
        }
    }

    fn line(self, text: &str, perfdata: &str) -> String {
        // Replace `|` in the text, because in plugin output that character starts the performance data.
        format!("AUTORADIO {} - {}{perfdata}\n", self.label_and_exit().0, sanitize::line(text).replace('|', "/"))
    }
}

/// The outcome when the check itself fails, which says nothing about the cluster's health.
pub(crate) fn unknown(why: &str) -> Outcome {
    Outcome {
        text: State::Unknown.line(why.lines().next().unwrap_or_default(), ""),
        exit: State::Unknown.label_and_exit().1,
    }
}

impl Session {
    pub(super) async fn check(&self, mounts: &[String]) -> Result<Outcome, CliError> {
        let call = async |mut admin: Admin| admin.status(StatusRequest {}).await;
        let reply = self.call("check", Effect::Reads, call).await;
        let shown = reply.iter().flat_map(|reply| &reply.mounts);
        let shown = shown.filter(|mount| mounts.contains(&mount.name) || playing_of(mount).impaired);
        let playing: BTreeMap<_, _> = shown.map(|mount| (&mount.name, Playing::from(mount))).collect();
        let (state, text, perfdata) = match &reply {
            Ok(reply) => evaluate(reply, mounts),
            Err(error) if error.exit() == Exit::NotAllowed || matches!(error, CliError::TlsFile { .. }) => {
                (State::Unknown, error.to_string(), String::new())
            }
            Err(error) => (State::Critical, error.to_string(), String::new()),
        };
        let (word, exit) = state.label_and_exit();
        Ok(Outcome {
            exit,
            ..self.format_outcome(
                || state.line(&text, &perfdata),
                || json!({"state": word, "text": text, "playing": playing}),
            )
        })
    }
}

/// Returns the plugin state, the message and the performance data.
fn evaluate(reply: &StatusReply, mounts: &[String]) -> (State, String, String) {
    let of_mount = |name: &String| match reply.mounts.iter().find(|mount| mount.name == *name) {
        None => Some((State::Critical, format!("Mount {name} does not exist."))),
        Some(mount) if !is_on_air(mount) => Some((State::Critical, format!("{name} is not on air."))),
        Some(mount) if !mount.fallback.is_empty() => Some((State::Warning, format!("{name} is playing its fallback."))),
        Some(_) => None,
    };
    let (states, mut reasons): (Vec<_>, Vec<_>) = mounts.iter().filter_map(of_mount).unzip();
    let of_cluster = match Exit::from_health(&reply.health) {
        Exit::Ok => State::Ok,
        Exit::Down => State::Critical,
        _ => State::Warning,
    };
    let up: Vec<_> = reply.nodes.iter().filter(|node| !matches!(node.state.as_str(), "silent" | "unknown")).collect();
    let listeners: u64 = up.iter().map(|node| u64::from(node.listeners)).sum();
    let (up, nodes) = (up.len(), reply.nodes.len());
    let (on_air, all) = (reply.mounts.iter().filter(|mount| is_on_air(mount)).count(), reply.mounts.len());
    let (named, others): (Vec<&MountInfo>, Vec<_>) =
        reply.mounts.iter().partition(|mount| mounts.contains(&mount.name));
    reasons.extend(named.into_iter().map(playing_sentence).chain(impaired_mounts(others.into_iter())));
    let impaired = reply.mounts.iter().filter(|mount| playing_of(mount).impaired).count();
    reasons.extend(reply.problems.iter().cloned());
    reasons.push(format!("{up} of {nodes} nodes up, {on_air} of {all} mounts on air"));
    let perfdata = format!(
        " | nodes={up};;;0;{nodes} on_air={on_air};;;0;{all} listeners={listeners};;;0 impaired={impaired};;;0;{all}"
    );
    (states.into_iter().fold(of_cluster, State::max), reasons.join(" "), perfdata)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::example;

    #[test]
    fn worst_state_sets_the_nagios_exit_code() {
        let code = |health: &str, origin: &str, fallback: &str| {
            let mount =
                MountInfo { name: "/a".into(), origin: origin.into(), fallback: fallback.into(), ..Default::default() };
            let reply = StatusReply { health: health.into(), mounts: vec![mount], ..Default::default() };
            evaluate(&reply, &["/a".into()]).0.label_and_exit().1 as u8
        };
        assert_eq!([code("healthy", "n", ""), code("degraded", "n", ""), code("unavailable", "n", "")], [0, 1, 2]);
        assert_eq!([code("healthy", "n", "silence"), code("degraded", "", "")], [1, 2]);
        let failed = unknown("a|b\nc");
        assert_eq!((failed.text.as_str(), failed.exit as u8), ("AUTORADIO UNKNOWN - a/b\n", 3));
    }

    #[test]
    fn impaired_mounts_are_shown_but_count_only_if_named() {
        let reply = example::impaired();
        let (state, text, perfdata) = evaluate(&reply, &[]);
        assert!(state == State::Ok && perfdata.ends_with("impaired=2;;;0;2"), "{perfdata}");
        assert!(text.contains("the source stalled") && text.contains("the server answers 404"), "{text}");
        assert_eq!(evaluate(&reply, &["/live.ogg".into()]).0, State::Warning);
    }
}
