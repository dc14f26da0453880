//! What is kept for an answer until its client has taken it: who makes the answer puts it into the answer's extensions, and the
//! port that sends it lets go of it.

use std::{any::Any, fmt, sync::Arc};

/// Held until the answer was sent, or its client has gone.
#[derive(Clone)]
pub struct UntilTaken {
    _held: Arc<dyn Any + Send + Sync>,
}

impl UntilTaken {
    /// Holds this.
    pub fn new(held: impl Any + Send + Sync) -> Self {
        Self { _held: Arc::new(held) }
    }
}

impl fmt::Debug for UntilTaken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("UntilTaken")
    }
}
