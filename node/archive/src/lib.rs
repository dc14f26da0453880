//! An S3-compatible store for recordings and session exports.
