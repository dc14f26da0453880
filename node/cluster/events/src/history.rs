//! The observations from which the listener history and the play log are built.
//!
//! Read [`Observer`] first: it collects a node's observations without ever waiting for a disk. [`Batch`] is the form in
//! which the history store receives them.

mod allowance;
mod ledger;
mod note;
mod observer;
mod playhead;
mod records;
#[cfg(test)]
mod tests;

pub use note::{Note, NoteKind};
pub use observer::{Identify, Observer, PartGuard};
pub(crate) use playhead::Playhead;
pub use records::{Batch, Client, Identity, Listening, Order, Part, Play, Source, SourceKind, Subject, Way};
