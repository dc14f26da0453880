//! Receives a stream from an RTMP encoder.
