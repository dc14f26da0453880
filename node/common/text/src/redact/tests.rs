use proptest::prelude::*;
use serde_json::json;

use super::*;

#[test]
fn every_secret_part_of_a_url_is_hidden() {
    for (given, marked, bare) in [
        (
            "https://u:SECRET@a.test:8443/live?token=SECRET#SECRET",
            "https://…@a.test:8443/live?…",
            "https://a.test:8443/live",
        ),
        ("http://SECRET@[::1]:80/a", "http://…@[::1]:80/a", "http://[::1]:80/a"),
        ("http://a.test?SECRET", "http://a.test?…", "http://a.test"),
        ("http://a.test/x#SECRET", "http://a.test/x#…", "http://a.test/x"),
        ("http://a.test/x;sid=SECRET", "http://a.test/x;…", "http://a.test/x"),
        ("http://a.test/x?mail=a@b&key=SECRET", "http://a.test/x?…", "http://a.test/x"),
        ("//u:SECRET@a.test/", "//…@a.test/", "//a.test/"),
        ("u:SECRET@a.test/x", "…@a.test/x", "a.test/x"),
        ("/x?pass=SECRET", "/x?…", "/x"),
        // Passwords that were not percent-encoded, or were cut off.
        ("http://u:SEC@RET@a.test/x", "http://…@a.test/x", "http://a.test/x"),
        ("http://u:SEC/RET@a.test/x", "http://…@a.test/x", "http://a.test/x"),
        ("http://u:S@EC/RET@a.test/x", "http://…@a.test/x", "http://a.test/x"),
        ("http://u:SEC#RET@a.test/x", "http://…", "http://…"),
        ("http://u:SECRET", "http://…", "http://…"),
        ("http://proxy.test/http://u:SECRET@a.test/", "http://…@a.test/", "http://a.test/"),
    ] {
        assert_eq!((url(given).as_str(), bare_url(given).as_str()), (marked, bare));
        assert_eq!(url(marked), marked);
    }
    assert_eq!(origin("https://u:SECRET@chat.test:8443/hooks/SECRET?SECRET"), "https://chat.test:8443");
}

#[test]
fn urls_without_secrets_are_unchanged() {
    for given in ["", "/a:b@c", "http://a.test:8000/;stream.mp3", "https://a.test/@anna", "http://[::1]/é…"] {
        assert_eq!((url(given).as_str(), bare_url(given).as_str(), is_redacted(given)), (given, given, false));
    }
}

#[test]
fn redacted_urls_are_recognized() {
    for given in ["http://…@a.test/x?t=1", "http://a.test/x?…", "http://a.test/x#…", "http://a.test/?%E2%80%A6"] {
        assert!(is_redacted(given), "{given}");
    }
}

#[test]
fn urls_in_a_message_are_redacted_and_the_rest_is_kept() {
    assert_eq!(
        urls_in(r#"http://u:p@a.test/: refused; see ("https://b.test/?k=v"), {\"u\":\"http://c.test#f\"}"#),
        r#"http://…@a.test/: refused; see ("https://b.test/?…"), {\"u\":\"http://c.test#…\"}"#
    );
    for text in ["write http://HOST:PORT or https://", "a=http://a:2380,b=http://b:2380; a@b?", "://:://"] {
        assert_eq!(urls_in(text), text);
    }
}

#[test]
fn secret_fields_are_hidden_at_any_depth() {
    let mut value = json!({"Token": 7, "hash": null, "relay": {"urls": ["http://a.test/?k=v"], "allow_private": true}});
    json("", &mut value);
    let relay = json!({"urls": ["http://a.test/?…"], "allow_private": true});
    assert_eq!(value, json!({"Token": HIDDEN, "hash": null, "relay": relay}));
}

proptest! {
    #[test]
    fn no_password_or_query_survives(password in "[Z0-9@:;=!$&'()*+,%]{0,12}", query in "[Z@:/?#;=&']{0,12}") {
        let given = format!("http://user:Z{password}@a.test/live?Z{query}Z");
        for shown in [url(&given), bare_url(&given), origin(&given), urls_in(&format!("at {given}, twice"))] {
            prop_assert!(!shown.contains('Z') && shown.contains("a.test"), "{shown}");
        }
    }

    #[test]
    fn any_text_can_be_redacted(text in "(://|[a1é@:/?#;=\\[\\] .\"]){0,20}") {
        prop_assert_eq!(urls_in(&text).matches(' ').count(), text.matches(' ').count());
        prop_assert!(bare_url(&text).len() <= text.len() + MARK.len());
    }
}
