//! Tests of the decisions about episodes.
