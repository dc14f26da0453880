//! The part of the public page in which listeners search and request. `web/requests.js` shows it, and fills it.

use maud::{Html, html};

use super::listing::PHRASE_CHARS_MAX;
use crate::rules::{language::Words, stations::Station};

pub(crate) fn render(station: &Station, words: &Words) -> Html {
    html! {
        section.panel.requests aria-labelledby="requests" data-station=(station.id) hidden {
            div.heading {
                h2 id="requests" { (words.request_heading) }
                form role="search" aria-label=(words.request_search) {
                    input type="search" name="song" aria-label=(words.request_search)
                        placeholder=(words.request_search_hint) maxlength=(PHRASE_CHARS_MAX);
                    button { (words.search) }
                }
            }
            p.muted.summary role="status" tabindex="-1" {}
            ol.results {}
            nav.row aria-label=(words.pages_of_songs) hidden {
                button type="button" name="previous" { (words.previous_page) }
                button type="button" name="next" { (words.next_page) }
            }
            (row_template(words))
        }
    }
}

/// The attributes hold the script's messages.
fn row_template(words: &Words) -> Html {
    html! {
        template data-matches=(words.request_matches) data-page=(words.page_of) data-none=(words.request_none)
            data-requested=(words.requested) data-accepted=(words.request_accepted) data-closed=(words.request_closed)
            data-unknown=(words.request_unknown) data-duplicate=(words.request_duplicate)
            data-playing=(words.request_playing) data-recent=(words.request_recent) data-soon=(words.request_too_soon)
            data-many=(words.request_too_many) data-full=(words.request_full) data-denied=(words.request_denied)
            data-failed=(words.request_failed) {
            li {
                div.text { p.title dir="auto" {} p.artist dir="auto" {} }
                button type="button" name="request" { (words.request_button) }
                p.outcome role="status" {}
            }
        }
    }
}
