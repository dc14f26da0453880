//! The entry point for sources of every protocol.
//!
//! A protocol parses its handshake into a [`PublishRequest`] and calls [`Ingest::publish`]. It reports the result to
//! its client, starts the [`Publisher`], and feeds the audio to the resulting [`Publication`]. Passwords, DJ time slots
//! and priorities are enforced here and nowhere else (invariant 12, `docs/architecture.md`).

mod admission;
mod auth;
mod error;
mod logins;
mod password_rehash;
mod publisher;
mod request;
mod rules;
mod titles;

use std::{net::IpAddr, sync::Arc};

pub use auth::{Identity, Purpose};
pub use error::{IngestError, OutsideSlot};
pub use publisher::{Publication, Publisher, StoppedSource};
pub use request::{Credentials, PublishRequest};
pub use titles::TitleOutcome;
use tokio::sync::mpsc;

use crate::{Context, origin::Claims};

/// Authenticates sources, puts them on air, and accepts their titles. Cheap to clone.
#[derive(Clone)]
pub struct Ingest {
    inner: Arc<Inner>,
}

struct Inner {
    claims: Claims,
    rehashes: mpsc::Sender<password_rehash::Rehash>,
    pending_titles: titles::PendingTitles,
}

impl Ingest {
    /// Starts the background task that upgrades old password hashes. Call it once per node.
    pub fn start(claims: Claims) -> Self {
        let rehashes = password_rehash::start(claims.context());
        Self { inner: Arc::new(Inner { claims, rehashes, pending_titles: titles::PendingTitles::default() }) }
    }

    /// Logs a rejected source and shows it in `radioctl status`. [`Ingest::publish`] does this for its own errors.
    /// `target` is the path that the source asked for, or its port if the protocol has no path.
    pub fn report(&self, target: &str, from: IpAddr, error: &IngestError) {
        match error {
            IngestError::NoCredentials => self.context().metrics.rejections.record_challenge(target, from),
            _ => self.report_reason(target, from, &error.to_string()),
        }
    }

    /// Like [`Ingest::report`], for a protocol-specific reason. The reason must not contain a password.
    pub fn report_reason(&self, target: &str, from: IpAddr, reason: &str) {
        self.context().metrics.rejections.record(target, from, reason);
    }

    /// The claims through which sources go on air.
    pub fn claims(&self) -> &Claims {
        &self.inner.claims
    }

    fn context(&self) -> &Context {
        self.inner.claims.context()
    }
}
