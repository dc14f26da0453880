//! Tests the relay client against mock upstream servers.
