//! Listener history, the play log and royalty reports.
