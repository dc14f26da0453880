//! Selects the rustls crypto provider.

use std::sync::Arc;

use rustls::crypto::{CryptoProvider, ring};

/// The provider for every TLS configuration. Passing it explicitly means that tests and libraries need no process
/// default.
#[must_use]
#[expect(deprecated, reason = "ring has no post-quantum key exchange, but it is the project's only provider")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// Installs the provider as the process default, for code that passes none. Call this once at the start of `main`.
pub fn install_provider() {
    if Arc::unwrap_or_clone(provider()).install_default().is_err() {
        tracing::debug!("a default crypto provider is already installed");
    }
}
