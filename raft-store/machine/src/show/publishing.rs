//! The settings with which a show's episodes are published.

use std::ops::RangeInclusive;

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

use crate::mount::{check_long_duration, check_text, is_default};

/// The top-level categories of Apple's podcast directory.
const CATEGORIES: [&str; 19] = [
    "Arts",
    "Business",
    "Comedy",
    "Education",
    "Fiction",
    "Government",
    "Health & Fitness",
    "History",
    "Kids & Family",
    "Leisure",
    "Music",
    "News",
    "Religion & Spirituality",
    "Science",
    "Society & Culture",
    "Sports",
    "Technology",
    "True Crime",
    "TV & Film",
];

/// How a show's episodes are published. By default they are not, because streaming licences do not cover that.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Publishing {
    /// Whether the public page plays the episodes.
    #[serde(skip_serializing_if = "is_default")]
    pub listen_again: bool,
    /// Whether the show has a podcast feed.
    #[serde(skip_serializing_if = "is_default")]
    pub podcast: bool,
    /// How long an episode is public, from the end of its broadcast. `None` selects the default.
    #[serde(skip_serializing_if = "is_default")]
    pub expire_s: Option<u32>,
    /// The feed's author. `None` means the stream's name.
    #[serde(skip_serializing_if = "is_default")]
    pub author: Option<String>,
    /// The feed's language, such as `en` or `pt-br`.
    #[serde(skip_serializing_if = "is_default")]
    pub language: Option<String>,
    /// The feed's category, as Apple spells it.
    #[serde(skip_serializing_if = "is_default")]
    pub category: Option<String>,
    /// Whether the feed is marked as explicit.
    #[serde(skip_serializing_if = "is_default")]
    pub explicit: bool,
}

impl Publishing {
    /// The valid values of `expire_s`: one minute to ten years.
    pub const EXPIRE_S: RangeInclusive<u32> = 60..=3_650 * 86_400;
    /// The US statutory licence allows an archived programme to stay online for two weeks.
    pub const EXPIRE_DEFAULT_S: u32 = 14 * 86_400;

    /// Whether episodes are public in any way.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.listen_again || self.podcast
    }

    /// The expiry that is in force, in milliseconds.
    #[must_use]
    pub fn expire_ms(&self) -> u64 {
        u64::from(self.expire_s.unwrap_or(Self::EXPIRE_DEFAULT_S)) * 1_000
    }

    /// Apple's spelling of a category. Case is ignored, and "and" may stand for "&".
    pub fn category_named(text: &str) -> Result<&'static str, InvalidValue> {
        let text = text.trim().to_lowercase().replace(" and ", " & ");
        let found = CATEGORIES.into_iter().find(|category| category.eq_ignore_ascii_case(&text));
        found.ok_or_else(|| invalid!("the category must be one of: {}", CATEGORIES.join(", ")))
    }

    pub(super) fn check(&self) -> Result<(), InvalidValue> {
        check_long_duration("expire_s", self.expire_s, Self::EXPIRE_S)?;
        check_text("author", self.author.as_deref())?;
        if self.language.as_deref().is_some_and(|language| !is_language(language)) {
            return Err("the language must be an ISO 639 code, such as en, de or pt-br".into());
        }
        match self.category.as_deref() {
            Some(given) if Self::category_named(given)? != given => Err("the category's case is wrong".into()),
            _ => Ok(()),
        }
    }
}

fn is_language(text: &str) -> bool {
    let (language, region) = text.split_once('-').unwrap_or((text, "xx"));
    let is_code = |code: &str, max: usize| (2..=max).contains(&code.len()) && code.chars().all(char::is_alphanumeric);
    text.is_ascii() && is_code(language, 3) && !language.contains(char::is_numeric) && is_code(region, 4)
}
