//! The live table, as lines of text.

use std::time::Duration;

use super::{player::Playback, station, tally::Counts};

/// A killed node and the effect on the listeners.
#[derive(Clone, Debug)]
pub(crate) struct Kill {
    /// The name of the killed node.
    pub node: String,
    /// How long the first mount had no running origin. `None` while it still has none.
    pub gap: Option<Duration>,
    /// For each listener: its mount, and its playback counters at the moment when the node was killed.
    pub before: Vec<(String, Counts)>,
}

/// The station's part of the table.
#[derive(Clone, Debug, Default)]
pub(crate) enum StationRow {
    #[default]
    Starting,
    /// The station did not start, for this reason.
    Missing(String),
    OnAir {
        origin: Option<String>,
        title: String,
        playback: Playback,
        connections: u64,
    },
}

impl StationRow {
    fn lines(&self) -> Vec<String> {
        let mount = station::MOUNT;
        match self {
            Self::Starting => vec![format!("{mount:<12} is starting: the music is being composed and uploaded")],
            Self::Missing(reason) => vec![format!("{mount:<12} is missing: {reason}")],
            Self::OnAir { origin, title, playback, connections } => vec![
                format!(
                    "{mount:<12} from {:<8} played {:>7}  silent {}  buffered {}  reconnected {}x",
                    origin.as_deref().unwrap_or("no node"),
                    seconds(playback.played),
                    seconds(playback.silent),
                    seconds(playback.buffered),
                    connections.saturating_sub(1),
                ),
                format!("{:<12} now playing: {title}", ""),
            ],
        }
    }

    fn summary(&self) -> Option<String> {
        let Self::OnAir { playback: Playback { played, silent, .. }, connections, .. } = self else { return None };
        let interruption = match connections.saturating_sub(1) {
            0 if silent.is_zero() => "without interruption".to_owned(),
            again => format!("with {} of silence and reconnected {again}x", seconds(*silent)),
        };
        Some(format!("{} played {} {interruption}", station::MOUNT, seconds(*played)))
    }
}

/// The data shown in the table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    /// Each node's name and state.
    pub nodes: Vec<(String, String)>,
    pub station: StationRow,
    /// For each encoder's mount: its name, its origin node, its listener's counts, and how often that listener has connected.
    pub mounts: Vec<(String, Option<String>, Counts, u64)>,
    /// The nodes killed so far, oldest first.
    pub kills: Vec<Kill>,
}

impl Table {
    /// Renders the table.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (name, state) in &self.nodes {
            lines.push(format!("{name:<8} {state}"));
        }
        lines.push(String::new());
        lines.extend(self.station.lines());
        for (mount, origin, counts, connections) in &self.mounts {
            let Counts { heard, lost, repeated, .. } = counts;
            let again = connections.saturating_sub(1);
            lines.push(format!(
                "{mount:<12} from {:<8} played {:>7}  lost {}  repeated {}  reconnected {again}x",
                origin.as_deref().unwrap_or("no node"),
                seconds(*heard),
                seconds(*lost),
                seconds(*repeated),
            ));
        }
        if !self.kills.is_empty() {
            lines.push(String::new());
        }
        lines.extend(self.kills.iter().map(|kill| self.kill(kill)));
        lines
    }

    fn kill(&self, kill: &Kill) -> String {
        let gap =
            kill.gap.map_or("no origin yet".to_owned(), |gap| format!("no origin for {:.1} s", gap.as_secs_f64()));
        let mut line = format!("killed {}: {gap}", kill.node);
        for (mount, before) in &kill.before {
            let now = self.mounts.iter().find(|(name, ..)| name == mount).map_or(*before, |(_, _, counts, _)| *counts);
            let (lost, twice) = (now.lost.saturating_sub(before.lost), now.repeated.saturating_sub(before.repeated));
            line.push_str(&format!("; {mount} lost {}, repeated {}", seconds(lost), seconds(twice)));
        }
        line
    }

    /// A one-line summary, printed when the demo ends.
    pub(crate) fn summary(&self, deaths: u32) -> String {
        let died = match deaths {
            0 => "No node died".to_owned(),
            1 => "1 node died".to_owned(),
            more => format!("{more} nodes died"),
        };
        let cost = |(mount, _, counts, _): &(String, Option<String>, Counts, u64)| {
            let part = |time: Duration| if time.is_zero() { "nothing".to_owned() } else { seconds(time) };
            let (heard, lost, twice) = (seconds(counts.heard), part(counts.lost), part(counts.repeated));
            format!("{mount} played {heard}, {lost} was lost and {twice} was repeated")
        };
        let parts: Vec<_> = self.station.summary().into_iter().chain(self.mounts.iter().map(cost)).collect();
        format!("{died}; {}.", parts.join(", "))
    }
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kill_shows_what_it_cost() {
        let counts =
            |lost| Counts { heard: Duration::from_secs(8), lost: Duration::from_millis(lost), ..Counts::default() };
        let kill = |gap| Kill { node: "node1".into(), gap, before: vec![("/demo.mp3".into(), counts(200))] };
        let table = Table {
            nodes: vec![("node1".into(), "dead".into())],
            station: StationRow::Missing("ffmpeg is not installed".into()),
            mounts: vec![("/demo.mp3".into(), Some("node2".into()), counts(600), 1)],
            kills: vec![kill(Some(Duration::from_millis(640))), kill(None)],
        };
        assert_eq!(
            table.lines(),
            [
                "node1    dead",
                "",
                "/radio.mp3   is missing: ffmpeg is not installed",
                "/demo.mp3    from node2    played   8.0 s  lost 0.6 s  repeated 0.0 s  reconnected 0x",
                "",
                "killed node1: no origin for 0.6 s; /demo.mp3 lost 0.4 s, repeated 0.0 s",
                "killed node1: no origin yet; /demo.mp3 lost 0.4 s, repeated 0.0 s",
            ]
        );
        let sum = "2 nodes died; /demo.mp3 played 8.0 s, 0.6 s was lost and nothing was repeated.";
        assert_eq!(table.summary(2), sum);
    }

    #[test]
    fn silence_or_a_new_connection_interrupts_the_station() {
        let summary = |silent_ms, connections| {
            let playback = Playback { silent: Duration::from_millis(silent_ms), ..Playback::default() };
            StationRow::OnAir { origin: None, title: String::new(), playback, connections }.summary().unwrap()
        };
        assert_eq!(summary(0, 1), "/radio.mp3 played 0.0 s without interruption");
        assert_eq!(summary(300, 1), "/radio.mp3 played 0.0 s with 0.3 s of silence and reconnected 0x");
        assert_eq!(summary(0, 2), "/radio.mp3 played 0.0 s with 0.0 s of silence and reconnected 1x");
    }
}
