//! Reads the reason for a refusal from a receiver's response. This module does no IO.

use autoradio_text::redact::HIDDEN;
use percent_encoding::percent_decode_str;
use serde_json::Value;
use url::Url;

/// The fields in which Telegram, Discord, ntfy, Mattermost and others give their reason.
const REASON_FIELDS: [&str; 4] = ["description", "message", "error", "detail"];
/// A shorter part of a URL, such as `api`, is no secret, and may be a word of the reason.
const SECRET_BYTES_MIN: usize = 6;

/// The reason in the body of a response, without the secrets of the URL. An HTML page has none.
pub(super) fn reason(body: &str, url: &Url) -> Option<String> {
    let text = match serde_json::from_str::<Value>(body) {
        Ok(json) if json.is_object() => {
            let reason = REASON_FIELDS.iter().find_map(|field| json[field].as_str()).unwrap_or(body);
            match json["parameters"]["migrate_to_chat_id"].as_i64() {
                Some(id) => format!("{reason}; add the alert again with the chat id {id}"),
                None => reason.to_owned(),
            }
        }
        _ => body.to_owned(),
    };
    let values = url.query().unwrap_or_default().split(['&', '=']);
    let parts = url.path().split(['/', ':']).chain(values).filter(|part| part.len() >= SECRET_BYTES_MIN);
    let secrets = parts.chain(url.password()).flat_map(|it| [it.into(), percent_decode_str(it).decode_utf8_lossy()]);
    let text = secrets.fold(text, |text, secret| text.replace(&*secret, HIDDEN));
    Some(text.trim().to_owned()).filter(|text| !text.is_empty() && !text.starts_with('<'))
}

/// Whether a heartbeat was ignored despite the status 200. healthchecks.io then adds the reason to its `OK`.
pub(super) fn is_ignored_heartbeat(body: &str) -> bool {
    body.trim().starts_with("OK (")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_is_quoted_without_the_secrets_of_the_url() {
        let url = Url::parse("https://me:pw@chat.test/bot12:AAsecret/sendMessage?key=k%2Fsecret").unwrap();
        let reason = |body| reason(body, &url);
        let moved = r#"{"ok":false,"description":"group was upgraded","parameters":{"migrate_to_chat_id":-1001}}"#;
        assert_eq!(reason(moved).unwrap(), "group was upgraded; add the alert again with the chat id -1001");
        assert_eq!(reason("channel_is_archived\n").unwrap(), "channel_is_archived");
        assert!(!reason("Cannot POST /bot12:AAsecret with k/secret").unwrap().contains("secret"));
        assert_eq!([reason(""), reason("<html>Bad Gateway</html>")], [None, None]);
    }

    #[test]
    fn only_a_qualified_ok_fails_a_heartbeat() {
        assert_eq!(
            ["OK", "OK (not found)", "OK (rate limited)", "{}"].map(is_ignored_heartbeat),
            [false, true, true, false]
        );
    }
}
