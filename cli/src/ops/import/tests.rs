//! Tests with configurations of Icecast 2.4 and 2.5.

use autoradio_proto::admin::MountSettings;

use super::*;

fn imported(inner: &str, more: &[&str]) -> (Vec<String>, Vec<MountSettings>, String) {
    let more: Vec<_> = more.iter().map(ToString::to_string).collect();
    let Import { mounts, notes } = read(format!("<icecast>{inner}</icecast>").as_bytes(), &more, &[]).unwrap();
    let logins = mounts.iter().map(|it| format!("{} {}:{}", it.name, it.username, it.password)).collect();
    (logins, mounts.into_iter().filter_map(|it| it.settings).collect(), notes.join("\n"))
}

#[test]
fn version_2_4() {
    let file = r#"<authentication><source-password>shared</source-password></authentication>
        <mount type="default"><genre>Jazz</genre><public>1</public></mount>
        <mount><mount-name>/live</mount-name><username>anna</username><password>a&amp;b</password><public>-1</public>
          <max-listeners>-1</max-listeners><fallback-mount>/loop</fallback-mount><intro>/i.ogg</intro></mount>
        <!-- <mount><mount-name>/no</mount-name></mount> -->
        <relay><server>10.0.0.1</server><port>8001</port><mount>/x</mount><local-mount>/loop</local-mount>
          <username>u</username><password>p@%41</password><on-demand>1</on-demand></relay>"#;
    let (logins, settings, notes) = imported(file, &["/more"]);
    assert_eq!(logins, ["/live anna:a&b", "/loop source:shared", "/more source:shared"]);
    let (live, relay) = (&settings[0], settings[1].relay.clone().unwrap());
    assert_eq!((live.genre.as_deref(), live.public, live.max_listeners), (Some("Jazz"), Some(false), None));
    assert_eq!((live.fallback.join(","), settings[2].public), ("/loop".into(), Some(true)));
    assert_eq!(relay.urls, ["http://u:p%40%2541@10.0.0.1:8001/x"]);
    assert!(relay.allow_private && !relay.on_demand);
    assert!(notes.contains("/live: <intro> is not") && notes.contains("/loop: the relay runs permanently"), "{notes}");
}

#[test]
fn version_2_5() {
    let file = r#"<authentication><source-password>hackme</source-password></authentication>
        <mount type="normal"><mount-name>/live</mount-name><public>true</public><authentication>
          <role type="static" allow-method="source,put"><option name="username" value="dj"/>
            <option name="password" value="secret"/></role>
          <role type="anonymous" match-method="source,put" deny-all="*"/></authentication></mount>
        <mount><mount-name>/relay</mount-name><relay><on-demand>true</on-demand>
          <upstream type="normal"><uri>http://a.test/1</uri></upstream>
          <upstream type="normal"><server>b.test</server></upstream>
          <upstream type="default"><port>81</port><mount>/2</mount></upstream></relay></mount>"#;
    let (logins, settings, notes) = imported(file, &[]);
    assert_eq!(logins, ["/live dj:secret", "/relay source:"]);
    let relay = settings[1].relay.clone().unwrap();
    assert_eq!(relay.urls, ["http://a.test/1", "http://b.test:81/2"]);
    assert!(relay.on_demand && !relay.allow_private && notes.contains("is replaced"), "{notes}");
}

