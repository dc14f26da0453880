//! Collects the header elements of a WebM stream.

use serde::{Deserialize, Serialize};

use super::{
    ebml::{self, Child, id},
    setup::Setup,
};

/// The header elements received so far: the EBML header, Info and Tracks.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Header {
    ebml: Vec<u8>,
    /// The `Info` and `Tracks` elements, in the order received. Each occurs at most once.
    segment: Vec<u8>,
    info: bool,
    tracks: bool,
}

impl Header {
    /// Starts from an EBML header. Returns `None` unless the document type is WebM or Matroska (RFC 8794 §11.2).
    pub(crate) fn new(whole: &[u8]) -> Option<Self> {
        let kind = ebml::child(ebml::child(whole, id::EBML)?, id::DOC_TYPE)?;
        let known = kind.starts_with(b"webm") || kind.starts_with(b"matroska");
        known.then(|| Self { ebml: whole.to_vec(), ..Self::default() })
    }

    /// Adds an Info or Tracks element.
    pub(crate) fn push(&mut self, element_id: u32, whole: &[u8]) {
        match element_id {
            id::INFO if !self.info => {
                self.info = true;
                self.put_info(whole);
            }
            id::TRACKS if !self.tracks => {
                self.tracks = true;
                self.segment.extend(whole);
            }
            _ => {}
        }
    }

    /// Adds the Info element without its Duration, because a live stream has no duration. The element's checksum would
    /// then be wrong, so it is removed too.
    fn put_info(&mut self, whole: &[u8]) {
        let info = ebml::children(whole).next().map_or(&[][..], |info| info.payload);
        let keep = |child: &Child<'_>| ![id::DURATION, id::CRC32, id::VOID].contains(&child.id);
        let kept: Vec<u8> = ebml::children(info).filter(keep).flat_map(|child| child.whole).copied().collect();
        ebml::put(&mut self.segment, id::INFO, &kept);
    }

    /// Returns the header's bytes, ending in an open Segment of unknown size, and the parsed setup. Returns `None` if
    /// there are no tracks.
    pub(crate) fn finish(&self) -> Option<(Vec<u8>, Setup)> {
        if !self.tracks {
            return None;
        }
        let mut bytes = self.ebml.clone();
        ebml::put_id(&mut bytes, id::SEGMENT);
        bytes.extend(ebml::SIZE_UNKNOWN);
        bytes.extend(&self.segment);
        let setup = Setup::of_header(&bytes)?;
        Some((bytes, setup))
    }
}
