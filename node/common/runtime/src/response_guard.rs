//! Keeps a resource alive until a response has been sent. The handler puts a guard into the response's extensions, and
//! the server drops it after sending.

use std::{any::Any, fmt, sync::Arc};

/// Holds a value until the response has been sent or the client has disconnected.
#[derive(Clone)]
pub struct ResponseGuard {
    _held: Arc<dyn Any + Send + Sync>,
}

impl ResponseGuard {
    /// Creates a guard that keeps `held` alive.
    pub fn new(held: impl Any + Send + Sync) -> Self {
        Self { _held: Arc::new(held) }
    }
}

impl fmt::Debug for ResponseGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ResponseGuard")
    }
}
