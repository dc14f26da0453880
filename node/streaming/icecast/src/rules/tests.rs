use std::sync::Arc;

use autoradio_machine::BanTarget;
use autoradio_placement::example::{self, name};

use super::*;

fn config() -> IcecastConfig {
    IcecastConfig {
        has_access_log: false,
        hostname: "host1.radio.test".into(),
        admin: "admin@radio.test".into(),
        dialect: Dialect::V24,
        has_directory: true,
        login_password: "l0gin".into(),
        bind: Some(IpAddr::from([192, 0, 2, 1])),
        port: 8000,
        source_password: "s3cret&<".into(),
        admin_password: "adm1n".into(),
        relay_password: "r3lay".into(),
        max_clients: 500,
        source_timeout_s: 60,
        http_address: Some(([127, 0, 0, 1], 80).into()),
        base_dir: "/usr/share/icecast2".into(),
        log_dir: "/var/lib/autoradio/icecast".into(),
        web_root: "/usr/share/icecast2/web".into(),
        admin_root: "/usr/share/icecast2/admin".into(),
    }
}

fn catalog(mounts: impl IntoIterator<Item = (MountName, Arc<Mount>)>) -> Catalog {
    let mut catalog = Catalog::default();
    catalog.mounts.extend(mounts);
    catalog
}

#[test]
fn the_whole_file() {
    let mut live = example::mount();
    live.title = Some("Tom & \"Jerry\" <live>".into());
    live.genre = Some("talk]]>\u{1}\u{0}".into());
    live.url = Some("https://radio.test/?a=1&b=2".into());
    live.burst_ms = Some(4_000);
    live.public = true;
    live.max_listeners = Some(20);
    let mounts = [(name("/z'é.ogg"), Arc::new(example::mount())), (name("/a&b.mp3"), Arc::new(live))];
    let mounts = catalog(mounts);
    let rates = [(name("/a&b.mp3"), 128_000)].into();
    let relays = [name("/z'é.ogg")].into();
    let text = icecast_xml(&config(), &mounts, &rates, &relays);
    insta::assert_snapshot!(text);
    assert_eq!(text, icecast_xml(&config(), &mounts, &rates, &relays));
    let without_http = icecast_xml(&IcecastConfig { http_address: None, ..config() }, &mounts, &rates, &relays);
    assert!(!without_http.contains("relay>") && !without_http.contains("fallback"));
}

#[test]
fn with_sources_in_both_dialects() {
    let mut mounts = catalog([(name("/a&b.mp3"), Arc::new(example::mount()))]);
    mounts.bans.insert(BanTarget::user_agent("ripper").unwrap(), Arc::default());
    let [old, new] = ["Icecast 2.4.4", "Icecast 2.5.0"].map(|version| {
        let config = IcecastConfig { dialect: Dialect::of(version), ..config() };
        icecast_xml(&config, &mounts, &BTreeMap::new(), &[name("/a&b.mp3")].into())
    });
    assert_ne!(config_marker(&old), config_marker(&new));
    insta::assert_snapshot!(old + &new);
    assert_eq!(
        ["Icecast 2.4.0-kh22", "", "Icecast 2.4.99.3"].map(Dialect::of),
        [Dialect::V24, Dialect::V24, Dialect::V25]
    );
}

#[test]
fn protected_mount_has_no_relay_and_its_inlet_stays_behind_the_alias() {
    let mounts = catalog([(name("/a"), Arc::new(Mount { private: true, public: true, ..example::mount() }))]);
    let text = icecast_xml(&config(), &mounts, &BTreeMap::new(), &[name("/a")].into());
    for absent in ["<relay>", "fallback", "<hidden>0", "<public>1", "directory"] {
        assert!(!text.contains(absent), "{absent} in {text}");
    }
    assert!(text.contains(r#"<alias source="/a" destination="/_stream/a"/>"#), "{text}");
}

#[test]
fn further_inlets_share_a_pattern_and_no_mount_name_is_one() {
    let paths = (0..20).map(|number| format!("/{number}")).chain(["/*[".into(), "/v/w/x/y/z".into()]);
    let mounts = catalog(paths.map(|path| (name(&path), Arc::new(example::mount()))));
    let text = icecast_xml(&config(), &mounts, &BTreeMap::new(), &BTreeSet::new());
    let names = text.split("<mount-name>").skip(1).filter_map(|rest| rest.split('<').next());
    let with_star: Vec<_> = names.filter(|name| name.contains('*')).collect();
    assert_eq!(with_star, [r"/_stream/\*\[", r"/\*\[", "/*", "/*/*", "/*/*/*", "/*/*/*/*/*"]);
}

#[test]
fn bursts() {
    assert_eq!(burst_bytes(None, Some(6_000_000)), 4 << 20);
    assert_eq!(burst_bytes(None, Some(128_000)), 65_536);
    assert_eq!(burst_bytes(Some(4_000), None), 65_536);
    assert_eq!(burst_bytes(Some(0), Some(128_000)), 0);
    assert_eq!(burst_bytes(Some(4_000), Some(128_000)), 65_536);
    assert_eq!(burst_bytes(Some(4_000), Some(131_000)), 65_536);
    assert_eq!(burst_bytes(Some(10_000), Some(128_000)), 262_144);
    assert_eq!(burst_bytes(Some(1), Some(1)), BURST_BYTES.0);
    assert_eq!(burst_bytes(Some(u32::MAX), Some(u64::MAX)), BURST_BYTES.1);
}

proptest::proptest! {
    /// An XML parser reads any user text back unchanged, apart from control characters.
    #[test]
    fn hostile_texts_are_read_back(title in "\\PC{0,40}", description in proptest::string::string_regex("(?s).{0,40}").unwrap()) {
        let mut settings = example::mount();
        settings.title = Some(title.clone());
        settings.description = Some(description.clone());
        let text = icecast_xml(&config(), &catalog([(name("/a"), Arc::new(settings))]), &BTreeMap::new(), &BTreeSet::new());
        let mut reader = quick_xml::Reader::from_str(&text);
        let (mut inside, mut found) = (String::new(), BTreeMap::<String, String>::new());
        loop {
            match reader.read_event().unwrap() {
                Event::Start(start) => inside = start.name().as_ref().to_owned(),
                Event::End(_) => inside.clear(),
                Event::Text(piece) => found.entry(inside.clone()).or_default().push_str(&piece),
                Event::GeneralRef(entity) => {
                    let reference = format!("&{};", &*entity);
                    found.entry(inside.clone()).or_default().push_str(&quick_xml::escape::unescape(&reference).unwrap());
                }
                Event::Eof => break,
                _ => {}
            }
        }
        let clean = |text: &str| text.chars().filter(|c| !autoradio_text::sanitize::is_unsafe(*c) && !matches!(c, '\u{fffe}' | '\u{ffff}')).collect::<String>();
        proptest::prop_assert_eq!(found.get("stream-name").cloned().unwrap_or_default(), clean(&title));
        proptest::prop_assert_eq!(found.get("stream-description").cloned().unwrap_or_default(), clean(&description));
    }
}
