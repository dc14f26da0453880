//! Renders the schedule's page for frames, and the code with which a website embeds the player or the schedule.

use autoradio_icy::xml::escaped;
use maud::{DOCTYPE, Html, html};

use super::{
    broadcast::{Stream, query_value},
    color::Color,
    language::{Language, Words, fill},
    markup::{copy_field, shared_head, status_line},
    schedule::week::Week,
};

/// How often the embedded schedule refreshes itself. It has no songs, so it changes less often than the public page.
const POLL_INTERVAL_S: u32 = 60;

/// The page for a frame. `week` is `None` if the mount is not listed.
pub(crate) fn schedule_page(week: Option<&Week<'_>>, base: &str, language: Language, color: Option<Color>) -> String {
    let words = language.words();
    let title =
        week.map_or_else(|| words.schedule.clone(), |it| fill(&words.schedule_of, &[("name", &it.source.name)]));
    let page = html! {
        (DOCTYPE)
        html lang=(language.code()) {
            head { (shared_head(&title, color)) link rel="icon" href="data:,"; }
            body.embedded data-poll-s=(POLL_INTERVAL_S) {
                main id="page" {
                    @if let Some(week) = week {
                        (week.render(&title, base))
                    } @else {
                        p.notice { (words.missing) }
                    }
                }
                (status_line(words))
            }
        }
    };
    page.into_string()
}

/// The public page's panel with the codes. `has_shows` adds the code for the schedule.
pub(super) fn codes(stream: &Stream<'_>, has_shows: bool, base: &str, words: &Words) -> Html {
    let iframe = |path: &str, title: &str, size: &str| {
        let (mount, title) = (query_value(stream.mount.as_str()), escaped(title));
        format!(
            r#"<iframe src="{base}{path}?mount={mount}" title="{title}" {size} style="border: 0; max-width: 100%"></iframe>"#
        )
    };
    let size = match stream.resolution {
        Some(_) => r#"width="640" height="456" allowfullscreen"#,
        None => r#"width="400" height="96""#,
    };
    html! {
        section.panel aria-labelledby="embed" {
            h2 id="embed" { (words.embed) }
            p.muted { (words.embed_hint) }
            (copy_field(&iframe("/player.html", &stream.name, size), &words.copy_embed, words))
            @if has_shows {
                @let title = fill(&words.schedule_of, &[("name", &stream.name)]);
                @let code = iframe("/api/schedule.html", &title, r#"width="640" height="480""#);
                div.stream { h3 { (words.embed_schedule) } (copy_field(&code, &words.copy_schedule_embed, words)) }
            }
        }
    }
}
