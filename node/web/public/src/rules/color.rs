//! Derives the public page's colours from the one that the owner chose, so that text is readable with any choice.

use std::fmt;

/// The contrast that WCAG's level AA requires for normal text.
const CONTRAST_MIN: f64 = 4.5;
const BLACK: Color = Color([0; 3]);
const WHITE: Color = Color([0xff; 3]);
/// The backgrounds in `page.css` that give a link the least contrast, in the light and the dark scheme.
const LIGHT_BACKGROUND: Color = Color([0xf0, 0xf0, 0xf5]);
const DARK_BACKGROUND: Color = Color([0x25, 0x25, 0x31]);

/// A colour in sRGB. It is displayed as `#rrggbb`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Color([u8; 3]);

impl fmt::Display for Color {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [red, green, blue] = self.0;
        write!(f, "#{red:02x}{green:02x}{blue:02x}")
    }
}

impl Color {
    /// Parses six hexadecimal digits, which may follow a `#`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let is_valid = |digits: &&str| digits.len() == 6 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        let digits = Some(text.strip_prefix('#').unwrap_or(text)).filter(is_valid)?;
        let [_, channels @ ..] = u32::from_str_radix(digits, 16).ok()?.to_be_bytes();
        Some(Self(channels))
    }

    /// The colour whose style sheet has this file name.
    pub(crate) fn of_style_sheet(file: &str) -> Option<Self> {
        Self::parse(file.strip_prefix("color-")?.strip_suffix(".css")?)
    }

    pub(crate) fn style_sheet_path(self) -> String {
        format!("/static/public/color-{}.css", self.to_string().trim_start_matches('#'))
    }

    /// The rules that replace the default colours of `page.css`.
    pub(crate) fn style_sheet(self) -> String {
        let (light, dark, text) = (self.on_light(), self.on_dark(), self.text());
        // The player's background moves away from the text's colour, which can only add contrast.
        let player = if text == WHITE { "#0003" } else { "#fff6" };
        format!(
            ":root {{ --accent: {light}; }}\n\
             @media (prefers-color-scheme: dark) {{ :root {{ --accent: {dark}; }} }}\n\
             .hero {{ --hero: {self}; --hero-text: {text}; --hero-player: {player}; --muted: {text}; --on-air: {text}; }}\n\
             .backdrop {{ display: none; }}\n"
        )
    }

    /// The nearest shade that is readable on a light background.
    pub(crate) fn on_light(self) -> Self {
        self.readable_on(LIGHT_BACKGROUND)
    }

    fn on_dark(self) -> Self {
        self.readable_on(DARK_BACKGROUND)
    }

    /// Black or white, whichever is more readable on this colour.
    fn text(self) -> Self {
        if self.contrast(WHITE) >= self.contrast(BLACK) { WHITE } else { BLACK }
    }

    fn readable_on(self, background: Self) -> Self {
        let limit = background.text();
        let mut shades = (0..=100).map(|percent| self.mixed(limit, percent));
        shades.find(|shade| shade.contrast(background) >= CONTRAST_MIN).unwrap_or(limit)
    }

    fn mixed(self, other: Self, percent: u16) -> Self {
        Self(std::array::from_fn(|channel| {
            let sum = u16::from(self.0[channel]) * (100 - percent) + u16::from(other.0[channel]) * percent;
            u8::try_from(sum / 100).unwrap_or(u8::MAX)
        }))
    }

    /// The contrast ratio as WCAG 2 defines it: 1 to 21.
    fn contrast(self, other: Self) -> f64 {
        let [own, other] = [self, other].map(|color| color.luminance() + 0.05);
        own.max(other) / own.min(other)
    }

    fn luminance(self) -> f64 {
        let [red, green, blue] = self.0.map(|channel| {
            let value = f64::from(channel) / 255.0;
            if value <= 0.04045 { value / 12.92 } else { ((value + 0.055) / 1.055).powf(2.4) }
        });
        0.2126 * red + 0.7152 * green + 0.0722 * blue
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_readable_with_every_color() {
        assert!((Color([0x76; 3]).contrast(WHITE) - 4.54).abs() < 0.01, "the lightest grey that passes on white");
        for digits in 0..16 * 16 * 16_u16 {
            let color = Color([8, 4, 0].map(|shift| u8::try_from((digits >> shift) & 15).unwrap() * 17));
            let pairs =
                [(color.text(), color), (color.on_light(), LIGHT_BACKGROUND), (color.on_dark(), DARK_BACKGROUND)];
            assert!(pairs.iter().all(|(text, background)| text.contrast(*background) >= CONTRAST_MIN), "{color}");
        }
    }

    #[test]
    fn readable_color_is_kept() {
        let color = Color::of_style_sheet("color-4f3fd0.css").unwrap();
        assert_eq!((color.on_light(), color.style_sheet_path()), (color, "/static/public/color-4f3fd0.css".into()));
        assert_eq!(["", "#+4f3fd", "#4f3fd0;", "red"].map(Color::parse), [None; 4]);
    }
}
