//! Keeps the client for the current archive settings, so that its connections are reused.

use std::{sync::Arc, time::Duration};

use autoradio_placement::settings::ArchiveSettings;
use tokio::sync::Mutex;

use crate::{Archive, ArchiveError};

/// A cache of the most recently used [`Archive`]. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Archives(Arc<Mutex<Option<Archive>>>);

impl Archives {
    /// Returns a client for `settings`, without contacting the store.
    ///
    /// # Errors
    /// The credentials are not set, or the machine has no CA certificates.
    pub async fn get(&self, settings: &ArchiveSettings) -> Result<Archive, ArchiveError> {
        let cached = self.0.lock().await.clone();
        if let Some(archive) = cached.filter(|archive| archive.settings() == settings) {
            return Ok(archive);
        }
        let archive = Box::pin(Archive::new(settings.clone(), Duration::ZERO)).await?;
        *self.0.lock().await = Some(archive.clone());
        Ok(archive)
    }
}
