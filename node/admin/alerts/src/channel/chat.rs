//! The requests of the channels that use HTTP POST. Titles and names stay text in all of them (invariant 9).

use autoradio_machine::{Alert, Channel};
use serde_json::json;
use url::Url;

use crate::rules::{Message, Phase, shortened};

/// Discord accepts 2,000 characters, and the other services more.
const CHARS_MAX: usize = 1_990;

/// The URL for a bot's token, which has the form `123456:ABC-def`.
pub(super) fn telegram_url(token: &str) -> Option<String> {
    let (bot, secret) = token.split_once(':').filter(|(bot, secret)| !bot.is_empty() && !secret.is_empty())?;
    let is_token = bot.bytes().all(|byte| byte.is_ascii_digit())
        && secret.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    is_token.then(|| format!("https://api.telegram.org/bot{token}/sendMessage"))
}

/// Returns the media type and the body, and adds any parameters to `url`.
pub(super) fn request(alert: &Alert, message: &Message, url: &mut Url) -> (&'static str, String) {
    // Mattermost and Telegram have no switch for mentions. A zero-width space after the @ prevents them.
    let text = format!("{}\n{}", message.title, message.text).replace('@', "@\u{200b}");
    let short = |text: &str| shortened(text, CHARS_MAX);
    let body = match alert.channel {
        Channel::Ntfy => {
            let (priority, tag) = match message.phase {
                Phase::Firing => ("high", "warning"),
                Phase::Resolved | Phase::Test => ("default", "white_check_mark"),
            };
            // Unlike headers, parameters can hold any text.
            url.query_pairs_mut().extend_pairs([("title", &*message.title), ("priority", priority), ("tags", tag)]);
            return ("text/plain; charset=utf-8", message.text.clone());
        }
        Channel::Slack => json!({"text": with_entities(&short(&text)), "mrkdwn": false, "unfurl_links": false}),
        Channel::Mattermost => json!({"text": with_entities(&with_backslashes(&short(&text), ""))}),
        Channel::Discord => {
            json!({"content": short(&with_backslashes(&text, "<>")), "allowed_mentions": {"parse": []}})
        }
        Channel::Telegram => {
            json!({"chat_id": alert.to.first(), "text": short(&text), "disable_web_page_preview": true})
        }
        Channel::Json | Channel::Mail | Channel::Heartbeat => json!(message),
    };
    ("application/json", body.to_string())
}

/// Escapes the characters with which Slack and Mattermost write mentions and links.
fn with_entities(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Escapes Markdown's characters, and those in `more`.
fn with_backslashes(text: &str, more: &str) -> String {
    let escape = |c: char| ("\\*_~`|[]#".contains(c) || more.contains(c)).then_some('\\').into_iter().chain([c]);
    text.chars().flat_map(escape).collect()
}

#[cfg(test)]
mod tests {
    use autoradio_placement::example::Example;
    use serde_json::Value;

    use super::*;

    fn send(channel: Channel, text: &str) -> (Url, String) {
        let alert = Alert { channel, to: vec!["-100".into()], ..Alert::default() };
        let message =
            Message { title: "T&ö".into(), text: text.into(), ..Message::test(&Example::nodes(1).view, &alert, 0) };
        let mut url = Url::parse("http://a.test/topic").unwrap();
        let (_, body) = request(&alert, &message, &mut url);
        (url, body)
    }

    fn json_of(channel: Channel, text: &str) -> Value {
        serde_json::from_str(&send(channel, text).1).unwrap()
    }

    #[test]
    fn title_cannot_mention_or_link() {
        let title = "@all <!here> <@1> [a](b) &#64;x";
        let slack = "T&amp;ö\n@\u{200b}all &lt;!here&gt; &lt;@\u{200b}1&gt; [a](b) &amp;#64;x";
        assert_eq!(json_of(Channel::Slack, title), json!({"text": slack, "mrkdwn": false, "unfurl_links": false}));
        let mattermost = "T&amp;ö\n@\u{200b}all &lt;!here&gt; &lt;@\u{200b}1&gt; \\[a\\](b) &amp;\\#64;x";
        assert_eq!(json_of(Channel::Mattermost, title), json!({"text": mattermost}));
        let discord = "T&ö\n@\u{200b}all \\<!here\\> \\<@\u{200b}1\\> \\[a\\](b) &\\#64;x";
        assert_eq!(json_of(Channel::Discord, title), json!({"content": discord, "allowed_mentions": {"parse": []}}));
        let telegram = json!({"chat_id": "-100", "text": "T&ö\n@\u{200b}all", "disable_web_page_preview": true});
        assert_eq!(json_of(Channel::Telegram, "@all"), telegram);
    }

    #[test]
    fn discord_gets_at_most_2000_characters() {
        let body = json_of(Channel::Discord, &"*".repeat(1_500));
        assert!(body["content"].as_str().unwrap().chars().count() <= 2_000);
    }

    #[test]
    fn ntfy_gets_plain_text() {
        let (url, body) = send(Channel::Ntfy, "a\nb");
        assert_eq!((url.query(), &*body), (Some("title=T%26%C3%B6&priority=default&tags=white_check_mark"), "a\nb"));
    }

    #[test]
    fn only_a_token_is_expanded() {
        assert_eq!(telegram_url("12:a-B_3").unwrap(), "https://api.telegram.org/bot12:a-B_3/sendMessage");
        assert_eq!([telegram_url("http://a.test/"), telegram_url("12:a/b")], [None, None]);
    }
}
