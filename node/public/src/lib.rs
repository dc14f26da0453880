//! The public page and the now-playing API.
