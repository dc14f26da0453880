//! The parameters of the public page.

use autoradio_icy::head::{RequestHead, first_chars};
use autoradio_machine::UniqueId;

use super::{broadcast::query_value, language::Language};

/// Longer parameters are truncated. No mount has a longer name.
pub(super) const PARAMETER_CHARS_MAX: usize = 256;

/// Everything in a request that changes the page.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Query {
    /// `mount`: the mount to show at the top.
    pub(crate) mount: Option<String>,
    /// Whether `station` named the mount. The page then shows no other station.
    pub(crate) is_own_page: bool,
    /// `q`: words that a listed station must contain.
    pub(crate) search: String,
    /// `page`: the page of stations, counted from 1.
    pub(crate) page: usize,
    /// `show`: the show whose episodes are listed.
    pub(crate) show: Option<UniqueId>,
    /// `episodes`: the page of episodes, counted from 1.
    pub(crate) episodes_page: usize,
    pub(crate) language: Language,
    /// Whether `lang` chose the language. Links then pass it on.
    pub(crate) has_language: bool,
}

impl Query {
    pub(crate) fn of(head: &RequestHead) -> Self {
        let text = |name| head.parameter(name).map(|text| first_chars(text.trim(), PARAMETER_CHARS_MAX).to_owned());
        let page = |name| text(name).and_then(|page| page.parse().ok()).unwrap_or(1);
        let [mount, station] = ["mount", "station"].map(|name| text(name).filter(|mount| !mount.is_empty()));
        Self {
            is_own_page: station.is_some(),
            mount: station.or(mount),
            search: text("q").unwrap_or_default(),
            page: page("page"),
            show: text("show").and_then(|id| id.parse().ok()),
            episodes_page: page("episodes"),
            language: Language::of(head),
            has_language: head.parameter("lang").and_then(Language::named).is_some(),
        }
    }

    /// A query that selects only this mount, in the same language.
    pub(super) fn only(&self, mount: Option<&str>) -> Self {
        Self {
            mount: mount.map(Into::into),
            is_own_page: self.is_own_page,
            language: self.language,
            has_language: self.has_language,
            ..Self::default()
        }
    }

    /// The relative URL of the page.
    pub(super) fn url(&self) -> String {
        let name = if self.is_own_page { "station" } else { "mount" };
        let parameters = [
            self.mount.as_ref().map(|mount| format!("{name}={}", query_value(mount))),
            (!self.search.is_empty()).then(|| format!("q={}", query_value(&self.search))),
            (self.page > 1).then(|| format!("page={}", self.page)),
            self.show.map(|id| format!("show={id}")),
            (self.episodes_page > 1).then(|| format!("episodes={}", self.episodes_page)),
            self.has_language.then(|| format!("lang={}", self.language.code())),
        ];
        let query = parameters.into_iter().flatten().collect::<Vec<_>>().join("&");
        if query.is_empty() { "/".to_owned() } else { format!("/?{query}") }
    }
}
