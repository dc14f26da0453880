//! Reads the size and the colour model of a JPEG or PNG image from its header.

const PNG_START: &[u8] = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR";
const JPEG_START: &[u8] = b"\xff\xd8";

/// The properties of an image that podcast directories check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Image {
    /// The width in pixels.
    pub width: u32,
    /// The height in pixels.
    pub height: u32,
    /// False for greyscale and CMYK.
    pub is_rgb: bool,
    /// Whether it has an alpha channel.
    pub has_alpha: bool,
}

impl Image {
    /// `None` if `data` is not the start of a JPEG or PNG image, or ends before the size.
    #[must_use]
    pub fn parse(data: &[u8]) -> Option<Self> {
        match data.strip_prefix(PNG_START) {
            Some(header) => Self::of_png(header),
            None => Self::of_jpeg(data.strip_prefix(JPEG_START)?),
        }
    }

    fn of_png(header: &[u8]) -> Option<Self> {
        let number = |at: usize| Some(u32::from_be_bytes(*header.get(at..)?.first_chunk()?));
        // Bit 1 of the colour type is set for RGB, RGBA and palettes, and bit 2 for an alpha channel.
        let colours = header.get(9)?;
        Some(Self { width: number(0)?, height: number(4)?, is_rgb: colours & 2 != 0, has_alpha: colours & 4 != 0 })
    }

    fn of_jpeg(mut rest: &[u8]) -> Option<Self> {
        loop {
            let number = |at: usize| Some(u16::from_be_bytes(*rest.get(at..)?.first_chunk()?));
            let skipped = match rest {
                // Padding before a marker.
                [0xff, 0xff, ..] => 1,
                // A start of frame. The other three markers in this range are not.
                [0xff, marker @ 0xc0..=0xcf, ..] if !matches!(marker, 0xc4 | 0xc8 | 0xcc) => {
                    let is_rgb = *rest.get(9)? == 3;
                    return Some(Self {
                        width: number(7)?.into(),
                        height: number(5)?.into(),
                        is_rgb,
                        has_alpha: false,
                    });
                }
                [0xff, ..] => 2 + usize::from(number(2)?),
                _ => return None,
            };
            rest = rest.get(skipped..)?;
        }
    }
}
