use super::*;

fn address(text: &str) -> Address {
    text.parse().unwrap()
}

fn stream() -> Alias {
    Alias { mount: MountName::parse("/live.mp3").unwrap(), kind: Kind::Stream, show: None }
}

fn put(address: &Address, value: impl Into<Bytes>) -> Command {
    Command::Put(PutRequest { key: address.key(), value: value.into(), ..PutRequest::default() })
}

#[test]
fn address_keeps_its_text_and_has_one_key() {
    for text in ["/radio.mp3", ":8005/", "/", ":8010/a/b.m3u", "/hls/x/*", "/My Radio", "/api/station/1/public/x/*"] {
        assert_eq!(address(text).to_string(), text);
        assert_eq!(Address::from_key(&address(text).key()), Some(address(text)));
    }
    assert_eq!(address(":8005"), address(":8005/"));
    for other in ["autoradio/cluster/aliases/+80/a", "autoradio/cluster/aliases/any", "autoradio/cluster/domain"] {
        assert_eq!(Address::from_key(other.as_bytes()), None, "{other}");
    }
}

#[test]
fn bad_address_is_rejected_with_its_reason() {
    let long = format!("/{}", "x".repeat(255));
    for (text, reason) in [
        ("", "give a path"),
        ("radio.mp3", "give a path"),
        (":0/a", "1 to 65535"),
        (":65536/a", "1 to 65535"),
        (&long, "the limit is 255"),
        ("/*", "every path"),
        ("/a/*/b", "last part"),
        ("/a?x=1", "any query"),
        ("/a\n", "must not contain"),
        ("/a//b", "may be empty"),
        ("/a/../admin", "may be empty"),
        ("/admin/*", "uses /admin itself"),
        (":8000/status-json.xsl", "itself"),
        ("/player.js", "itself"),
        ("/api/v1/mounts", "itself"),
        ("/api/station/1/*", "itself"),
        ("/api/station/1/nowplaying", "itself"),
        ("/.well-known/acme-challenge/*", "itself"),
    ] {
        let error = text.parse::<Address>().unwrap_err().to_string();
        assert!(error.contains(reason), "{text}: {error}");
    }
}

#[test]
fn kind_must_suit_the_address_and_the_show() {
    let field = |text, kind, show| Alias { kind, show, ..stream() }.check(&address(text)).err()?.field();
    let show = Some(UniqueId(7));
    assert_eq!(field("/a", Kind::Feed, None), Some("show"));
    assert_eq!(field("/a", Kind::Stream, show), Some("show"));
    assert_eq!(field("/a", Kind::Episodes, show), Some("address"));
    assert_eq!(field(":8000/", Kind::Page, None), Some("address"));
    assert_eq!(field("/a/*", Kind::Episodes, show), None);
}

/// The stored form of feature level 9. Later releases must read it.
#[test]
fn stored_form_stays_readable() {
    let (key, value) =
        ("autoradio/cluster/aliases/8000/public/x/feed", r#"{"kind":"feed","mount":"/live.mp3","show":"ab"}"#);
    let (at, alias) =
        (address(":8000/public/x/feed"), Alias { kind: Kind::Feed, show: Some(UniqueId(0xab)), ..stream() });
    assert_eq!((at.key(), alias.to_json()), (key.into(), value.into()));
    assert_eq!(Alias::from_json(&at, value.as_bytes()), Ok(alias));
    for (kind, name) in Kind::NAMES {
        assert_eq!((serde_json::to_value(kind).unwrap(), kind.to_string()), (name.into(), name.into()));
    }
}

#[test]
fn write_needs_a_valid_value() {
    let (machine, at) = (Machine::default(), address("/old"));
    assert_eq!(machine.check_values(&put(&at, stream().to_json())), Ok(()));
    for bad in ["", r#"{"kind":"feed","mount":"/a"}"#, r#"{"kind":"stream","mount":"//other.test"}"#] {
        assert!(matches!(machine.check_values(&put(&at, bad)), Err(Refusal::Invalid { .. })), "{bad}");
    }
}

#[test]
fn aliases_and_their_ports_are_limited() {
    let mut machine = Machine::default();
    let is_full = |machine: &Machine, text| {
        matches!(machine.check_values(&put(&address(text), stream().to_json())), Err(Refusal::Full { .. }))
    };
    let entry = |text: String| (address(&text), Arc::new(stream()));
    machine.catalog.aliases.extend((1..=PORTS_MAX).map(|port| entry(format!(":{port}/a"))));
    assert!(is_full(&machine, ":9000/a") && !is_full(&machine, ":1/b"));
    machine.catalog.aliases.extend((PORTS_MAX..ALIASES_MAX).map(|number| entry(format!("/{number}"))));
    assert!(is_full(&machine, "/new") && !is_full(&machine, ":1/a"));
}
