//! Builds, stores and expires the episodes of shows.
