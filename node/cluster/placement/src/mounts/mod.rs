//! How clients find and see a mount, as derived from the configuration.

pub mod aac_sibling;
pub mod alias;
pub mod stream_info;
pub mod visibility;
