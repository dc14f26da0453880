//! The sender's status, and its one-line display.

use std::fmt;

use serde::Serialize;

/// The sender's connection state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// There is nothing to send.
    #[default]
    Idle,
    /// The sender has no working connection.
    Connecting,
    /// A node is receiving the stream.
    OnAir,
    /// A source with a higher priority is on air.
    Waiting,
}

/// The sender's progress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Status {
    /// The connection state.
    pub state: State,
    /// The name of the current or last node.
    pub node: String,
    /// The duration of the audio that nodes have acknowledged.
    pub sent_ms: u64,
    /// The duration of the audio that no node has acknowledged yet.
    pub behind_ms: u64,
    /// The duration of the audio that was dropped, because it was too old or another source was on air.
    pub left_out_ms: u64,
    /// How often a stream was resumed on a new connection.
    pub reconnects: u64,
    /// The current connection error or the last encoder's error; empty if there is none.
    pub problem: String,
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.state {
            State::Idle => f.write_str("nothing to send")?,
            State::Connecting => f.write_str("looking for a node")?,
            State::OnAir => write!(f, "on air at {}", self.node)?,
            State::Waiting => {
                write!(f, "connected to {}, waiting for another source to end or for the DJ's slot", self.node)?
            }
        }
        let (sent_s, seconds) = (self.sent_ms / 1_000, |ms: u64| format!("{}.{} s", ms / 1_000, ms % 1_000 / 100));
        write!(f, ", sent {}:{:02}:{:02}", sent_s / 3_600, sent_s / 60 % 60, sent_s % 60)?;
        write!(f, ", behind by {}", seconds(self.behind_ms))?;
        if self.left_out_ms > 0 {
            write!(f, ", dropped {}", seconds(self.left_out_ms))?;
        }
        if self.reconnects > 0 {
            write!(f, ", reconnects {}", self.reconnects)?;
        }
        if !self.problem.is_empty() {
            write!(f, " ({})", self.problem)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_line_omits_empty_fields() {
        let healthy = Status {
            state: State::OnAir,
            node: "host2".into(),
            sent_ms: 3_725_900,
            behind_ms: 130,
            ..Status::default()
        };
        assert_eq!(healthy.to_string(), "on air at host2, sent 1:02:05, behind by 0.1 s");
        let failing =
            Status { state: State::Connecting, left_out_ms: 2_000, reconnects: 3, problem: "why".into(), ..healthy };
        assert_eq!(
            failing.to_string(),
            "looking for a node, sent 1:02:05, behind by 0.1 s, dropped 2.0 s, reconnects 3 (why)"
        );
    }
}
