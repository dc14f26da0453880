//! The admin pages of Icecast and SHOUTcast, which station panels read.

pub mod rules;
