//! What the sender does, in one line.

use std::fmt;

use serde::Serialize;

/// What the sender does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// There is nothing to send.
    #[default]
    Idle,
    /// It has no node, or none that is of use.
    Connecting,
    /// A node takes its frames.
    OnAir,
    /// A source of a higher priority is heard.
    Waiting,
}

/// How it goes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Status {
    /// What it does.
    pub state: State,
    /// The node that it sends to, or sent to last.
    pub node: String,
    /// How long that plays which nodes have taken.
    pub sent_ms: u64,
    /// How long that plays which no node has taken yet.
    pub behind_ms: u64,
    /// How long that plays which nobody will hear: it was too old, or another source was heard meanwhile.
    pub left_out_ms: u64,
    /// How often it went on in another connection.
    pub reconnects: u64,
    /// What is in the way, or was wrong with the last encoder; else empty.
    pub problem: String,
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.state {
            State::Idle => f.write_str("nothing to send")?,
            State::Connecting => f.write_str("looking for a node")?,
            State::OnAir => write!(f, "on air at {}", self.node)?,
            State::Waiting => write!(f, "waiting at {} for another source to end", self.node)?,
        }
        let (sent_s, seconds) = (self.sent_ms / 1_000, |ms: u64| format!("{}.{} s", ms / 1_000, ms % 1_000 / 100));
        write!(f, ", sent {}:{:02}:{:02}", sent_s / 3_600, sent_s / 60 % 60, sent_s % 60)?;
        write!(f, ", behind by {}", seconds(self.behind_ms))?;
        if self.left_out_ms > 0 {
            write!(f, ", left out {}", seconds(self.left_out_ms))?;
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
    fn the_line_says_only_what_there_is_to_say() {
        let well = Status {
            state: State::OnAir,
            node: "host2".into(),
            sent_ms: 3_725_900,
            behind_ms: 130,
            ..Status::default()
        };
        assert_eq!(well.to_string(), "on air at host2, sent 1:02:05, behind by 0.1 s");
        let ill = Status { state: State::Connecting, left_out_ms: 2_000, reconnects: 3, problem: "why".into(), ..well };
        assert_eq!(
            ill.to_string(),
            "looking for a node, sent 1:02:05, behind by 0.1 s, left out 2.0 s, reconnects 3 (why)"
        );
    }
}
