//! Lists the reasons why podcast directories would reject a feed.

use std::ops::RangeInclusive;

use autoradio_placement::mounts::visibility::{is_hidden, is_protected};

use crate::{Artwork, Feed, Image};

/// The sizes of a cover that Apple accepts.
const COVER_PIXELS: RangeInclusive<u32> = 1_400..=3_000;
const VALID_COVER: &str = "a square JPEG or PNG image of 1,400 to 3,000 pixels";

impl Feed<'_> {
    /// One line for each problem, with its fix. `cover` describes an uploaded [`Self::artwork`], if that is a readable
    /// JPEG or PNG image.
    #[must_use]
    pub fn problems(&self, cover: Option<Image>) -> Vec<String> {
        let (Self { catalog, mount, show, .. }, publishing) = (*self, &self.show.publishing);
        let checks = [
            (show.description.trim().is_empty(), "The show has no description. Add one."),
            (publishing.language.is_none(), "The feed has no language. Set one, such as en."),
            (publishing.category.is_none(), "The feed has no category. Set one, such as Music."),
            (self.author().is_none(), "The feed has no author. Set one, or give the mount a name."),
            (publishing.email.is_none(), "The feed has no email address, which Spotify needs. It becomes public."),
            (self.episodes().is_empty(), "The feed has no episode. Upload one, or wait for the next broadcast."),
            (is_hidden(catalog, mount), "The mount is hidden, so the feed asks directories not to list it."),
            (
                is_protected(catalog, mount),
                "The mount needs a login or a signed link, so directories cannot read the feed. \
                 Give listeners its address with their credentials.",
            ),
        ];
        let failed = checks.into_iter().filter(|(has_failed, _)| *has_failed).map(|(_, text)| text.to_owned());
        self.cover_problem(cover).into_iter().chain(failed).collect()
    }

    fn cover_problem(&self, cover: Option<Image>) -> Option<String> {
        let fault = match (self.artwork(), cover) {
            (None, _) => "The show has no cover".to_owned(),
            (Some(Artwork::Remote(_)), _) => "The cover is a URL, so its size was not checked".to_owned(),
            (Some(Artwork::File(name)), None) => format!("The cover {name} is not a readable JPEG or PNG image"),
            (Some(Artwork::File(_)), Some(Image { width, height, is_rgb, has_alpha })) => {
                let checks = [
                    (width != height, "not square"),
                    (width.min(height) < *COVER_PIXELS.start(), "too small"),
                    (width.max(height) > *COVER_PIXELS.end(), "too large"),
                    (!is_rgb, "not in RGB colours"),
                    (has_alpha, "transparent (it has an alpha channel)"),
                ];
                let failed: Vec<_> = checks.into_iter().filter(|it| it.0).map(|it| it.1).collect();
                if failed.is_empty() {
                    return None;
                }
                format!("The cover ({width} by {height} pixels) is {}", failed.join(" and "))
            }
        };
        Some(format!("{fault}. Upload {VALID_COVER}."))
    }
}
