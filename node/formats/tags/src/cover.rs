//! Recognizes pictures, and ranks them as covers.

use std::fmt;

/// A picture from a file's tags. Only its first bytes have been checked.
#[derive(Clone, PartialEq, Eq)]
pub struct Cover {
    /// The image file.
    pub data: Vec<u8>,
    /// The format according to the data. The tag's label is often wrong.
    pub format: ImageFormat,
}

impl Cover {
    /// Larger pictures are ignored.
    pub const BYTES_MAX: usize = 16 << 20;
}

impl fmt::Debug for Cover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} of {} bytes", self.format, self.data.len())
    }
}

/// The format of an image file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImageFormat {
    /// JPEG.
    Jpeg,
    /// PNG.
    Png,
    /// GIF.
    Gif,
    /// Windows bitmap.
    Bmp,
    /// TIFF.
    Tiff,
    /// WebP.
    Webp,
}

impl ImageFormat {
    fn sniff(data: &[u8]) -> Option<Self> {
        match data {
            [0xff, 0xd8, 0xff, ..] => Some(Self::Jpeg),
            [0x89, b'P', b'N', b'G', ..] => Some(Self::Png),
            [b'G', b'I', b'F', b'8', ..] => Some(Self::Gif),
            [b'B', b'M', ..] => Some(Self::Bmp),
            [b'I', b'I', 42, 0, ..] | [b'M', b'M', 0, 42, ..] => Some(Self::Tiff),
            [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => Some(Self::Webp),
            _ => None,
        }
    }
}

/// How well a picture serves as the cover. The best rank comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    Front,
    Other,
    AnyPicture,
}

/// A picture that can be the cover.
pub(crate) struct Candidate {
    pub rank: Rank,
    pub cover: Cover,
}

impl Candidate {
    /// `picture_type` is the number that ID3v2 and FLAC use. `None` for an icon, or for data that is unusable.
    pub(crate) fn new(picture_type: u8, data: &[u8]) -> Option<Self> {
        let rank = match picture_type {
            0 => Rank::Other,
            1 | 2 => return None,
            3 => Rank::Front,
            _ => Rank::AnyPicture,
        };
        let format = ImageFormat::sniff(data).filter(|_| data.len() <= Cover::BYTES_MAX)?;
        Some(Self { rank, cover: Cover { data: data.to_vec(), format } })
    }
}
