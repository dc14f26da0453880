//! Builds the episodes of shows from the recordings, edits them, and deletes them when they expire.
//!
//! Read [`start`] and [`Editor`] first. The index is in the replicated store: see
//! [`autoradio_machine::library::Episode`]. `docs/architecture/episodes.md` explains the design.

mod assemble;
mod builder;
mod convert;
mod editor;
mod expiry;
mod index;
mod rules;

use autoradio_history::History;
use autoradio_library::Library;
use autoradio_recording::Recordings;

pub use self::{
    editor::{Edit, Editor},
    expiry::expired_count,
    rules::expiry::kept_until_ms,
};

/// The handles that the background tasks use.
#[derive(Clone)]
pub struct Context {
    /// Stores the audio.
    pub library: Library,
    /// Supplies the audio.
    pub recordings: Recordings,
    /// Supplies the play log and the DJs' sessions.
    pub history: History,
}

/// Starts the tasks that build and delete episodes. They run until the node stops.
pub fn start(context: &Context) {
    let supervisor = &context.library.context().supervisor;
    supervisor.supervise("episode builder", context.clone(), |context, stop| {
        Box::pin(async move { _ = stop.run_until_cancelled(builder::run(context)).await })
    });
    supervisor.supervise("episode expiry", context.library.clone(), |library, stop| {
        Box::pin(async move { _ = stop.run_until_cancelled(expiry::run(library)).await })
    });
}
