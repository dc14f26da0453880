//! The settings with which a show's episodes are published.

use std::ops::RangeInclusive;

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

use crate::mount::{check_long_duration, check_text, is_default};

/// The categories of Apple's podcast directory, each with its subcategories.
const CATEGORIES: [(&str, &[&str]); 19] = [
    ("Arts", &["Books", "Design", "Fashion & Beauty", "Food", "Performing Arts", "Visual Arts"]),
    ("Business", &["Careers", "Entrepreneurship", "Investing", "Management", "Marketing", "Non-Profit"]),
    ("Comedy", &["Comedy Interviews", "Improv", "Stand-Up"]),
    ("Education", &["Courses", "How To", "Language Learning", "Self-Improvement"]),
    ("Fiction", &["Comedy Fiction", "Drama", "Science Fiction"]),
    ("Government", &[]),
    ("Health & Fitness", &["Alternative Health", "Fitness", "Medicine", "Mental Health", "Nutrition", "Sexuality"]),
    ("History", &[]),
    ("Kids & Family", &["Education for Kids", "Parenting", "Pets & Animals", "Stories for Kids"]),
    (
        "Leisure",
        &["Animation & Manga", "Automotive", "Aviation", "Crafts", "Games", "Hobbies", "Home & Garden", "Video Games"],
    ),
    ("Music", &["Music Commentary", "Music History", "Music Interviews"]),
    (
        "News",
        &[
            "Business News",
            "Daily News",
            "Entertainment News",
            "News Commentary",
            "Politics",
            "Sports News",
            "Tech News",
        ],
    ),
    (
        "Religion & Spirituality",
        &["Buddhism", "Christianity", "Hinduism", "Islam", "Judaism", "Religion", "Spirituality"],
    ),
    (
        "Science",
        &[
            "Astronomy",
            "Chemistry",
            "Earth Sciences",
            "Life Sciences",
            "Mathematics",
            "Natural Sciences",
            "Nature",
            "Physics",
            "Social Sciences",
        ],
    ),
    ("Society & Culture", &["Documentary", "Personal Journals", "Philosophy", "Places & Travel", "Relationships"]),
    (
        "Sports",
        &[
            "Baseball",
            "Basketball",
            "Cricket",
            "Fantasy Sports",
            "Football",
            "Golf",
            "Hockey",
            "Rugby",
            "Running",
            "Soccer",
            "Swimming",
            "Tennis",
            "Volleyball",
            "Wilderness",
            "Wrestling",
        ],
    ),
    ("Technology", &[]),
    ("True Crime", &[]),
    ("TV & Film", &["After Shows", "Film History", "Film Interviews", "Film Reviews", "TV Reviews"]),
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
    /// The feed's category or subcategory, as Apple spells it.
    #[serde(skip_serializing_if = "is_default")]
    pub category: Option<String>,
    /// Whether the feed is marked as explicit.
    #[serde(skip_serializing_if = "is_default")]
    pub explicit: bool,
    /// The owner's address in the feed, to which Spotify sends its code.
    #[serde(skip_serializing_if = "is_default")]
    pub email: Option<String>,
    /// The `podcast:guid` that the podcast had at an earlier host.
    #[serde(skip_serializing_if = "is_default")]
    pub guid: Option<String>,
    /// The URL of the feed at a later host.
    #[serde(skip_serializing_if = "is_default")]
    pub moved_to: Option<String>,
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

    /// The expiry that is in force, in milliseconds. By default, a podcast's episodes stay.
    #[must_use]
    pub fn expire_ms(&self) -> u64 {
        let default_s = (!self.podcast).then_some(Self::EXPIRE_DEFAULT_S);
        self.expire_s.or(default_s).map_or(u64::MAX, |expire_s| u64::from(expire_s) * 1_000)
    }

    /// Apple's spelling of a category. Case is ignored, and "and" may stand for "&".
    pub fn category_named(text: &str) -> Result<&'static str, InvalidValue> {
        let text = text.trim().to_lowercase().replace(" and ", " & ");
        let mut all = CATEGORIES.iter().flat_map(|(category, below)| below.iter().chain([category]));
        all.find(|category| category.eq_ignore_ascii_case(&text)).copied().ok_or_else(|| {
            let names = CATEGORIES.map(|(category, _)| category).join(", ");
            invalid!("the category must be one of: {names}; or one of Apple's subcategories, such as Music History")
        })
    }

    /// The category above the feed's, if that is a subcategory.
    #[must_use]
    pub fn parent_category(&self) -> Option<&'static str> {
        let own = self.category.as_deref()?;
        CATEGORIES.iter().find(|(_, below)| below.contains(&own)).map(|(category, _)| *category)
    }

    pub(super) fn check(&self) -> Result<(), InvalidValue> {
        check_long_duration("expire_s", self.expire_s, Self::EXPIRE_S)?;
        check_text("author", self.author.as_deref())?;
        for (name, text) in [("email", &self.email), ("moved_to", &self.moved_to)] {
            check_text(name, text.as_deref())?;
        }
        if self.email.as_deref().is_some_and(|email| !is_email(email)) {
            return Err(invalid!("the email must be one address, such as jazz@example.org").in_field("email"));
        }
        if self.guid.as_deref().is_some_and(|guid| !is_uuid(guid)) {
            return Err(invalid!("the guid must be the UUID from the earlier feed's podcast:guid").in_field("guid"));
        }
        if self.moved_to.as_deref().is_some_and(|url| !is_public_url(url)) {
            return Err(invalid!("moved_to must be the http or https URL of the new feed, without a login")
                .in_field("moved_to"));
        }
        if self.language.as_deref().is_some_and(|language| !is_language(language)) {
            return Err(invalid!("the language must be an ISO 639 code, such as en, de or pt-br").in_field("language"));
        }
        match self.category.as_deref() {
            Some(given) if Self::category_named(given)? != given => Err("the category's case is wrong".into()),
            _ => Ok(()),
        }
    }
}

fn is_email(text: &str) -> bool {
    let is_plain = |part: &str| !part.is_empty() && !part.contains(|c: char| c.is_whitespace() || "@,;<>".contains(c));
    text.split_once('@').is_some_and(|(user, host)| is_plain(user) && is_plain(host) && host.contains('.'))
}

fn is_uuid(text: &str) -> bool {
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12]) && text.chars().all(|c| c == '-' || c.is_ascii_hexdigit())
}

fn is_public_url(text: &str) -> bool {
    let host =
        text.strip_prefix("https://").or_else(|| text.strip_prefix("http://")).and_then(|it| it.split('/').next());
    host.is_some_and(|host| !host.is_empty() && !host.contains('@')) && !text.contains(char::is_whitespace)
}

fn is_language(text: &str) -> bool {
    let (language, region) = text.split_once('-').unwrap_or((text, "xx"));
    let is_code = |code: &str, max: usize| (2..=max).contains(&code.len()) && code.chars().all(char::is_alphanumeric);
    text.is_ascii() && is_code(language, 3) && !language.contains(char::is_numeric) && is_code(region, 4)
}
