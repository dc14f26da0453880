//! The audio format that a source announces.

use std::collections::BTreeMap;

/// The entries of the source's `ice-audio-info` header, such as `ice-bitrate=128;ice-channels=2`.
pub fn entries(ice: &BTreeMap<String, String>) -> impl Iterator<Item = (&str, &str)> {
    let pairs = ice.get("audio-info").into_iter().flat_map(|info| info.split(';'));
    pairs.filter_map(|pair| pair.split_once('=')).map(|(name, value)| (name.trim(), value.trim()))
}
