//! The state of the local Icecast, and its text for `Load.icecast`.

use std::{
    fmt,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

/// The state of the local Icecast.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// Icecast is disabled, is not installed, or was stopped because the node's own server uses Icecast's port.
    #[default]
    Off,
    /// Started, but not accepting connections yet.
    Starting,
    /// Accepting connections.
    Running,
    /// The process is running but does not respond.
    Unresponsive,
    /// The process exited and will be restarted.
    Restarting {
        /// The time of the restart.
        at: Instant,
        /// Why the process exited.
        reason: String,
    },
    /// Another program is using the port. The start is retried periodically.
    PortTaken {
        /// The address that Icecast should listen on.
        listen: SocketAddr,
        /// A description of the program that is using the port.
        why: String,
    },
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.write_str("off"),
            Self::Starting => f.write_str("starting"),
            Self::Running => f.write_str("running"),
            Self::Unresponsive => f.write_str("not responding; it will be restarted if this continues"),
            Self::Restarting { at, reason } => {
                let wait = at.saturating_duration_since(Instant::now()) + Duration::from_millis(999);
                write!(f, "restarting in {} s: {reason}", wait.as_secs())
            }
            Self::PortTaken { listen, why } => {
                write!(f, "waiting for {listen}: {why}; free the port or choose another with --icecast-port")
            }
        }
    }
}

/// Shared handle to the [`State`]. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct SharedState(Arc<Mutex<State>>);

impl SharedState {
    /// The current state.
    #[must_use]
    pub fn get(&self) -> State {
        self.0.lock().expect("the state lock is never poisoned").clone()
    }

    /// Replaces the state.
    pub fn set(&self, state: State) {
        *self.0.lock().expect("the state lock is never poisoned") = state;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_are_displayed() {
        assert_eq!(State::Off.to_string(), "off");
        assert_eq!(State::Running.to_string(), "running");
        let at = Instant::now() + Duration::from_millis(3_500);
        let reason = "exited with status 1 (no)".to_owned();
        assert_eq!(State::Restarting { at, reason }.to_string(), "restarting in 4 s: exited with status 1 (no)");
        let why = "icecast2 (process 7) has this port".to_owned();
        let taken = State::PortTaken { listen: ([127, 0, 0, 1], 8000).into(), why }.to_string();
        assert!(
            taken.contains("127.0.0.1:8000: icecast2") && taken.ends_with("another with --icecast-port"),
            "{taken}"
        );
    }
}
