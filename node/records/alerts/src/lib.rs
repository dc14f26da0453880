//! Detects alert conditions, and sends their messages.