#[test]
fn mounts_with_listener_authentication_are_skipped() {
    for guard in [
        r#"<authentication type="htpasswd"/>"#,
        r#"<authentication type="url"><option name="listener_add" value="http://a.test"/></authentication>"#,
        r#"<authentication><role type="anonymous" deny-all="*"/></authentication>"#,
    ] {
        let file = format!(r#"<mount type="default"><mount-name>/paid/*.mp3</mount-name>{guard}</mount>"#);
        let (logins, _, notes) = imported(&file, &["/free.mp3", "/paid/a.mp3"]);
        assert_eq!(logins, ["/free.mp3 :"]);
        assert!(notes.contains("/paid/a.mp3 is left out"), "{notes}");
    }
    assert!(read(b"<html/>", &[], &[]).is_err() && read(b"<icecast>", &[], &[]).is_err());
}

#[test]
fn encodings_and_small_entities_are_read() {
    let file = |declared: &str| {
        format!(
            "<?xml version='1.0' encoding='{declared}'?><!DOCTYPE icecast [<!ENTITY a 'Рок'><!ENTITY b '&a; FM'>]>\
             <icecast><mount><mount-name>/a</mount-name><genre>&b;</genre></mount></icecast>"
        )
    };
    let utf_16 = format!("\u{feff}{}", file("UTF-16")).encode_utf16().flat_map(u16::to_be_bytes).collect();
    let cyrillic = encoding_rs::WINDOWS_1251.encode(&file("windows-1251")).0.into_owned();
    for bytes in [file("UTF-8").into_bytes(), format!("\u{feff}{}", file("UTF-8")).into_bytes(), utf_16, cyrillic] {
        let mounts = read(&bytes, &[], &[]).unwrap().mounts;
        assert_eq!(mounts[0].settings.clone().unwrap().genre.unwrap(), "Рок FM");
    }
}

#[test]
fn nested_entities_count_with_their_real_size() {
    let mount = |n| format!("<mount><mount-name>/{n}</mount-name><genre>&b;</genre></mount>");
    let (text, mounts) = ("x".repeat(500), (0..500).map(mount).collect::<String>());
    let file = format!("<!DOCTYPE icecast [<!ENTITY a 'Rock'><!ENTITY b '&a; {text}'>]><icecast>{mounts}</icecast>");
    let mounts = read(file.as_bytes(), &[], &[]).unwrap().mounts;
    assert_eq!(mounts.len(), 500);
    assert_eq!(mounts[499].settings.clone().unwrap().genre.unwrap(), format!("Rock {text}"));
}

#[test]
fn files_that_would_expand_without_bound_are_refused() {
    let each = |count: usize, text: &dyn Fn(usize) -> String| (0..count).map(text).collect::<String>();
    let entity =
        |value: &str, uses| format!("<!DOCTYPE a [<!ENTITY e '{value}'>]><icecast>{}</icecast>", "&e;".repeat(uses));
    // The longest chain that the parser resolves, with each entity declared before the one that it refers to.
    let chain =
        each(9, &|n| format!("<!ENTITY e{n} '&e{};'>", n + 1)) + &format!("<!ENTITY e9 '{}'>", "x".repeat(100_000));
    let mounts = each(400, &|n| format!("<mount><mount-name>/{n}</mount-name></mount>"));
    let default = |bytes| {
        format!("<icecast><mount type='default'><genre>{}</genre></mount>{mounts}</icecast>", "g".repeat(bytes))
    };
    for (file, expected) in [
        (entity(&"x".repeat(100_000), 1_000), "entities may expand"),
        (entity(&"&e;".repeat(100), 1_000), "entities may expand"),
        (format!("<!DOCTYPE a [{chain}]><icecast>{}</icecast>", "&e0;".repeat(1_000)), "entities may expand"),
        (each(300, &|n| format!("<!ENTITY e{n} ''>")), "more than 256 XML entities"),
        (format!("<icecast{}/>", each(300, &|n| format!(" a{n}=''"))), "more than 256 attributes"),
        (each(200, &|n| format!("<a xmlns:n{n}='u'>")), "namespaces"),
        (default(70_000), "default mounts"),
        (default(60_000), "settings exceed"),
        (format!("<icecast><relay><mount>/a</mount>{}</relay></icecast>", "<upstream/>".repeat(17)), "upstreams"),
    ] {
        let error = read(file.as_bytes(), &[], &[]).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    let deep = format!("{}{}", "<a>".repeat(50_000), "</a>".repeat(50_000));
    assert!(imported(&deep, &[]).0.is_empty(), "deep nesting must not overflow the stack");
}
